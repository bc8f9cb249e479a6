package objectstore

import (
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
