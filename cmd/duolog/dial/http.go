package dial

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/protocol/wire"
)

// HealthTimeout limits a health check.
const HealthTimeout = 5 * time.Second

// WebClient performs health checks. It skips certificate verification: the node's identity does not matter here, and
// certificates rarely cover the dialed address.
var WebClient = &http.Client{
	Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	},
}

// WebURL returns the URL for an HTTP address, which may already be a URL.
func WebURL(address string) string {
	if strings.Contains(address, "://") {
		return address
	}
	return "http://" + address
}

// ListenerURL returns the address of an HTTP listener, with an https scheme if it uses TLS.
func ListenerURL(l config.Listener, address string) string {
	if l.TLS {
		return "https://" + address
	}
	return address
}

// HTTPAddress returns the HTTP address of the node at the bootstrap address.
func (d *Dialer) HTTPAddress(ctx context.Context) (string, error) {
	e, err := d.Lookup(ctx)
	if err != nil {
		return "", err
	}
	if e.Listeners == nil {
		listeners, brokers, err := d.ListenersAt(ctx, e.Address)
		if l, ok := MatchingListener(listeners, brokers, config.HTTP); ok {
			e.Listeners = []wire.Endpoint{{Protocol: wire.HTTP, Address: AdvertisedAddress(l), TLS: l.TLS}}
		} else if err != nil {
			return "", err
		}
	}
	address, _ := e.Find(ctx, wire.HTTP)
	for _, l := range e.Listeners {
		if l.Protocol == wire.HTTP && l.Address == address {
			return ListenerURL(config.Listener{TLS: l.TLS}, address), nil
		}
	}
	return "", e.Lacks(wire.HTTP)
}

// LocalHTTP returns the HTTP address of the node that LocalBootstrap finds. If the user has configured a node, no other
// node may pass its health check.
func LocalHTTP(ctx context.Context, own OwnNode) string {
	if own.configured || own.http != "" && Accepts(ctx, own.http) {
		return cmp.Or(own.http, DefaultAddresses.HTTP)
	}
	ctx, cancel := context.WithTimeout(ctx, HealthTimeout/2)
	defer cancel()
	d := Dialer{Bootstrap: LocalBootstrap(ctx, OwnNode{}, &admin.Security{})}
	address, _ := d.HTTPAddress(ctx)
	if address == "" || !Accepts(ctx, address) { // such as when the Kafka listener requires a login
		return DefaultAddresses.HTTP
	}
	return address
}

// Ready returns the /readyz text of a ready node. Otherwise the error contains the node's reason.
func Ready(ctx context.Context, client *http.Client, address string, clients bool) (string, error) {
	path := "/readyz"
	if clients {
		path += "?clients"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, WebURL(address)+path, nil)
	if err != nil {
		return "", fmt.Errorf("%w: --http %q is not host:port%s", admin.ErrUsage, address, hostport.Hint(address))
	}
	response, err := client.Do(request)
	if err != nil {
		return "", fmt.Errorf("cannot reach a node at %s (--http): %w", address, err)
	}
	defer func() { _ = response.Body.Close() }() // read-only
	body, err := io.ReadAll(io.LimitReader(response.Body, 4<<10))
	if err != nil {
		return "", err
	}
	text := strings.TrimSpace(string(body))
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the node at %s is not ready: %s", address, strings.TrimPrefix(text, "not ready: "))
	}
	return text, nil
}
