package objectstore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"time"

	"github.com/duolog/duolog/internal/vfs"
)

const (
	firstRetryPause = 250 * time.Millisecond
	maxRetryPause   = 5 * time.Second
)

// ErrRejected means that the store has rejected a request, and would reject it again.
var ErrRejected = errors.New("request rejected")

type retrying struct {
	store  Store
	period time.Duration
	report func(error)
}

// Retry returns a store that repeats a failed request until period has passed since its first failure. report is called
// with that first failure. Requests that cannot succeed, such as denied ones, are not repeated.
func Retry(s Store, period time.Duration, report func(error)) Store {
	return &retrying{store: s, period: period, report: report}
}

func isPermanent(err error) bool {
	for _, permanent := range []error{
		ErrNotFound, ErrArchived, ErrRejected, io.ErrUnexpectedEOF, fs.ErrPermission, vfs.ErrNoSpace,
	} {
		if errors.Is(err, permanent) {
			return true
		}
	}
	return false
}

func (r *retrying) do(ctx context.Context, request func() error) error {
	err := request()
	end := time.Now().Add(r.period)
	for pause := firstRetryPause; ; pause = min(2*pause, maxRetryPause) {
		if err == nil || isPermanent(err) || ctx.Err() != nil || !time.Now().Before(end) {
			return err
		}
		if pause == firstRetryPause {
			r.report(err)
		}
		select {
		case <-time.After(min(pause, time.Until(end))):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		err = request()
	}
}

func (r *retrying) Put(ctx context.Context, name string, data []byte) error {
	return r.do(ctx, func() error { return r.store.Put(ctx, name, data) })
}

func (r *retrying) Get(ctx context.Context, name string, offset int64, length int) (data []byte, err error) {
	err = r.do(ctx, func() (err error) {
		data, err = r.store.Get(ctx, name, offset, length)
		return err
	})
	return data, err
}

func (r *retrying) List(ctx context.Context, prefix, after string) (page []Object, err error) {
	err = r.do(ctx, func() (err error) {
		page, err = r.store.List(ctx, prefix, after)
		return err
	})
	return page, err
}

func (r *retrying) Delete(ctx context.Context, names []string) error {
	return r.do(ctx, func() error { return r.store.Delete(ctx, names) })
}
