package backups

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
)

// These tests store arbitrary bytes. cmd/duolog and broker test backups of real logs.

type files map[string][]byte

type world struct {
	*testing.T
	store  objectstore.Fault
	bucket Bucket
}

func bucketTest(t *testing.T, test func(w *world)) {
	bubble.Test(t, func(t *testing.T) {
		w := &world{T: t}
		w.bucket.Store = &w.store
		test(w)
	})
}

func (source files) manifest(origin Origin) *Manifest {
	m := &Manifest{Format: Format, History: "h", Time: time.Now().UTC(), Origin: origin}
	m.Logs = []Log{{Log: kraft.MetadataDir, Source: "s"}}
	for _, name := range slices.Sorted(maps.Keys(source)) {
		m.Logs[0].Files = append(m.Logs[0].Files, File{Name: name, Bytes: int64(len(source[name]))})
	}
	return m
}

// start stores the files of a backup, an hour after the previous one.
func start(t *testing.T, target Target, source files, origin Origin) (writer, *Manifest) {
	bubble.Sleep(time.Hour)
	w, err := target.newWriter(&Job{Warn: func(message string) { t.Error(message) }})
	must.OK(t, err)
	ctx, m := t.Context(), source.manifest(origin)
	must.OK(t, errors.Join(w.begin(ctx, m), w.record(ctx, m), w.reset(&m.Logs[0])))
	for l, f := range m.files {
		_, err := w.put(ctx, l, f, memoryReader(source[f.Name]), true)
		must.OK(t, err)
		must.OK(t, verifyFile(w.files(ctx, l), f, f.CRC != 0, func() error { return nil }))
	}
	return w, m
}

func (w *world) backUp(source files, origin Origin) *Result {
	writer, m := start(w.T, &w.bucket, source, origin)
	defer writer.close(w.Context())
	result := &Result{Manifest: m}
	must.OK(w, writer.publish(w.Context(), m, result))
	return result
}

func (w *world) list() []Backup {
	all, err := w.bucket.List(w.Context())
	must.OK(w, err)
	return all
}

func (w *world) restore(b Backup, fs vfs.FS, want files) error {
	c, err := w.bucket.Open(w.Context(), b)
	must.OK(w, err)
	if err := c.CopyLog(w.Context(), &c.Logs[0], fs, "out", func(int64) {}); err != nil {
		return err
	}
	for name, data := range want {
		if got, err := vfs.ReadFile(fs, "out/metadata/"+name, 1<<30); err != nil || !bytes.Equal(got, data) {
			w.Errorf("%s has %d bytes, want %d: %v", name, len(got), len(data), err)
		}
	}
	return nil
}

func (w *world) sweep() {
	_, err := w.bucket.Sweep(w.Context(), "h", time.Now())
	must.OK(w, err)
}

// wantParts compares the contents of the parts, which must be short.
func (w *world) wantParts(want string) {
	w.Helper()
	var parts []string
	for name, data := range w.store.Objects() {
		if strings.HasPrefix(name, partPrefix) && !strings.Contains(name, leasePrefix) {
			parts = append(parts, string(data))
		}
	}
	slices.Sort(parts)
	if got := strings.Join(parts, " "); got != want {
		w.Errorf("parts: %q, want %q", got, want)
	}
}

func named(names ...string) files {
	source := files{}
	for _, name := range names {
		source[name] = []byte(name)
	}
	return source
}

func TestLargeFileIsExtendedAndResumed(t *testing.T) {
	bucketTest(t, func(w *world) {
		source := files{"segment": bytes.Repeat([]byte("0123456"), partBytes/7+2)}
		w.backUp(source, FromCommand)
		source["segment"] = append(source["segment"], "grown"...)
		second := w.backUp(source, FromCommand)
		if want := int64(len(source["segment"]) - partBytes); second.Copied != want {
			w.Errorf("uploaded %d bytes, want %d", second.Copied, want)
		}
		disk, tail := vfs.NewMemory(), second.Manifest.Logs[0].Files[0].Parts[1].Object
		w.store.Inject(func(_, name string) objectstore.Behavior { return objectstore.Behavior{Fail: name == tail} })
		if err := w.restore(w.list()[1], disk, source); !errors.Is(err, objectstore.ErrInjected) {
			w.Fatalf("the interrupted restore: %v", err)
		}
		w.store.Inject(nil)
		before := w.store.Requests("get")
		must.OK(w, w.restore(w.list()[1], disk, source))
		if gets := w.store.Requests("get") - before; gets != 2 {
			w.Errorf("the resumed restore made %d requests, want the manifest and the last part", gets)
		}
	})
}

func TestFailedRunsAreResumedAndTrimmed(t *testing.T) {
	bucketTest(t, func(w *world) {
		for i := range 5 {
			writer, _ := start(w.T, &w.bucket, named("a", fmt.Sprint("tail", i)), FromSchedule)
			writer.close(w.Context())
		}
		w.wantParts("a tail4")
		if result := w.backUp(named("a", "b", "tail4"), FromSchedule); result.Copied != 1 {
			w.Errorf("uploaded %d bytes, want 1", result.Copied)
		}
	})
}

