package rocketcore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/offline"
)

// traces builds a RocketMQ trace message: its keys are the IDs of hundreds of messages, followed by its own ID.
func traces(n int) message.Record {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprintf("7F0000010001%04d", i)
	}
	return message.Record{Key: []byte(strings.Join(ids, " ")), Value: []byte("traces"), Headers: []message.Header{
		{Key: message.PropertyUniqKey, Value: []byte("own")},
	}}
}

// TestLegacyKeyFiles opens a shard whose key index files have only the first 128 keys of a record. The files stay in
// use, are not treated as corrupt, and are complete after they are deleted and rebuilt.
func TestLegacyKeyFiles(t *testing.T) {
	fs := vfs.NewFault(1)
	s, q := openStore(t, testConfig(fs)), testQueue(1, 0)
	openQueues(t, s, q)
	finds := func(s *Store, want ...string) {
		t.Helper()
		for _, key := range []string{"7F00000100010000", "7F00000100010399", "own"} {
			found := mustFind(t, s, 1, key, key == "own", FindOptions{})
			if has := strings.Contains(fmt.Sprint(want), key); has != (len(found) == 1) {
				t.Errorf("%s: found %q, want it found: %v", key, values(found), has)
			}
		}
	}
	at := mustAppend(t, s, Append{Queue: q, Batch: batchWithKeys(message.CodecNone, traces(400))}).Position
	finds(s, "7F00000100010000", "7F00000100010399", "own")
	for range 60 {
		mustAppend(t,
			s, Append{Queue: q, Batch: batchWithKeys(message.CodecNone, keyed("", "", "", strings.Repeat("x", 5000)))})
	}
	s.settleKeys(t)
	finds(s, "7F00000100010000", "7F00000100010399", "own")

	g := s.Log().Segments()[0]
	old, err := index.OpenKeyFiles(index.Config{FS: fs, Dir: "shard/keys", UID: testUID, CacheBytes: 1 << 20, Files: 1},
		index.KeyReads{})
	if err != nil {
		t.Fatal(err)
	}
	table := old.NewTable(1 << 20)
	r, seed := traces(400), index.NewKeySeed(testUID, q.Topic)
	if err := batchWithKeys(message.CodecNone, r).EachKey(message.Limits{}, func(key []byte, nth int) {
		if nth < offline.OldRecordKeys {
			table.Add(index.KeyRow{Key: seed.Hash(key), At: uint64(at)})
		}
	}); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s)
	err = old.Write(index.Segment{Sequence: g.Sequence, First: uint64(g.First), Last: uint64(g.Last), Closed: true},
		table)
	old.Close()
	if err != nil {
		t.Fatal(err)
	}
	if r, err := offline.VerifyIndex(fs, "shard"); err != nil || len(r.Problems) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
	s = openStore(t, testConfig(fs))
	finds(s, "7F00000100010000")
	closeStore(t, s)

	names, err := fs.List("shard/keys")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if err := fs.Remove("shard/keys/" + name); err != nil {
			t.Fatal(err)
		}
	}
	finds(openStore(t, testConfig(fs)), "7F00000100010000", "7F00000100010399", "own")
}
