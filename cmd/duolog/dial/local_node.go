package dial

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/httpserver"
	"github.com/duolog/duolog/cmd/duolog/settings"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/wire"
)

// DefaultAddresses are the addresses of a node that runs on this machine with the default settings. Tests replace them.
var DefaultAddresses = struct{ Kafka, NameServer, Broker, MQTT, HTTP string }{
	"127.0.0.1:9092", "127.0.0.1:9876", "127.0.0.1:10911", "127.0.0.1:1883", "127.0.0.1:8080",
}

// OwnNode describes the node that duolog start would run in this directory and environment.
type OwnNode struct {
	http       string // its HTTP address, if its data directory or its settings give one
	configured bool   // the user has named its data directory or its listeners
}

// FindOwnNode reads the settings and the data directory. DataDir, if set, replaces the configured directory.
func FindOwnNode(dataDir string, environ []string) OwnNode {
	file, err := settings.Open(settings.MountedFile(environ), nil)
	var o config.Options
	if err == nil {
		o, err = settings.Load(file.Name, file.Text, pflag.NewFlagSet("", pflag.ContinueOnError), environ)
	}
	if err != nil {
		o, _ = config.MergeSettings(nil) // duolog start reports invalid settings
	}
	n := OwnNode{configured: dataDir+o.Given["data.dir"]+o.Given["listeners"] != ""}
	if address, ok := httpserver.Address(vfs.Disk{}, cmp.Or(dataDir, o.DataDir)); ok {
		n.http = address
		return n
	}
	for _, l := range o.Listeners {
		if o.Given["listeners"] != "" && l.Protocol == config.HTTP && l.Port != 0 {
			n.http = l.LocalURL(l.Port)
			break
		}
	}
	return n
}

// LocalBootstrap returns the bootstrap address for a command that was given none: that of the user's own node, or else
// the default addresses. The result does not depend on the command, so all commands reach the same node.
func LocalBootstrap(ctx context.Context, own OwnNode, security *admin.Security) string {
	if own.http != "" {
		if address := clientAddress(ctx, ownEntryPoint(ctx, own.http, security)); address != "" {
			return address
		}
	}
	// The default Kafka listener may not fit the login, and only other listeners say which alternatives the node has.
	if security.User != "" {
		limited, cancel := context.WithTimeout(ctx, Timeout)
		defer cancel()
		e := &EntryPoint{Address: DefaultAddresses.NameServer, security: security}
		e.Directory, _ = admin.Lookup(limited, security, e.Address) // empty if no node is there
		if slices.ContainsFunc(e.Listeners, isDefaultKafka) {
			if address := clientAddress(ctx, e); address != "" {
				return address
			}
		}
	}
	return strings.Join([]string{DefaultAddresses.Kafka, DefaultAddresses.NameServer, DefaultAddresses.Broker}, ",")
}

func isDefaultKafka(l wire.Endpoint) bool {
	_, port, _ := net.SplitHostPort(l.Address)
	return l.Protocol == wire.Kafka && strings.HasSuffix(DefaultAddresses.Kafka, ":"+port)
}

// ownEntryPoint asks the HTTP listener of the user's own node for the other listeners. A stopped node has none.
func ownEntryPoint(ctx context.Context, url string, security *admin.Security) *EntryPoint {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	scheme, address := SplitScheme(url)
	var web *admin.Security
	if scheme == "https" { // certificates rarely cover the loopback address
		web = &admin.Security{TLS: &tls.Config{InsecureSkipVerify: true}}
	}
	e := &EntryPoint{Address: address, security: security}
	e.Directory, _ = admin.LookupHTTP(ctx, web, address)
	e.distrustHosts()
	return e
}

// clientAddress returns the node's listener that fits the TLS and login settings best. It returns "" if that is not
// reachable, as an advertised address may not be from inside a container.
func clientAddress(ctx context.Context, e *EntryPoint) string {
	address, exact := e.Find(ctx, wire.Kafka)
	if !exact {
		rocketMQ, _ := e.Find(ctx, wire.RocketMQ)
		address = cmp.Or(rocketMQ, address)
	}
	if address == "" || !Accepts(ctx, address) {
		return ""
	}
	return address
}