func TestFailedRunsInDirectoryAreTrimmed(t *testing.T) {
	dir := t.TempDir()
	bubble.Test(t, func(t *testing.T) {
		for i := range 5 {
			w, _ := start(t, &Directory{Path: dir}, named("a", fmt.Sprint("tail", i)), FromCommand)
			w.close(t.Context())
		}
		if names, err := (vfs.Disk{}).List(dir); err != nil || len(names) != 2 {
			t.Errorf("%v are left, want one attempt and the lock: %v", names, err)
		}
	})
}

func TestRunningBackupKeepsItsParts(t *testing.T) {
	bucketTest(t, func(w *world) {
		slow, m := start(w.T, &w.bucket, named("slow"), FromCommand)
		w.backUp(named("other"), FromSchedule)
		w.sweep()
		w.wantParts("other slow")

		slow.close(w.Context()) // as if its lease had expired
		w.sweep()
		if err := slow.publish(w.Context(), m, &Result{}); err == nil || len(w.list()) != 1 {
			w.Errorf("a backup without its parts: %v, and %d backups", err, len(w.list()))
		}
	})
}

func TestExpireDeletesOnlyOwnBackups(t *testing.T) {
	bucketTest(t, func(w *world) {
		w.backUp(named("command", "shared"), FromCommand)
		w.backUp(named("unmarked"), "")
		w.backUp(named("old", "shared"), FromSchedule)
		w.backUp(named("newest"), FromSchedule)
		w.backUp(named("later"), FromCommand)
		expire := func(o Owner, want string) {
			w.Helper()
			_, err := w.bucket.Expire(w.Context(), o, time.Now())
			must.OK(w, err)
			w.sweep()
			w.wantParts(want)
		}
		expire(Owner{Series: "other", Origin: FromSchedule, Unmarked: true}, "command later newest old shared unmarked")
		expire(Owner{Series: "h", Origin: FromSchedule}, "command later newest shared unmarked")
		expire(Owner{Series: "h", Origin: FromSchedule, Unmarked: true}, "command later newest shared")
		expire(Owner{Series: "h", Origin: FromCommand}, "later newest")
	})
}

func TestCorruptManifestAffectsOnlyItsBackup(t *testing.T) {
	const escaping = `{"format":1,"logs":[{"log":"metadata","files":[{"name":"../x"}]}]}`
	for _, damaged := range []string{"", "{", "{}", escaping} {
		bucketTest(t, func(w *world) {
			owner := Owner{Series: "h", Origin: FromSchedule, Unmarked: true}
			w.backUp(named("a"), FromSchedule)
			w.backUp(named("b"), FromSchedule)
			broken := w.backUp(named("c"), FromSchedule)
			must.OK(w, w.store.Put(w.Context(), manifestName(broken.Name), []byte(damaged)))
			if _, err := w.bucket.Open(w.Context(), w.list()[2]); !errors.Is(err, ErrCorrupt) {
				w.Fatalf("%q: %v", damaged, err)
			}
			if deleted, err := w.bucket.Expire(w.Context(), owner, time.Now()); deleted != 1 || err != nil {
				w.Errorf("deleted %d backups, want all but the newest intact one: %v", deleted, err)
			}
			w.sweep()
			w.wantParts("a b c") // the manifest may be restored from the bucket's versions

			w.backUp(named("b", "d"), FromSchedule)
			_, err := w.bucket.Expire(w.Context(), owner, time.Now())
			must.OK(w, err)
			w.sweep()
			w.wantParts("b d")
			must.OK(w, w.restore(w.list()[0], vfs.NewMemory(), named("b", "d")))
		})
	}
}

func TestPartsOfVersion020AreReused(t *testing.T) {
	bucketTest(t, func(w *world) {
		put := func(name, data string) Part {
			name = partPrefix + "h/" + time.Now().UTC().Format(TimeLayout) + "-RANDOM/" + name
			must.OK(w, w.store.Put(w.Context(), name, []byte(data)))
			return Part{Object: name, Bytes: len(data), CRC: crc32c.Sum([]byte(data))}
		}
		m := named("a").manifest("")
		m.Logs[0].Files[0].Parts = []Part{put("000000", "a")}
		data, err := json.Marshal(m)
		must.OK(w, err)
		must.OK(w, w.store.Put(w.Context(), manifestName(m.Time.Format(TimeLayout)+"-h"), data))
		put("000001", "running")
		if result := w.backUp(named("a", "b"), FromCommand); result.Copied != 1 {
			w.Errorf("uploaded %d bytes, want 1", result.Copied)
		}
		w.sweep()
		w.wantParts("a b running")
		bubble.Sleep(abandonedAfter)
		w.sweep()
		w.wantParts("a b")
	})
}
