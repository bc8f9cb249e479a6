package objectstore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// ErrInjected is the error of a request that Fault fails.
var ErrInjected = errors.New("injected object store failure")

// Behavior is how Fault handles one request. The zero value answers at once.
type Behavior struct {
	Delay time.Duration // before the request takes effect
	Fail  bool          // it has no effect and fails
	Hang  bool          // it has no effect and is never answered
	// LoseResponse lets it take effect, but fail.
	LoseResponse bool
	// Late lets it fail at once, and take effect at the next call of Fault.Land.
	Late bool
	// Vanish lets a put succeed without effect, and Rot lets it store a flipped bit.
	Vanish, Rot bool
}

// Fault is a store in memory with injected failures, for tests. The zero value is empty and healthy.
type Fault struct {
	mu       sync.Mutex
	objects  map[string][]byte
	decide   func(operation, name string) Behavior
	late     []func()
	requests map[string]int
}

// Inject sets the function that decides the behavior of each "put", "get", "list" and "delete". nil ends all failures.
// Calls to it are serialized.
func (f *Fault) Inject(decide func(operation, name string) Behavior) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.decide = decide
}

// Land applies the requests that were Late.
func (f *Fault) Land() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, apply := range f.late {
		apply()
	}
	f.late = nil
}

// Requests returns the number of requests of one operation so far.
func (f *Fault) Requests(operation string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.requests[operation]
}

// Objects returns all objects by name. Their contents are shared.
func (f *Fault) Objects() map[string][]byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.objects)
}

// do calls apply with mu held, if and when the request takes effect.
func (f *Fault) do(ctx context.Context, operation, name string, apply func()) error {
	var b Behavior
	f.mu.Lock()
	if f.objects == nil {
		f.objects, f.requests = map[string][]byte{}, map[string]int{}
	}
	f.requests[operation]++
	if f.decide != nil {
		b = f.decide(operation, name)
	}
	f.mu.Unlock()
	if b.Hang {
		<-ctx.Done()
	} else if b.Delay > 0 {
		timer := time.NewTimer(b.Delay)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if b.Late {
		f.late = append(f.late, apply)
	} else if !b.Fail && !b.Vanish {
		apply()
	}
	if b.Rot {
		f.rot(name, int64(len(f.objects[name])/2))
	}
	if b.Fail || b.Late || b.LoseResponse {
		return ErrInjected
	}
	return nil
}

// Put implements Store.
func (f *Fault) Put(ctx context.Context, name string, data []byte) error {
	data = bytes.Clone(data)
	return f.do(ctx, "put", name, func() { f.objects[name] = data })
}

// Get implements Store.
func (f *Fault) Get(ctx context.Context, name string, offset int64, length int) ([]byte, error) {
	var data []byte
	var found bool
	switch err := f.do(ctx, "get", name, func() { data, found = f.objects[name] }); {
	case err != nil:
		return nil, err
	case !found:
		return nil, ErrNotFound
	case offset+int64(length) > int64(len(data)):
		return nil, io.ErrUnexpectedEOF
	}
	return bytes.Clone(data[offset:][:length]), nil
}

// List implements Store.
func (f *Fault) List(ctx context.Context, prefix, after string) ([]Object, error) {
	var page []Object
	if err := f.do(ctx, "list", prefix, func() {
		for _, name := range slices.Sorted(maps.Keys(f.objects)) {
			if strings.HasPrefix(name, prefix) && name > after && len(page) < PageSize {
				page = append(page, Object{name, int64(len(f.objects[name]))})
			}
		}
	}); err != nil {
		return nil, err
	}
	return page, nil
}

// Delete implements Store.
func (f *Fault) Delete(ctx context.Context, names []string) error {
	names = slices.Clone(names)
	return f.do(ctx, "delete", strings.Join(names, " "), func() {
		for _, name := range names {
			delete(f.objects, name)
		}
	})
}

// Lose removes an object at once, as a lifecycle rule would.
func (f *Fault) Lose(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.objects, name)
}

// Rot flips a bit of an object, if it exists and has a byte at the offset.
func (f *Fault) Rot(name string, offset int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rot(name, offset)
}

func (f *Fault) rot(name string, offset int64) {
	if data := bytes.Clone(f.objects[name]); offset < int64(len(data)) {
		data[offset] ^= 1
		f.objects[name] = data
	}
}
