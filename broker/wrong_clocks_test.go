package broker

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore"
)

// The test opens a data directory written by build e718a58. Clients with wrong clocks or without timestamps had just
// written to it; that build dropped such messages at its next retention check.
func TestSkewedTimestampsSurviveUpgrade(t *testing.T) {
	const written = 1797853539064
	var clock atomic.Int64 // offset of the node's clock from the machine's
	set := func(since time.Duration) { clock.Store(int64(time.Until(time.UnixMilli(written).Add(since)))) }
	set(time.Minute)
	o := testOptions(unpacked(t, "testdata/wrong-clocks.tar.gz"))
	o.Storage.SegmentBytes, o.Topics.MaxMessageBytes = 3<<20, 64<<10
	o.Now = func() time.Time { return time.Now().Add(time.Duration(clock.Load())) }
	b := open(t, o)

	const day = 24 * time.Hour
	for _, stage := range []struct {
		since time.Duration
		want  map[string][]string
	}{
		{
			time.Minute, map[string][]string{
				"sensors": {"1970", "late", "ahead", "good"}, "alerts": {"format 0", "no time"}, "delayed": nil,
			},
		},
		{
			6 * day, map[string][]string{
				"sensors": {"1970", "late", "ahead", "good"}, "alerts": {"format 0", "no time"}, "delayed": {"delayed"},
			},
		},
		{8 * day, map[string][]string{"sensors": nil, "alerts": nil, "delayed": {"delayed"}}},
	} {
		set(stage.since)
		for name, want := range stage.want {
			if got := kept(t, b, name, len(want)); !slices.Equal(got, want) {
				t.Errorf("%v later, topic %s holds %q, want %q", stage.since, name, got, want)
			}
		}
	}
}

// kept waits until the first queue of a topic has received had records, runs retention, and returns the remaining
// records.
func kept(t *testing.T, b *Broker, name string, had int) (values []string) {
	t.Helper()
	topic, ok := node{b}.Image().Topic(name)
	if !ok {
		t.Fatalf("there is no topic %s", name)
	}
	store, _ := node{b}.Store(topic.Queues[0].Shard)
	q := queue(topic, 0)
	if had > 0 {
		arrived, cancel := store.Arrivals(q, 0, rocketcore.ReadUncommitted)
		defer cancel()
		select {
		case <-arrived:
		case <-testContext(t).Done():
			t.Fatalf("topic %s gets no record", name)
		}
	}
	must.OK(t, store.Space().Retain(testContext(t)))
	bounds, err := store.Bounds(q)
	must.OK(t, err)
	for at := bounds.Start; at < bounds.End; {
		got, err := store.Read(context.Background(), q, at, rocketcore.ReadOptions{MaxBytes: 1 << 20, MinOne: true})
		must.OK(t, err)
		for i := range got.Batches {
			records, err := store.Decoder().Records(&got.Batches[i])
			must.OK(t, err)
			for _, r := range records {
				values = append(values, string(r.Value))
			}
		}
		at = got.Next
	}
	return values
}

// unpacked extracts an archived data directory into memory.
func unpacked(t *testing.T, archive string) vfs.FS {
	t.Helper()
	f, err := os.Open(archive)
	must.OK(t, err)
	defer func() { _ = f.Close() }()
	packed, err := gzip.NewReader(f)
	must.OK(t, err)
	fs, files := vfs.NewMemory(), tar.NewReader(packed)
	for {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return fs
		}
		must.OK(t, err)
		name := path.Join("data", h.Name)
		if h.Typeflag == tar.TypeDir {
			err = fs.MkdirAll(name)
		} else {
			err = write(fs, name, files)
		}
		must.OK(t, err)
	}
}

func write(fs vfs.FS, name string, from io.Reader) error {
	content, err := io.ReadAll(from)
	if err != nil {
		return err
	}
	f, err := fs.Create(name)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	return errors.Join(err, f.Sync(), f.Close())
}
