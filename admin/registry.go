package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/registry/schemasync"
)

// ownRegistry stands for the cluster's registry in requests. It is never resolved.
const ownRegistry = "http://registry"

// Registry is a client of a schema registry.
type Registry struct {
	*sr.Client
	transport *http.Transport
	cluster   *Client // nil for a registry in this process
}

// Registry returns a client of the cluster's schema registry. It uses the bootstrap node's Kafka listener, and so needs
// no address or credentials of its own.
func (c *Client) Registry() (*Registry, error) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := c.dialer.security.DialAuthenticated(ctx, "tcp", c.dialer.bootstrap)
		if err != nil {
			return nil, err
		}
		if _, err := conn.Write(wire.ToolsPreface()); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		return conn, nil
	}
	transport := &http.Transport{DialContext: dial, MaxIdleConnsPerHost: schemasync.ParallelReads}
	client, err := sr.NewClient(sr.URLs(ownRegistry),
		sr.HTTPClient(&http.Client{Transport: transport, Timeout: changeTimeout}))
	return &Registry{Client: client, transport: transport, cluster: c}, err
}

// Topics returns the names of the cluster's topics, or none if they cannot be listed.
func (r *Registry) Topics(ctx context.Context) []string {
	if r.cluster == nil {
		return nil
	}
	topics, _ := r.cluster.admin.ListTopics(ctx) // they are only a hint
	return topics.Names()
}

// Close closes the connections.
func (r *Registry) Close() { r.transport.CloseIdleConnections() }

// RegistryError gives a registry's error response its kind; see Kind.
func RegistryError(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok && strings.HasPrefix(e.URL, ownRegistry+"/") {
		if errors.Is(err, io.EOF) {
			return &messageError{ErrUnavailable, "the node closed the connection: it is stopping, or its release has no " +
				"schema registry"}
		}
		return fmt.Errorf("schema registry: %w", e.Err)
	}
	var status int
	var message string
	if e, ok := errors.AsType[*sr.ResponseError](err); ok {
		status, message = e.StatusCode, cmp.Or(e.Message, e.Error())
	} else if e, ok := errors.AsType[*schemasync.Error](err); ok {
		status, message = e.Status, err.Error()
	} else {
		return err
	}
	kind, ok := map[int]error{
		http.StatusUnauthorized: ErrForbidden, http.StatusForbidden: ErrForbidden, http.StatusNotFound: ErrNotFound,
		http.StatusConflict: ErrConflict, http.StatusUnprocessableEntity: ErrConflict,
	}[status]
	if !ok {
		kind = ErrUnavailable
	}
	return &messageError{kind, message}
}

func isNotFound(err error) bool { return errors.Is(RegistryError(err), ErrNotFound) }

// DeleteVersion deletes a version, which may be -1 for the latest, and returns its number.
func (r *Registry) DeleteVersion(ctx context.Context, subject string, version int, permanent bool) (n int, err error) {
	if permanent {
		ctx = sr.WithParams(ctx, sr.RawParams(url.Values{"permanent": {"true"}}))
	}
	err = r.Do(ctx, http.MethodDelete, fmt.Sprintf("/subjects/%s/versions/%d", url.PathEscape(subject), version), nil, &n)
	return n, err
}

// configPath returns the route of a subject's settings, or for "" of the registry's.
func configPath(subject string) string {
	return strings.TrimSuffix("/config/"+url.PathEscape(subject), "/")
}

// CompatibilityLevel returns the level that applies to a subject, or for "" the default.
func (r *Registry) CompatibilityLevel(ctx context.Context, subject string) (string, error) {
	var config struct{ CompatibilityLevel string }
	err := r.Do(sr.WithParams(ctx, sr.DefaultToGlobal), http.MethodGet, configPath(subject), nil, &config)
	return config.CompatibilityLevel, RegistryError(err)
}

// SetCompatibilityLevel sets the level of a subject, or for "" the default. The level "default" removes its settings.
func (r *Registry) SetCompatibilityLevel(ctx context.Context, subject, level string) error {
	if !strings.EqualFold(level, "default") {
		return RegistryError(r.Do(ctx, http.MethodPut, configPath(subject), map[string]string{"compatibility": level}, nil))
	}
	if err := r.Do(ctx, http.MethodDelete, configPath(subject), nil, nil); !isNotFound(err) {
		return RegistryError(err)
	}
	return nil
}
