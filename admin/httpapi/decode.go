package httpapi

import (
	"bytes"
	"context"
	"io"
	"math"
	"net/http"

	"github.com/duolog/duolog/admin"
)

// Limits on the decoded size of one key or value, and of those in one response.
const (
	maxDecodedBytes     = 4 << 20
	maxDecodedPageBytes = 16 << 20
)

// decoding is the parameter that asks for keys and values to be decoded by their schemas.
type decoding struct {
	Decode string `query:"decode"`
}

func (q decoding) checkDecode() error {
	if q.Decode != "" && q.Decode != "json" && q.Decode != "text" {
		return invalid("decode is %.100q, must be json or text", q.Decode)
	}
	return nil
}

// registry returns a client that reads schemas as the caller, whose ACLs apply. It holds no connection.
func (c *call) registry(context.Context) (*admin.Registry, error) {
	return admin.RegistryOver(localRegistry{c})
}

// scanDecoder returns a decoder for any number of messages, whose results the caller does not keep.
func (c *call) scanDecoder(topic string) *admin.Decoder {
	return admin.NewDecoder(c.canonicalName(topic), maxDecodedBytes, math.MaxInt, c.registry)
}

func (c *call) decodeMessages(q decoding, topic string, messages []admin.Message, maxBytes *int) {
	if q.Decode == "" {
		return
	}
	d := admin.NewDecoder(c.canonicalName(topic), maxDecodedBytes, maxDecodedPageBytes, c.registry)
	defer d.Close()
	for i := 0; i < len(messages) && c.ctx.Err() == nil; i++ {
		m := &messages[i]
		m.Decoded = d.Decode(c.ctx, &m.Message)
		if m.Decoded != nil && q.Decode == "text" {
			m.Decoded.Key.ToText(valueOr(maxBytes, math.MaxInt))
			m.Decoded.Value.ToText(valueOr(maxBytes, math.MaxInt))
		}
	}
}

// localRegistry passes requests to this node's schema registry.
type localRegistry struct{ c *call }

func (l localRegistry) RoundTrip(r *http.Request) (*http.Response, error) {
	w := &bufferedResponse{header: http.Header{}, status: http.StatusOK}
	l.c.node.ServeRegistry(w, r, l.c.caller)
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(&w.Buffer), Request: r}, nil
}

type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (w *bufferedResponse) Header() http.Header    { return w.header }
func (w *bufferedResponse) WriteHeader(status int) { w.status = status }
