package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

func TestStores(t *testing.T) {
	for name, s := range map[string]Store{
		"fault": &Fault{}, "memory": Directory(vfs.NewMemory(), "a/bucket"),
		"disk": Directory(vfs.Disk{}, t.TempDir()+"/bucket"),
	} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			if all, err := All(ctx, s, "p/"); err != nil || len(all) > 0 {
				t.Fatalf("empty store: %v, %v", all, err)
			}
			names := []string{"p/a.json", "p/a/1", "p/a-b", "p/a0", "p/b/c/d"}
			for i := 0; i < 2*PageSize && name != "disk"; i++ {
				names = append(names, fmt.Sprintf("p/%s%04d", []string{"a/", "a.", "b/"}[i%3], i))
			}
			for _, n := range append(names, "q/other") {
				must.OK(t, s.Put(ctx, n, []byte(n)))
			}
			slices.Sort(names)
			all, err := All(ctx, s, "p/")
			if err != nil || !slices.EqualFunc(all, names, func(o Object, n string) bool {
				return o.Name == n && o.Bytes == int64(len(n))
			}) {
				t.Fatalf("listed %d of %d objects: %v", len(all), len(names), err)
			}
			if got, err := s.Get(ctx, "q/other", 2, 3); err != nil || string(got) != "oth" {
				t.Errorf("range: %q, %v", got, err)
			}
			if _, err := s.Get(ctx, "q/other", 5, 3); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("range beyond the end: %v", err)
			}
			must.OK(t, DeleteAll(ctx, s, append(names, "p/missing")))
			if _, err := s.Get(ctx, names[0], 0, 1); !errors.Is(err, ErrNotFound) {
				t.Errorf("deleted object: %v", err)
			}
			if all, err := All(ctx, s, ""); err != nil || len(all) != 1 {
				t.Errorf("after the deletion: %v, %v", all, err)
			}
		})
	}
}

func TestDirectoryRejectsNamesOutsideRoot(t *testing.T) {
	s := Directory(vfs.NewMemory(), "bucket")
	for _, name := range []string{"../x", "/x", "a/../../x", ""} {
		if err := s.Put(t.Context(), name, []byte("x")); err == nil {
			t.Errorf("name %q was accepted", name)
		}
	}
}

func TestEveryRequestHasDeadline(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		bucket, ctx := &Fault{}, t.Context()
		bucket.Inject(func(string, string) Behavior { return Behavior{Hang: true} })
		s := Limit(bucket, 10*time.Second, nil)
		for operation, c := range map[string]struct {
			do   func() error
			want time.Duration
		}{
			"put":    {func() error { return s.Put(ctx, "x", make([]byte, 3<<20)) }, 13 * time.Second},
			"get":    {func() error { _, err := s.Get(ctx, "x", 0, 1); return err }, 10 * time.Second},
			"list":   {func() error { _, err := s.List(ctx, "", ""); return err }, 10 * time.Second},
			"delete": {func() error { return s.Delete(ctx, []string{"x"}) }, 10 * time.Second},
		} {
			began := time.Now()
			err := c.do()
			if !errors.Is(err, ErrTimeout) || !strings.HasPrefix(err.Error(), operation) ||
				time.Since(began) != c.want {
				t.Errorf("%s: %v after %s, want a timeout after %s", operation, err, time.Since(began), c.want)
			}
		}
	})
}

// slowLink is a store whose uploads report progress once per second, and then wait for the response.
type slowLink struct {
	Store
	bytesPerSecond int64
	response       time.Duration
}

func (s slowLink) Put(ctx context.Context, _ string, data []byte) error {
	for sent := int64(0); sent < int64(len(data)) && ctx.Err() == nil; {
		bubble.Sleep(time.Second)
		sent = min(sent+s.bytesPerSecond, int64(len(data)))
		Progress(ctx, sent)
	}
	select {
	case <-time.After(s.response):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestProgressPostponesDeadline(t *testing.T) {
	for name, c := range map[string]struct {
		link  slowLink
		bytes int
		want  error
		took  time.Duration
	}{
		"slow link": {slowLink{bytesPerSecond: 64 << 10}, 64 << 20, nil, 1024 * time.Second},
		"buffered bytes": {
			slowLink{bytesPerSecond: 2 << 20, response: 40 * time.Second}, 2 << 20, nil, 41 * time.Second,
		},
		"no response": {
			slowLink{bytesPerSecond: 1 << 20, response: time.Hour}, 8 << 20, ErrTimeout, (8 + 64 + 10) * time.Second,
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			began := time.Now()
			err := Limit(c.link, 10*time.Second, nil).Put(t.Context(), "x", make([]byte, c.bytes))
			if !errors.Is(err, c.want) || time.Since(began) != c.took {
				t.Errorf("%s: %v after %s, want %v after %s", name, err, time.Since(began), c.want, c.took)
			}
		})
	}
}

func TestRetryOutlastsOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		bucket, ctx := &Fault{}, t.Context()
		reports := 0
		s := Retry(bucket, time.Minute, func(error) { reports++ })
		failFor := func(d time.Duration) time.Time {
			began := time.Now()
			bucket.Inject(func(string, string) Behavior { return Behavior{Fail: time.Since(began) < d} })
			return began
		}
		failFor(50 * time.Second)
		if err := s.Put(ctx, "x", []byte("data")); err != nil || reports != 1 {
			t.Errorf("short outage: %v, %d reports", err, reports)
		}
		_, missing := s.Get(ctx, "missing", 0, 1)
		_, short := s.Get(ctx, "x", 0, 5)
		if missing == nil || short == nil || bucket.Requests("get") != 2 {
			t.Errorf("permanent errors: %v, %v after %d requests", missing, short, bucket.Requests("get"))
		}
		began := failFor(time.Hour)
		if _, err := s.List(ctx, "", ""); !errors.Is(err, ErrInjected) || time.Since(began) != time.Minute {
			t.Errorf("long outage: %v after %s", err, time.Since(began))
		}
	})
}
