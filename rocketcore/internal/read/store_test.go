package read_test

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/message"
)

func openStore(t *testing.T, change func(*rocketcore.Config)) *rocketcore.Store {
	t.Helper()
	cfg := rocketcore.Config{
		FS: vfs.NewMemory(), Dir: "shard", UID: raftlog.UID{1}, Replica: 1, Bootstrap: []raftlog.ReplicaID{1},
		Options: rocketcore.Options{
			Log:               raftlog.Options{SegmentBytes: 128 << 10, CommandBytes: 32 << 10, BundleBytes: 8 << 10},
			RetentionInterval: -1,
		},
	}
	change(&cfg)
	s, err := rocketcore.Open(cfg)
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, s.Close()) })
	return s
}

func appendRecords(
	t *testing.T, s *rocketcore.Store, q message.Queue, records ...message.Record,
) rocketcore.Appended {
	t.Helper()
	at, err := s.Append(rocketcore.Append{Queue: q, Batch: message.Build(records, message.BuildOptions{})}).
		Wait(t.Context())
	must.OK(t, err)
	return at
}

// filled returns a queue with ten batches of two records, the first of which has the value "v0" to "v9".
func filled(t *testing.T) (*rocketcore.Store, message.Queue) {
	s := openStore(t, func(*rocketcore.Config) {})
	q := message.Queue{Topic: message.TopicID{1}}
	must.OK(t, s.Queues().Open(t.Context(), []message.Queue{q}))
	for i := range 10 {
		appendRecords(t, s, q, message.Record{Value: fmt.Append(nil, "v", i)}, message.Record{Value: make([]byte, 200)})
	}
	return s, q
}

func TestRecordsAreCached(t *testing.T) {
	s, q := filled(t)
	r, err := s.Read(t.Context(), q, 0, read.Options{MaxBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	f := &r.Batches[3]
	one, err := s.Decoder().Records(f)
	if err != nil {
		t.Fatal(err)
	}
	clear(f.Batch) // the cache must not share the caller's copy
	two, err := s.Decoder().Records(f)
	if err != nil || &one[0] != &two[0] || string(two[0].Value) != "v3" {
		t.Errorf("%q, %v", two[0].Value, err)
	}
}

// A read with Records that resumes inside a cached batch gets the batch without its bytes, and sees the same records as
// other readers.
func TestReadOfRecordsInMemory(t *testing.T) {
	s, q := filled(t)
	fetch := func(records bool) []read.Found {
		t.Helper()
		r, err := s.Read(t.Context(), q, 7, read.Options{MaxBytes: 1 << 20, Records: records})
		if err != nil {
			t.Fatal(err)
		}
		return r.Batches
	}
	first := fetch(true)
	want, err := s.Decoder().Records(&first[0])
	if err != nil {
		t.Fatal(err)
	}
	for i, f := range fetch(true) {
		if inMemory := len(f.Batch) == 0; inMemory != (i == 0) {
			t.Errorf("batch %d comes without its bytes: %t", i, inMemory)
		}
		if got, err := s.Decoder().Records(&f); err != nil || i == 0 && &got[0] != &want[0] ||
			string(got[0].Value) != fmt.Sprint("v", i+3) {
			t.Errorf("batch %d: %q, %v", i, got[0].Value, err)
		}
		if f, plain := read.WithoutContent(f), read.WithoutContent(first[i]); !reflect.DeepEqual(f, plain) {
			t.Errorf("batch %d is %+v, it was %+v", i, f, plain)
		}
	}
	if whole := fetch(false); len(whole[0].Batch) == 0 {
		t.Error("a reader of batches got one without its bytes")
	}
}
