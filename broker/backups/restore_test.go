package backups

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
)

func TestRestoreNeedsUnusedDirectory(t *testing.T) {
	for _, test := range []struct {
		files  []string
		unused bool
	}{
		{nil, true},
		{[]string{"lost+found"}, true},
		{[]string{restoringFile, "lock"}, true},
		{[]string{"notes"}, false},
		{[]string{restoringFile, kraft.IdentityFile}, false},
	} {
		r := &Restore{DataDir: t.TempDir()}
		for _, name := range test.files {
			must.OK(t, os.WriteFile(filepath.Join(r.DataDir, name), nil, 0o600))
		}
		if err := r.checkUnused(r.DataDir); (err == nil) != test.unused {
			t.Errorf("%q: %v", test.files, err)
		}
	}
}

func TestRestoreSpreadsShardsBySize(t *testing.T) {
	r := &Restore{DataDir: t.TempDir(), ExtraDirs: []string{t.TempDir()}}
	for _, test := range []struct {
		sizes []int64
		want  []int // the directory of each shard; nil if there is no room
	}{
		{[]int64{1}, []int{0}},
		{[]int64{1, 5, 2}, []int{1, 0, 1}},
		{[]int64{4, 3, 2, 1}, []int{0, 1, 1, 0}},
		{[]int64{1, 1 << 62}, nil},
	} {
		shards := make([]Shard, len(test.sizes))
		for i, size := range test.sizes {
			shards[i].ID = image.ShardID(i)
			shards[i].Log = &Log{Files: []File{{Bytes: size}}}
		}
		assigned, err := r.distribute(shards)
		var got []int
		for i := range len(assigned) {
			got = append(got, slices.Index(r.logDirs(), assigned[image.ShardID(i)]))
		}
		if !slices.Equal(got, test.want) || errors.Is(err, vfs.ErrNoSpace) != (test.want == nil) {
			t.Errorf("%v: %v, %v; want %v", test.sizes, got, err, test.want)
		}
	}
}

func TestExpiredHoldIsReported(t *testing.T) {
	past, future := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	for _, test := range []struct {
		store           *Store
		included, warns bool
	}{
		{store: nil},
		{store: &Store{}},
		{store: &Store{HeldUntil: future}},
		{store: &Store{HeldUntil: past}, included: true},
		{store: &Store{HeldUntil: past}, warns: true},
	} {
		warning := holdWarning(&Contents{Manifest: &Manifest{Store: test.store}},
			&TieredReport{Included: test.included})
		if (warning != "") != test.warns {
			t.Errorf("%+v: %q", test, warning)
		}
	}
}
