package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/wire"
)

// Request is one decoded request.
//
// All strings are valid UTF-8, whatever the client sent.
//
// The strings and byte slices of Produce and Fetch bodies alias the frame's memory. That memory is reused only if the
// API sets ReuseRequest; even so, copy any name that outlives the request.
type Request struct {
	Key, Version  int16
	CorrelationID int32
	ClientID      *string // nil is legal
	Body          kmsg.Request
	Conn          *Conn
	Received      time.Time
	Memory        *memory.Block   // backing memory of the request
	originals     originalStrings // original bytes of strings that were not valid UTF-8
	charge        *charge         // nil for a cheap request

	// RespondInline is set by a handler whose deferred reply does not block. The reader goroutine then writes it.
	RespondInline bool

	Decoding time.Duration            // the time that decoding took
	Encoded  func(took time.Duration) // if set, called after the response is encoded

	wire.RequestTiming // time breakdown; handlers add to it
}

// Header is a request header, version 1 or 2. (Version 0 was used only by a request that Kafka has removed.)
type Header struct {
	Key, Version  int16
	CorrelationID int32
	ClientID      *string
}

// Errors that close a connection. Kafka sends no response in these cases.
var (
	ErrMalformed   = errors.New("malformed request")
	ErrUnsupported = errors.New("unsupported request")
	ErrOversized   = errors.New("request too large")
)

// headerBytes is the fixed part of a header: key, version, correlation id.
const headerBytes = 8

// ParseHeader parses the header and returns the bytes after it. flexible reports, by key and version, whether tagged
// fields follow the client id; they are skipped. If the client id equals *known, the pointer known is reused.
func ParseHeader(frame []byte, known *string, flexible func(key, version int16) bool) (Header, []byte, error) {
	if len(frame) < headerBytes {
		return Header{}, nil, fmt.Errorf("%w: header of %d bytes", ErrMalformed, len(frame))
	}
	h := Header{
		Key:           int16(binary.BigEndian.Uint16(frame)),
		Version:       int16(binary.BigEndian.Uint16(frame[2:])),
		CorrelationID: int32(binary.BigEndian.Uint32(frame[4:])),
	}
	r := reader{rest: frame[headerBytes:]}
	if length := r.int16(); length >= 0 {
		if id := r.take(int(length)); known != nil && *known == string(id) {
			h.ClientID = known
		} else {
			h.ClientID = new(text.Decode(string(id)))
		}
	}
	r.compact = flexible(h.Key, h.Version)
	r.skipTags()
	if r.failed {
		return h, nil, fmt.Errorf("%w: truncated header for key %d version %d", ErrMalformed, h.Key, h.Version)
	}
	return h, r.rest, nil
}

// decodeBody decodes a request body and returns the original bytes of strings that were not valid UTF-8.
func decodeBody(h Header, body []byte) (kmsg.Request, originalStrings, error) {
	request := kmsg.RequestForKey(h.Key)
	request.SetVersion(h.Version)
	var err error
	switch request := request.(type) {
	case *kmsg.ProduceRequest:
		err = request.UnsafeReadFrom(body)
	case *kmsg.FetchRequest:
		err = request.UnsafeReadFrom(body)
	default:
		err = request.ReadFrom(body)
	}
	var originals originalStrings
	if err == nil {
		originals, err = decodeStrings(request)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %s version %d: %w", ErrMalformed, kmsg.NameForKey(h.Key), h.Version, err)
	}
	return request, originals, nil
}
