package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/wire"
)

// healthTimeout limits a health check.
const healthTimeout = 5 * time.Second

// newHealth returns the command that queries /readyz. Container images without a shell use it as their health check.
func newHealth() *cobra.Command {
	var address, dataDir string
	var clients bool
	env := &Env{onDemand: true} // a profile must not redirect a container's health check
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether a node is ready; exit 1 if it is not",
		Long: "Check whether a node is ready. Exit status 0 means that it serves clients and has caught up, so " +
			"that another node can\nbe stopped. Exit status 1 means that it is not ready; the error gives the " +
			"reason.\n\nWith --clients, the status is 0 as soon as the node serves clients. Use this for supervisors " +
			"that restart unhealthy\ncontainers, as the image's health check does.\n\nThe command checks the local " +
			"node. For another node, use --http, --bootstrap or --profile; the current profile alone\ndoes not apply.",
		Example: "  duolog health\n  duolog health --data-dir /var/lib/duolog\n  duolog health --http 10.0.0.5:8080 " +
			"-o json\n  duolog health --http https://10.0.0.5:8443",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), healthTimeout)
			defer cancel()
			if address == "" && env.options != nil {
				var err error
				if address, err = env.httpAddress(ctx); err != nil {
					return withDialHint(err)
				}
			} else if address == "" {
				address = localHTTP(ctx, findOwnNode(dataDir, os.Environ()))
			}
			if !strings.Contains(address, "://") {
				address = reachable(ctx, address)
			}
			status, err := readyVia(ctx, webClient, address, clients)
			if err != nil && env.output == "json" && !errors.Is(err, admin.ErrUsage) {
				status = text.RedactURLs(err.Error())
			} else if err != nil {
				return err
			}
			printing := env.printf(cmd.OutOrStdout(), health{err == nil, status}, "%s", text.Escape(status))
			return errors.Join(err, printing)
		},
	}
	cmd.Flags().StringVar(&address, "http", "",
		"address of the node's HTTP listener"+localByDefault)
	cmd.Flags().StringVar(&dataDir, "data-dir", "", "data directory of the node (default: as for duolog start)")
	cmd.Flags().BoolVar(&clients, "clients", false, "check only whether the node serves clients")
	env.addFlags(cmd.Flags())
	return cmd
}

// httpAddress returns the HTTP address of the node at the bootstrap address.
func (d *Dialer) httpAddress(ctx context.Context) (string, error) {
	e, err := d.lookup(ctx)
	if err != nil {
		return "", err
	}
	if e.Listeners == nil {
		listeners, brokers, err := d.listenersAt(ctx, e.address)
		if l, ok := matchingListener(listeners, brokers, config.HTTP); ok {
			e.Listeners = []wire.Endpoint{{Protocol: wire.HTTP, Address: advertisedAddress(l), TLS: l.TLS}}
		} else if err != nil {
			return "", err
		}
	}
	address, _ := e.find(ctx, wire.HTTP)
	for _, l := range e.Listeners {
		if l.Protocol == wire.HTTP && l.Address == address {
			return listenerURL(config.Listener{TLS: l.TLS}, address), nil
		}
	}
	return "", e.lacks(wire.HTTP)
}

// localHTTP returns the HTTP address of the node that localBootstrap finds. If the user has configured a node, no other
// node may pass its health check.
func localHTTP(ctx context.Context, own ownNode) string {
	if own.configured || own.http != "" && accepts(ctx, own.http) {
		return cmp.Or(own.http, defaultAddresses.http)
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout/2)
	defer cancel()
	d := Dialer{bootstrap: localBootstrap(ctx, ownNode{}, &admin.Security{})}
	address, _ := d.httpAddress(ctx)
	if address == "" || !accepts(ctx, address) { // such as when the Kafka listener requires a login
		return defaultAddresses.http
	}
	return address
}

// health is the JSON output of duolog health.
type health struct {
	Ready   bool   `json:"ready"`
	Message string `json:"says"`
}

// readyVia returns the /readyz text of a ready node. Otherwise the error contains the node's reason.
func readyVia(ctx context.Context, client *http.Client, address string, clients bool) (string, error) {
	path := "/readyz"
	if clients {
		path += "?clients"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, webAddress(address)+path, nil)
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
