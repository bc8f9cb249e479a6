package schemasync

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

const (
	requestTimeout = time.Minute
	// maxResponseBytes allows for the whole of a duolog registry.
	maxResponseBytes = 512 << 20
	maxErrorBytes    = 64 << 10
	contentType      = "application/vnd.schemaregistry.v1+json"
)

// Client is a client of a registry with Confluent's API. It is safe for concurrent use.
type Client struct {
	// URLs are those of the registry's nodes, as ParseURL returns them. A request tries each until one responds.
	URLs      []string
	Transport http.RoundTripper
	// User and Password are HTTP Basic credentials, and Token is a bearer token.
	User, Password, Token string

	preferred atomic.Int32 // the index of the URL that responded last
}

// ParseURL validates the URL of a registry, and separates the credentials from it. Errors do not repeat the URL.
func ParseURL(address string) (plain string, credentials *url.Userinfo, err error) {
	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil || !isBaseURL(u) {
		return "", nil, errors.New("the registry's address must be a URL such as http://host:8081")
	}
	credentials, u.User = u.User, nil
	return strings.TrimRight(u.String(), "/"), credentials, nil
}

// isBaseURL reports whether the paths of requests can be appended to a URL.
func isBaseURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Host != "" && u.RawQuery+u.Fragment == ""
}

// Origin returns the name under which copies from this registry are recorded.
func (c *Client) Origin() string {
	_, origin, _ := strings.Cut(slices.Min(c.URLs), "://")
	return strings.ToValidUTF8(origin[:min(len(origin), image.MaxNameBytes)], "")
}

// Error is an error response of a registry.
type Error struct {
	Status  int    `json:"-"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

func hasStatus(err error, statuses ...int) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(statuses, e.Status)
}

func isNotFound(err error) bool { return hasStatus(err, http.StatusNotFound) }

// isClientError reports whether a registry has responded with an error that its other nodes would return too.
func isClientError(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Status < http.StatusInternalServerError
}

// isRejection reports whether a registry has rejected one change, and may accept others.
func isRejection(err error) bool {
	return hasStatus(err, http.StatusBadRequest, http.StatusNotFound, http.StatusConflict,
		http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity)
}

func (c *Client) get(ctx context.Context, path string, into any) error {
	return c.do(ctx, http.MethodGet, path, nil, into)
}

// do sends a request, which must be idempotent. body and into may be nil.
func (c *Client) do(ctx context.Context, method, path string, body, into any) (err error) {
	var data []byte
	if body != nil {
		if data, err = json.Marshal(body); err != nil {
			return err
		}
	}
	first := int(c.preferred.Load())
	for i := range c.URLs {
		at := (first + i) % len(c.URLs)
		err = c.send(ctx, method, c.URLs[at]+path, data, into)
		if err == nil || isClientError(err) {
			c.preferred.Store(int32(at))
			break
		}
	}
	return err
}

func (c *Client) send(ctx context.Context, method, address string, body []byte, into any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Accept", contentType+", application/json")
	r.Header.Set("Content-Type", contentType)
	if c.Token != "" {
		r.Header.Set("Authorization", "Bearer "+c.Token)
	} else if c.User != "" {
		r.SetBasicAuth(c.User, c.Password)
	}
	response, err := (&http.Client{Transport: c.Transport}).Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // read-only
	if response.StatusCode >= http.StatusMultipleChoices {
		e := &Error{Status: response.StatusCode}
		if json.NewDecoder(io.LimitReader(response.Body, maxErrorBytes)).Decode(e) != nil || e.Message == "" {
			e.Message = fmt.Sprintf("%s %s: HTTP status %d", method, r.URL.Path, e.Status)
		}
		e.Message = text.Message(e.Message)
		return e
	}
	if into == nil {
		into = new(json.RawMessage)
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes)).Decode(into); err != nil {
		return fmt.Errorf("%s %s: %w: %w", method, r.URL.Path, errUnexpected, err)
	}
	return nil
}

var errUnexpected = errors.New("the response is not that of a schema registry")

// scoped returns the path of a subject's or a scope's resource, such as /config.
func scoped(resource, subject string) string {
	return strings.TrimSuffix(resource+"/"+url.PathEscape(subject), "/")
}

func versionsPath(subject string) string { return "/subjects/" + url.PathEscape(subject) + "/versions" }

func versionPath(subject string, version int32) string {
	return fmt.Sprint(versionsPath(subject), "/", version)
}
