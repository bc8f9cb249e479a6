package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/protocol/wire"
)

const (
	keyProduce     = int16(kmsg.Produce)
	keyApiVersions = int16(kmsg.ApiVersions)

	errorUnsupportedVersion = 35
)

// Server serves the APIs of a Table. Several listeners can share one Server.
type Server struct {
	opts   Options
	served map[int16]*servedAPI
	budget *budget
	usage  *usage
	slow   *wire.SlowLog
}

// servedAPI is an API with its metrics.
type servedAPI struct {
	api      *API
	flexible int16 // the first flexible version
	requests metrics.Counter
	seconds  metrics.Histogram
}

// NewServer returns a server for the table.
func NewServer(table *Table, o Options) (*Server, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o = o.withDefaults()
	s := &Server{opts: o, served: map[int16]*servedAPI{}, usage: newUsage(o.Metrics)}
	s.budget = newBudget(o.RequestBytes, o.Metrics)
	s.slow = wire.NewSlowLog("kafka", o.SlowAfter, o.Logger, o.Metrics)
	requests := o.Metrics.Counters("duolog_kafka_requests_total", "Kafka requests by API.", "api")
	seconds := o.Metrics.Histograms("duolog_kafka_request_seconds",
		"Time from the last byte of a Kafka request to its encoded reply, waits included.", metrics.Latencies, "api")
	for i := range table.rows {
		row := &table.rows[i]
		name := row.Key.Name()
		s.served[int16(row.Key)] = &servedAPI{
			api: row, flexible: row.firstFlexible(), requests: requests.With(name), seconds: seconds.With(name),
		}
	}
	return s, nil
}

// Serve is the wire.Handler. It reads requests until the connection closes.
func (s *Server) Serve(w *wire.Conn) error {
	conn := s.connOf(w)
	for {
		if err := s.serveNext(conn); err != nil {
			return err
		}
	}
}

// connOf returns the client state of a connection, creating it on first use.
func (s *Server) connOf(w *wire.Conn) *Conn {
	if known, ok := w.Client().(*Conn); ok {
		return known
	}
	conn := &Conn{wire: w}
	if w.Listener().RequiresAuth() {
		conn.auth = &authState{}
		w.LimitFrames(maxAuthBytes)
		if s.opts.SASL != nil {
			conn.auth.SASLConfig = s.opts.SASL(w.Listener().Name())
		}
	}
	w.SetClient(conn)
	return conn
}

func (s *Server) serveNext(conn *Conn) error {
	conn.awaitPause()
	frame, err := conn.wire.ReadFrame()
	if err != nil {
		return err
	}
	if err := s.serveFrame(conn, frame); err != nil {
		frame.Release()
		return err
	}
	return nil
}

// serveFrame runs phase one and queues phase two. An error closes the connection.
func (s *Server) serveFrame(conn *Conn, frame wire.Frame) error {
	if conn.auth != nil && conn.auth.exchange != nil && conn.auth.raw {
		return s.handleRawToken(conn, frame)
	}
	h, body, err := ParseHeader(frame.Bytes, conn.clientID, s.isFlexible)
	if err != nil {
		return err
	}
	conn.setClientID(h.ClientID)
	row := s.served[h.Key]
	switch {
	case row == nil:
		return fmt.Errorf("%w: key %d (%s)", ErrUnsupported, h.Key, kmsg.NameForKey(h.Key))
	case h.Key == keyApiVersions && (h.Version < 0 || h.Version > row.api.Max):
		return s.queue(frame, row, Header{Key: h.Key, CorrelationID: h.CorrelationID},
			&Request{Conn: conn, Received: time.Now()}, Now(row.api.unsupportedVersion()))
	case h.Version < row.api.Min || h.Version > row.api.Max:
		return fmt.Errorf("%w: %s version %d, supported versions are %d to %d", ErrUnsupported, row.api.Key.Name(),
			h.Version, row.api.Min, row.api.Max)
	}
	cost, err := s.checkSize(row, h, body)
	if err != nil {
		return err
	}
	if conn.auth != nil {
		if taken, err := s.handleAuth(conn, frame, row, h, body); taken || err != nil {
			return err
		}
	}
	request, err := s.decode(conn, row, h, body, cost)
	if err != nil {
		return err
	}
	request.Received, request.Memory = time.Now(), frame.Memory()
	var reply Reply
	defer func() {
		if reply.wait == nil || reply.frameless { // also after a panic in the handler
			request.charge.release()
		}
	}()
	reply = row.api.Handle(request)
	s.usage.count(conn, row, h.Version)
	return s.queue(frame, row, h, request, reply)
}

// isFlexible reports whether requests of this key and version have tagged fields. An unsupported higher version counts
// as not flexible, because only its correlation id is used.
func (s *Server) isFlexible(key, version int16) bool {
	row := s.served[key]
	return row != nil && version >= row.flexible && version <= row.api.Max
}

// queue enqueues phase two on the connection's writer.
func (s *Server) queue(frame wire.Frame, row *servedAPI, h Header, r *Request, reply Reply) error {
	row.requests.Inc()
	if reply.wait == nil {
		frame.Release()
		return nil
	}
	if reply.frameless {
		frame.Release()
	}
	queued, conn := time.Now(), r.Conn
	send := (*wire.Conn).SendDeferred
	if r.RespondInline {
		send = (*wire.Conn).SendInline
	}
	return send(conn.wire, frame, r.charge.cover(conn.Context(), func(scratch []byte) (wire.Reply, error) {
		turn := time.Now()
		response, err := reply.wait(conn.RequestContext())
		if response != nil && errors.Is(err, context.Canceled) {
			err = conn.Context().Err() // nil if a drain aborted the request: the response has its error code
		}
		if err != nil {
			return wire.Reply{}, fmt.Errorf("%s: %w", row.api.Key.Name(), err)
		}
		if row.api.ReuseRequest {
			defer r.Memory.Release()
		}
		if response == nil {
			return wire.Reply{}, nil
		}
		if message, ok := response.(kmsg.Response); ok && r.originals != nil {
			r.originals.restore(message)
		}
		reply, err := r.encode(scratch, h, response)
		took := time.Since(r.Received)
		row.seconds.Observe(took.Seconds())
		if s.slow.IsSlow(took, r.RequestedWait) {
			s.slow.Observe(&wire.CompletedRequest{
				Name: row.api.Key.Name(), Client: conn, Took: took, ResponseQueue: turn.Sub(queued),
				RequestTiming: r.RequestTiming,
			})
		}
		return reply, err
	}))
}

func (r *Request) encode(scratch []byte, h Header, response Response) (wire.Reply, error) {
	if r.Encoded != nil {
		defer func(began time.Time) { r.Encoded(time.Since(began)) }(time.Now())
	}
	return encode(scratch, h, response)
}

// unsupportedVersion builds the response to an ApiVersions request of an unknown version: version 0, error 35, and only
// the ApiVersions key, from which the client learns which version to retry with (KIP-511).
func (a *API) unsupportedVersion() Response {
	response := kmsg.NewPtrApiVersionsResponse()
	response.ErrorCode = errorUnsupportedVersion
	key := kmsg.NewApiVersionsResponseApiKey()
	key.ApiKey = int16(a.Key)
	key.MinVersion = a.Min
	key.MaxVersion = a.Max
	response.ApiKeys = append(response.ApiKeys, key)
	return response
}
