// Package objectstore abstracts a bucket of immutable objects. Directory stores them as files, package s3 in an
// S3-compatible service, and Fault in memory with injected failures. Limit adds deadlines and metrics to any of them,
// and Retry repeats failed requests.
//
// The interface is the subset that all such services implement alike. It has no conditional writes and no renames.
package objectstore

import (
	"context"
	"errors"
	"fmt"
)

// ErrNotFound means that an object does not exist.
var ErrNotFound = errors.New("object not found")

// ErrArchived means that an object exists, but cannot be read until it is restored from an archive storage class.
var ErrArchived = errors.New("object is archived")

// PageSize is the maximum number of objects in one List or Delete.
const PageSize = 1000

// Object is an entry of a listing.
type Object struct {
	Name  string
	Bytes int64
}

// Store is a bucket, or a prefix in one. Names are relative and separated by slashes. All methods are safe for
// concurrent use. A write that fails may still take effect, even later.
type Store interface {
	// Put stores an object atomically and durably. After an error, data may still be in use.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns exactly length bytes of an object. length must be positive. The error is io.ErrUnexpectedEOF only if
	// the object is too short.
	Get(ctx context.Context, name string, offset int64, length int) ([]byte, error)
	// List returns, in ascending order, the first PageSize objects whose names begin with prefix and sort after the
	// given name. prefix is empty or ends with a slash.
	List(ctx context.Context, prefix, after string) ([]Object, error)
	// Delete deletes up to PageSize objects. Missing objects are ignored.
	Delete(ctx context.Context, names []string) error
}

// Walk visits all objects under a prefix, in ascending order.
func Walk(ctx context.Context, s Store, prefix string, visit func(Object) error) error {
	for after := ""; ; {
		page, err := s.List(ctx, prefix, after)
		if err != nil {
			return err
		}
		for _, o := range page {
			if err := visit(o); err != nil {
				return err
			}
			after = o.Name
		}
		if len(page) < PageSize {
			return nil
		}
	}
}

// All lists all objects under a prefix, in ascending order.
func All(ctx context.Context, s Store, prefix string) (all []Object, err error) {
	err = Walk(ctx, s, prefix, func(o Object) error {
		all = append(all, o)
		return nil
	})
	return all, err
}

// DeleteAll deletes any number of objects.
func DeleteAll(ctx context.Context, s Store, names []string) error {
	for len(names) > 0 {
		n := min(len(names), PageSize)
		if err := s.Delete(ctx, names[:n]); err != nil {
			return err
		}
		names = names[n:]
	}
	return nil
}

// Read returns a whole listed object of at most limit bytes.
func Read(ctx context.Context, s Store, o Object, limit int64) ([]byte, error) {
	if o.Bytes <= 0 || o.Bytes > limit {
		return nil, fmt.Errorf("object %s has %d bytes, must have 1 to %d", o.Name, o.Bytes, limit)
	}
	return s.Get(ctx, o.Name, 0, int(o.Bytes))
}
