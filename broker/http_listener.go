package broker

import (
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/vfs"
)

// isHTTP reports whether l is an HTTP listener. A Kafka broker's configuration has none, so one is added by default for
// health checks.

func isHTTP(l Listener) bool { return l.Protocol == HTTP }

// resolveHTTPListener adds the default HTTP listener if none is configured, or removes it if http.enable is false.
func (o *Options) resolveHTTPListener(given []GivenSetting, chosen map[*Setting]GivenSetting) error {
	listeners, _, _ := FindSetting("listeners")
	named, isNamed := chosen[listeners]
	isNamed = isNamed && !named.Fallback && slices.ContainsFunc(o.Listeners, isHTTP)
	switch {
	case isNamed && o.NoHTTP:
		return fmt.Errorf(
			"http.enable is false (%s), but listeners (%s) includes an HTTP listener: remove one of the two",
			o.Given["http.enable"], named.Source)
	case isNamed:
		return nil
	}
	o.Listeners = slices.DeleteFunc(slices.Clone(o.Listeners), isHTTP)
	if l, ok := defaultHTTP(given); ok && !o.NoHTTP && o.listener(l.Name) < 0 {
		o.Listeners = append(o.Listeners, l)
	}
	return nil
}

// defaultHTTP returns the default HTTP listener. A container image's fallback settings override the built-in default.
func defaultHTTP(given []GivenSetting) (Listener, bool) {
	o := Options{Listeners: DefaultListeners()}
	for _, a := range given {
		if s, _, ok := FindSetting(a.Name); ok && s.Name == "listeners" && a.Fallback {
			_ = s.field.set(&o, a.Value) // errors are reported when the setting is applied
		}
	}
	i := slices.IndexFunc(o.Listeners, isHTTP)
	if i < 0 {
		return Listener{}, false
	}
	o.Listeners[i].Implicit = true
	return o.Listeners[i], true
}

// httpFile is the file in the data directory that holds the running node's HTTP address. `duolog health` knows the
// directory, but not which port was free.
const httpFile = "http.address"

// maxAddressBytes limits how much of httpFile is read.
const maxAddressBytes = 512

// writeHTTPFile writes httpFile, or removes a stale one. A failure is not fatal.
func (b *Broker) writeHTTPFile() {
	d := b.listener(HTTP)
	if d == nil {
		b.removeHTTPFile()
		return
	}
	f, err := b.opts.FS.Create(path.Join(b.opts.DataDir, httpFile))
	if err == nil {
		_, err = f.WriteAt([]byte(d.LocalURL(d.port())+"\n"), 0)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		b.log.Warn("cannot write the HTTP address file; duolog health will need --http", "err", err)
	}
}

// LocalURL returns the local address of an HTTP listener bound to port: host:port, prefixed with https:// if the
// listener uses TLS.
func (l Listener) LocalURL(port int) string {
	host, scheme := l.Host, ""
	if isWildcard(host) {
		host = "127.0.0.1"
	}
	if l.TLS {
		scheme = https
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(port))
}

const https = "https://"

func (b *Broker) removeHTTPFile() {
	_ = b.opts.FS.Remove(path.Join(b.opts.DataDir, httpFile)) // a stale file is harmless
}

// HTTPAddress returns the HTTP address recorded by the node that runs in a data directory.
func HTTPAddress(fs vfs.FS, dir string) (string, bool) {
	text, err := vfs.ReadFile(fs, path.Join(dir, httpFile), maxAddressBytes)
	if err != nil {
		return "", false
	}
	address := strings.TrimSpace(string(text))
	_, _, err = net.SplitHostPort(strings.TrimPrefix(address, https))
	return address, err == nil
}
