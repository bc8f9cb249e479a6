package objectstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/metrics"
)

// ErrTimeout means that a request exceeded its deadline.
var ErrTimeout = errors.New("request timed out")

type limited struct {
	store    Store
	timeout  time.Duration
	requests *metrics.CounterFamily
	bytes    *metrics.CounterFamily
	seconds  *metrics.HistogramFamily
}

// Limit returns a store whose requests are counted in r, and name the operation and object in their errors. r may be
// nil. A request times out after timeout plus one second per MiB, unless the store keeps reporting Progress.
func Limit(s Store, timeout time.Duration, r *metrics.Registry) Store {
	l := &limited{
		store: s, timeout: timeout,
		requests: r.Counters("duolog_remote_requests_total", "Requests to the object store, by operation and result.",
			"operation", "result"),
		bytes: r.Counters("duolog_remote_bytes_total", "Bytes written to and read from the object store.", "operation"),
		seconds: r.Histograms("duolog_remote_request_seconds", "Duration of requests to the object store.",
			[]float64{.005, .02, .05, .1, .25, .5, 1, 2.5, 10, 60}, "operation"),
	}
	for _, operation := range []string{"put", "get", "list", "delete"} {
		l.requests.With(operation, "error") // initialize to zero, or a rate would miss the first error
	}
	return l
}

func (l *limited) do(ctx context.Context, operation, name string, bytes int, f func(context.Context) error) error {
	bounded, cancel := withDeadline(ctx, l.timeout, bytes)
	defer cancel()
	began := time.Now()
	err := f(bounded)
	l.seconds.With(operation).Observe(time.Since(began).Seconds())
	switch {
	case err == nil:
		l.requests.With(operation, "ok").Inc()
		if bytes > 0 {
			l.bytes.With(operation).Add(float64(bytes))
		}
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case bounded.Err() != nil:
		err = fmt.Errorf("%w after %s", ErrTimeout, time.Since(began).Round(time.Millisecond))
	}
	l.requests.With(operation, "error").Inc()
	return fmt.Errorf("%s %s: %w", operation, name, err)
}

func (l *limited) Put(ctx context.Context, name string, data []byte) error {
	return l.do(ctx, "put", name, len(data), func(ctx context.Context) error { return l.store.Put(ctx, name, data) })
}

func (l *limited) Get(ctx context.Context, name string, offset int64, length int) (data []byte, err error) {
	err = l.do(ctx, "get", name, length, func(ctx context.Context) (err error) {
		data, err = l.store.Get(ctx, name, offset, length)
		return err
	})
	return data, err
}

func (l *limited) List(ctx context.Context, prefix, after string) (page []Object, err error) {
	err = l.do(ctx, "list", "/"+prefix, 0, func(ctx context.Context) (err error) {
		page, err = l.store.List(ctx, prefix, after)
		return err
	})
	return page, err
}

func (l *limited) Delete(ctx context.Context, names []string) error {
	return l.do(ctx, "delete", fmt.Sprintf("%d objects", len(names)), 0, func(ctx context.Context) error {
		return l.store.Delete(ctx, names)
	})
}
