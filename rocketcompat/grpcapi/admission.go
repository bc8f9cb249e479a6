package grpcapi

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

// grpc-go grants a stream the flow control window for a whole request as soon as it has read the request's length, and
// has no limit across streams. The server therefore reads requests itself, and reserves memory between the length and
// the data. Until then, a client can send at most one window.

const (
	// streamWindow is the flow control window of a call. It is static, because grpc-go would grow it to 16 MiB.
	streamWindow = 64 << 10
	// connectionWindow affects only throughput: grpc-go replenishes it whether or not calls read their data.
	connectionWindow = 16 << 20
	// maxHeaderBytes limits the metadata of a call.
	maxHeaderBytes = 16 << 10
	// connectionBytes is the memory for windows that each connection has for itself, so that no client can block the
	// small requests of others.
	connectionBytes = 1 << 20
	// receiveTimeout closes a connection that holds shared memory for an incomplete request.
	receiveTimeout = time.Minute
)

// transportOptions returns the server options on which admission relies.
func transportOptions(o *Options) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.Creds(accepted{}), grpc.MaxConcurrentStreams(uint32(o.MaxCalls)), grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.StaticStreamWindowSize(streamWindow), grpc.StaticConnWindowSize(connectionWindow),
		grpc.ForceServerCodecV2(newBoundedCodec()),
	}
}

// transportStream is the part of grpc-go's server stream that reads length-prefixed messages. Its type is not exported,
// so every call fails if a release changes these methods.
type transportStream interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

// admission limits the memory of the requests in progress on all connections.
type admission struct {
	largest int // size of one request
	// windows covers the data that clients can send without the server's consent. That cannot wait, so a call that does
	// not fit is rejected. bodies covers the requests that exceed a window, which wait in order of arrival.
	windows, bodies *semaphore.Weighted
}

func newAdmission(o *Options) *admission {
	return &admission{o.MaxRequestBytes, semaphore.NewWeighted(o.MaxInFlightBytes),
		semaphore.NewWeighted(o.MaxInFlightBytes)}
}

// reservation is the memory of one request.
type reservation struct {
	from              *admission
	conn              *connection
	own, window, body int64 // bytes of the connection, of windows and of bodies
}

func (r *reservation) acquire(ctx context.Context, size int64) error {
	if window := min(size, streamWindow); r.conn.reserved.Add(window) <= connectionBytes {
		r.own = window
	} else {
		r.conn.reserved.Add(-window)
		if r.from.windows.TryAcquire(window) {
			r.window = window
		} else {
			return status.Error(codes.ResourceExhausted,
				"the node has reached its memory limit for gRPC requests; send fewer requests concurrently")
		}
	}
	if size <= streamWindow {
		return nil
	}
	if err := r.from.bodies.Acquire(ctx, size); err != nil {
		return status.FromContextError(err).Err()
	}
	r.body = size
	return nil
}

func (r *reservation) release() {
	r.conn.reserved.Add(-r.own)
	if r.window > 0 {
		r.from.windows.Release(r.window)
	}
	if r.body > 0 {
		r.from.bodies.Release(r.body)
	}
}

// receive reads and decodes a call's next request of up to limit bytes. With last, the client must then end its stream,
// because further data would stay buffered. The caller must release the reservation, also after an error.
func (r *reservation) receive(ctx context.Context, request any, limit int, last bool) error {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(transportStream)
	if !ok {
		return status.Error(codes.Internal, "unsupported version of grpc-go")
	}
	var prefix [5]byte // compression flag and length
	if err := stream.ReadMessageHeader(prefix[:]); err != nil {
		return err
	}
	size := int64(binary.BigEndian.Uint32(prefix[1:]))
	switch {
	case prefix[0] != 0:
		return status.Error(codes.Unimplemented, "compressed gRPC requests are not supported")
	case size > int64(limit):
		return status.Errorf(codes.ResourceExhausted, "the request has %d bytes, the limit is %d", size, limit)
	}
	if err := r.acquire(ctx, size); err != nil {
		return err
	}
	if r.window+r.body > 0 {
		conn := r.conn
		defer time.AfterFunc(receiveTimeout, func() { _ = conn.Close() }).Stop()
	}
	data, err := stream.Read(int(size))
	if errors.Is(err, io.EOF) {
		return status.Error(codes.Internal, "the request is truncated")
	} else if err != nil {
		return err
	}
	defer data.Free()
	if last {
		if err := stream.ReadMessageHeader(prefix[:]); err == nil {
			return status.Error(codes.Internal, "the call has more than one request")
		} else if !errors.Is(err, io.EOF) {
			return err
		}
	}
	if err := newBoundedCodec().Unmarshal(data, request); err != nil {
		return status.Errorf(codes.Internal, "invalid request: %v", err)
	}
	return nil
}

// apply returns a service whose calls read their requests within the limits.
func (a *admission) apply(service grpc.ServiceDesc) *grpc.ServiceDesc {
	service.Methods, service.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i, m := range service.Methods {
		service.Methods[i].Handler = func(
			srv any, ctx context.Context, _ func(any) error, intercept grpc.UnaryServerInterceptor,
		) (any, error) {
			r := reservation{from: a, conn: connectionOf(ctx)}
			defer r.release()
			return m.Handler(srv, ctx, func(request any) error { return r.receive(ctx, request, a.largest, true) },
				intercept)
		}
	}
	for i, s := range service.Streams {
		service.Streams[i].Handler = func(srv any, stream grpc.ServerStream) error {
			return s.Handler(srv, &admittedStream{ServerStream: stream, from: a, longPoll: !s.ClientStreams})
		}
	}
	return &service
}

// admittedStream holds the memory of its latest request until the next one, or until the call ends.
type admittedStream struct {
	grpc.ServerStream
	from *admission
	// longPoll marks a call with a single request. It is limited to a window, so that its wait delays no sends.
	longPoll bool
	release  func()
}

func (s *admittedStream) RecvMsg(request any) error {
	if s.release != nil {
		s.release()
	}
	ctx, limit := s.Context(), s.from.largest
	if s.longPoll {
		limit = streamWindow
	}
	r := reservation{from: s.from, conn: connectionOf(ctx)}
	err := r.receive(ctx, request, limit, s.longPoll)
	stop := context.AfterFunc(ctx, r.release) // the handler may have returned already
	s.release = func() {
		if stop() {
			r.release()
		}
	}
	return err
}
