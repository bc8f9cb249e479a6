package backups

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/must"
)

// files is a Source of one log.
type files map[string][]byte

func (files) Check(context.Context, *Log, *File) error { return nil }

func (s files) ReadAt(_ context.Context, _ *Log, f *File, buf []byte, offset int64) error {
	copy(buf, s[f.Name][offset:])
	return nil
}

var day0 = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func (s files) upload(t *testing.T, store objectstore.Store, history string, day int) (Uploaded, error) {
	m := Manifest{Format: Format, History: history, Time: day0.AddDate(0, 0, day), Logs: []Log{{Source: "s"}}}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		m.Logs[0].Files = append(m.Logs[0].Files, File{Name: name, Bytes: int64(len(s[name]))})
	}
	return Upload(t.Context(), store, &m, s)
}

// newest downloads the newest backup of a series, and returns the number of its backups.
func newest(t *testing.T, store objectstore.Store, series string) (files, int, error) {
	all, err := List(t.Context(), store, series)
	must.OK(t, err)
	m, err := all[len(all)-1].Manifest(t.Context(), store)
	must.OK(t, err)
	got := files{}
	for i := 0; i < len(m.Logs[0].Files) && err == nil; i++ {
		f := &m.Logs[0].Files[i]
		err = Download(t.Context(), store, f, func(p []byte) error {
			got[f.Name] = append(got[f.Name], p...)
			return nil
		})
	}
	return got, len(all), err
}

func TestBackupsShareParts(t *testing.T) {
	bucket, source := &objectstore.Fault{}, files{"segment": make([]byte, partBytes+5), "run": []byte("run")}
	upload := func(history string, day int, want int64) {
		t.Helper()
		if done, err := source.upload(t, bucket, history, day); err != nil || done.Bytes != want {
			t.Fatalf("day %d: uploaded %d bytes, want %d: %v", day, done.Bytes, want, err)
		}
	}
	upload("a", 0, partBytes+8)
	source["segment"] = append(source["segment"], "grown"...)
	upload("a", 1, 10)
	upload("b", 1, partBytes+13)

	source["new"] = []byte("new")
	bucket.Inject(func(_, name string) objectstore.Behavior {
		return objectstore.Behavior{Fail: strings.HasSuffix(name, ".json") && strings.Contains(name, "0103")}
	})
	if _, err := source.upload(t, bucket, "a", 2); err == nil {
		t.Fatal("a backup without a manifest succeeded")
	}
	delete(source, "new")
	must.OK(t, Prune(t.Context(), bucket, "a", day0.AddDate(0, 0, 9), time.Hour, true))
	got, backups, err := newest(t, bucket, "a")
	if err != nil || backups != 1 || !maps.EqualFunc(got, source, bytes.Equal) || len(bucket.Objects()) != 2*(3+1) {
		t.Fatalf("%d backups and %d objects are left: %v", backups, len(bucket.Objects()), err)
	}

	for name, data := range bucket.Objects() {
		if string(data) == "run" {
			must.OK(t, bucket.Delete(t.Context(), []string{name}))
		}
	}
	upload("a", 10, 3) // the missing part
	for _, data := range bucket.Objects() {
		if string(data) == "run" {
			data[0] ^= 1
		}
	}
	if _, _, err := newest(t, bucket, "a"); err == nil || !strings.Contains(err.Error(), "corrupt") {
		t.Errorf("a corrupt part: %v", err)
	}
}
