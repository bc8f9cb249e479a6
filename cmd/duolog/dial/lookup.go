package dial

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/protocol/wire"
)

// SplitScheme splits an address that is written as a URL, such as http://host:8080/#/topics or PLAINTEXT://host:9092.
func SplitScheme(entry string) (scheme, address string) {
	scheme, address, ok := strings.Cut(entry, "://")
	if !ok {
		return "", entry
	}
	scheme = strings.ToLower(scheme)
	address, _, _ = strings.Cut(address, "/")
	address = address[strings.LastIndexByte(address, '@')+1:] // credentials must not reach an error message
	if port, isWeb := map[string]string{"http": "80", "https": "443"}[scheme]; isWeb {
		if _, _, err := net.SplitHostPort(address); err != nil {
			address += ":" + port
		}
	}
	return scheme, address
}

// Reachable returns the first address in list that accepts a connection, or the first address if none does. Clients of
// both protocols take such lists so that one node may be down.
func Reachable(ctx context.Context, list string) string {
	all := hostport.List(list)
	if len(all) == 0 {
		return list
	}
	if len(all) > 1 {
		if i := slices.IndexFunc(all, func(entry string) bool { return Accepts(ctx, entry) }); i >= 0 {
			return all[i]
		}
	}
	return all[0]
}

// Accepts reports whether an address accepts a connection.
func Accepts(ctx context.Context, entry string) bool {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	_, address := SplitScheme(entry)
	return ProbeTCP(ctx, address) == nil
}

// EntryPoint is the listener at the bootstrap address. Its Protocol is empty if the server does not support lookups.
type EntryPoint struct {
	wire.Directory
	Address  string
	security *admin.Security
}

// Lookup chooses one of the bootstrap addresses and identifies its listener.
func (d *Dialer) Lookup(ctx context.Context) (e *EntryPoint, err error) {
	d.Bootstrap = Reachable(ctx, d.Bootstrap)
	scheme, address := SplitScheme(d.Bootstrap)
	e = &EntryPoint{Address: address}
	if e.security, err = d.Options.Security(); err != nil {
		return nil, err
	}
	switch scheme {
	case "http":
		e.Directory, err = admin.LookupHTTP(ctx, nil, address)
		e.distrustHosts()
	case "https":
		e.Directory, err = admin.LookupHTTP(ctx, &admin.Security{TLS: cmp.Or(e.security.TLS, &tls.Config{})}, address)
	default:
		e.Directory, err = admin.Lookup(ctx, e.security, address)
		if err != nil && !errors.Is(err, admin.ErrHTTP) {
			e.Directory, err = wire.Directory{}, nil // the connection that follows reports the cause
		}
	}
	if errors.Is(err, admin.ErrHTTP) {
		return nil, cmp.Or(d.speaksTLS(ctx, address), notANode(err))
	}
	return e, err
}

// distrustHosts keeps a response that is not authenticated from choosing the host name that TLS verifies.
func (e *EntryPoint) distrustHosts() {
	if e.security.TLS == nil {
		return
	}
	host, _, _ := net.SplitHostPort(e.Address)
	for i, l := range e.Listeners {
		_, port, _ := net.SplitHostPort(l.Address)
		e.Listeners[i].Address = net.JoinHostPort(host, port)
	}
}

func notANode(err error) error {
	return fmt.Errorf("%w; --bootstrap must be the address of a duolog listener, such as its Kafka listener", err)
}

// Find returns the node's listener for protocol that fits the TLS and login settings best. exact reports whether it
// fits both.
func (e *EntryPoint) Find(ctx context.Context, protocol wire.Protocol) (address string, exact bool) {
	givenHost, _, _ := net.SplitHostPort(e.Address)
	const otherHost, otherSASL, otherTLS = 1, 2, 4
	best, penalty := []string(nil), 0
	for _, l := range e.Listeners {
		host, _, _ := net.SplitHostPort(l.Address)
		// The loopback address of a remote node would lead to another cluster on this machine.
		otherLoopback := host != givenHost && hostport.IsLoopback(host)
		if l.Protocol != protocol || otherLoopback && IsRemote(ctx, e.Address) {
			continue
		}
		p := 0
		if host != givenHost {
			p += otherHost
		}
		if l.SASL != (e.security.User != "") {
			p += otherSASL
		}
		if l.TLS != (e.security.TLS != nil) {
			p += otherTLS
		}
		if best == nil || p < penalty {
			best, penalty = []string{l.Address}, p
		} else if p == penalty {
			best = append(best, l.Address)
		}
	}
	return Reachable(ctx, strings.Join(best, ",")), best != nil && penalty <= otherHost
}

// Lacks returns the error for a node that has no listener for protocol.
func (e *EntryPoint) Lacks(protocol wire.Protocol) error {
	if protocol == wire.Kafka {
		return fmt.Errorf("the node at %s %w; this command needs one (--bootstrap)", e.Address, ErrNoKafka)
	}
	return fmt.Errorf("the node at %s advertises no %s address; this command needs one (--bootstrap)", e.Address,
		protocol)
}

// ProbeTCP opens a TCP connection and closes it.
func ProbeTCP(ctx context.Context, address string) error {
	var d net.Dialer
	socket, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return socket.Close()
}

// IsRemote reports whether address accepts connections and belongs to another machine.
func IsRemote(ctx context.Context, address string) bool {
	socket, err := (&net.Dialer{Timeout: Timeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer func() { _ = socket.Close() }() // probe connection
	remote := socket.RemoteAddr().(*net.TCPAddr).IP
	return !remote.IsLoopback() && !remote.Equal(socket.LocalAddr().(*net.TCPAddr).IP)
}
