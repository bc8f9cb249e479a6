package rocketcore

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/offline"
)

// flat formats a description on one line.
func flat(d offline.Description) string {
	var b strings.Builder
	b.WriteString(d.Name)
	for _, f := range d.Fields {
		fmt.Fprintf(&b, " %s=%v", f.Name, f.Value)
	}
	for _, p := range d.Parts {
		b.WriteString(" {" + flat(p) + "}")
	}
	return b.String()
}

func TestDescribeCommands(t *testing.T) {
	q := testQueue(1, 3)
	batch := message.Build([]message.Record{{Timestamp: 7, Key: []byte("k"), Headers: []message.Header{{Key: "h"}}}},
		message.BuildOptions{})
	c := NewChange(3)
	c.Put("a", []byte("x"))
	c.Delete("b")
	c.Commit("g", CommittedOffset{Queue: q, Offset: 4, Expires: -1, Metadata: "m"})
	c.Forget("g", q, 9)
	c.ForgetAll("g")
	for _, c := range []struct {
		command raftlog.Command
		want    []string
	}{
		{state.Propose(&state.Append{
			Queue: q, Tag: 9, HasTag: true, Batch: batch,
			Attributes: message.EncodeAttributes([]message.Attributes{{Flag: 5}}),
		}),
			[]string{"append topic=AQAA", "queue=3", "tag-hash=9", "crc-ok=true {batch", "codec=none",
				`{record offset-delta=0 time=7 key="k" value=null {header name=h value=null}}`, "{facts flag=5"}},
		{
			state.Propose(&state.OpenQueues{Queues: []message.Queue{q}}),
			[]string{"open-queues {queue topic=AQAA", "queue=3}"},
		},
		{
			state.Propose(&state.Trim{Starts: []state.NewStart{{Queue: q, Start: 5, Bytes: 70}}}),
			[]string{"start=5 bytes-before=70"},
		},
		{state.Propose(&state.CommitOffsets{Commits: []state.Commit{{Group: "g", Queue: q, Offset: 4, Metadata: "m"}}}),
			[]string{"commit group=g", "offset=4", "rewind=false metadata=m"}},
		{
			state.Propose(&state.DeleteOffsets{Group: "g", Queues: []message.Queue{q}}),
			[]string{"delete-progress group=g all=false {queue"},
		},
		{state.Propose(&state.ExpireProducers{Before: 77}), []string{"expire-producers before=77"}},
		{c.proposal(),
			[]string{"coordinate term=3 {put name=a value=\"x\"} {delete name=b}", "{commit name=g topic=AQAA",
				"offset=4", "expires=-1 metadata=m}", "{forget name=g topic=AQAA", "time=9} {forget-all name=g}"}},
	} {
		kind := c.command.Kind
		d, err := offline.DescribeCommand(kind, 1, c.command.Head, c.command.Body, true)
		for _, want := range c.want {
			if err != nil || !strings.Contains(flat(d), want) {
				t.Errorf("kind %d: %s, %v; %q is missing", kind, flat(d), err, want)
			}
		}
		if _, err := offline.DescribeCommand(kind, 1, nil, []byte{1}, true); !errors.Is(err, ErrUndecodable) {
			t.Errorf("kind %d, garbage: %v", kind, err)
		}
		_, err = offline.DescribeCommand(kind, 9, c.command.Head, c.command.Body, true)
		if !errors.Is(err, ErrUndecodable) {
			t.Errorf("kind %d, version 9: %v", kind, err)
		}
	}
}

// stopped returns the file system of a closed store with several segments.
func stopped(t *testing.T) *vfs.Fault {
	t.Helper()
	fs := vfs.NewFault(1)
	s, q := filled(t, fs)
	ctx := testContext(t)
	for i := range 100 {
		o := message.BuildOptions{Producer: &message.Producer{ID: 5, Sequence: int32(i / 2)}} // each one twice
		batch := message.Build([]message.Record{{Value: make([]byte, 4000)}}, o)
		mustAppend(t, s, Append{Queue: q, Batch: batch, LogAppendTime: i%4 == 0})
	}
	if err := s.Offsets().Commit(ctx, "g", []CommittedOffset{{Queue: q, Offset: 3}}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.machine.index.Settle(ctx), s.Close()); err != nil {
		t.Fatal(err)
	}
	return fs
}

func TestVerifyIndex(t *testing.T) {
	fs := stopped(t)
	report, err := offline.VerifyIndex(fs, "shard")
	if err != nil || len(report.Problems) > 0 || report.Sidecars < 2 || report.Entries < 40 || report.Unindexed < 20 {
		t.Fatalf("%+v %v", report, err)
	}
	for at := range 40 {
		name := "shard/index/0000000000000001.sidecar"
		offset := int64(at) * 311
		if err := fs.FlipBit(name, offset, 2); err != nil {
			break // beyond the end
		}
		if r, err := offline.VerifyIndex(fs, "shard"); err != nil || len(r.Problems) == 0 {
			t.Errorf("byte %d flipped: %+v %v", offset, r, err)
		}
		if err := fs.FlipBit(name, offset, 2); err != nil {
			t.Fatal(err)
		}
	}
	if err := fs.Remove("shard/index/0000000000000001.sidecar"); err != nil {
		t.Fatal(err)
	}
	if r, err := offline.VerifyIndex(fs, "shard"); err != nil || len(r.Problems) > 0 || r.Missing != report.Missing+1 {
		t.Errorf("a sidecar removed: %+v %v", r, err)
	}
}

// A rebuilt sidecar omits deleted queues, which leaves a gap in their offsets. Verification must accept that gap.
func TestVerifyIndexAcceptsGapInDeletedQueue(t *testing.T) {
	fs := stopped(t)
	s := openStore(t, testConfig(fs))
	must.OK(t, s.Queues().Delete(t.Context(), []message.Queue{testQueue(1, 0)}))
	must.OK(t, errors.Join(s.log.Checkpoint(), s.Close()))
	must.OK(t, fs.Remove("shard/index/0000000000000002.sidecar"))
	s = openStore(t, testConfig(fs))
	must.OK(t, errors.Join(s.machine.index.Settle(t.Context()), s.Close()))

	r, err := offline.VerifyIndex(fs, "shard")
	if err != nil || len(r.Problems) > 0 || r.Sidecars < 3 || r.Missing > 1 {
		t.Errorf("VerifyIndex() = %+v, %v; want three sidecars and no problems", r, err)
	}
}

func TestInspectors(t *testing.T) {
	fs := stopped(t)
	lines := map[string]int{}
	if err := offline.InspectIndex(fs, "shard", func(d offline.Description) error {
		lines[strings.Fields(d.Name)[0]]++
		return nil
	}); err != nil || lines["sidecar"] < 2 || lines["run"] < 2 || lines["entry"] < 40 || lines["time"] < 1 ||
		lines["damage"] > 0 {
		t.Errorf("%v %v", lines, err)
	}
	clear(lines)
	_, err := logoffline.InspectCheckpoint(fs, "shard", func(key, value []byte) error {
		d, err := offline.DescribeRecord(key, value)
		lines[d.Name]++
		return err
	})
	for _, want := range []string{"meta", "queue", "producer", "refused", "index"} {
		if err != nil || lines[want] == 0 {
			t.Errorf("%v %v: no %s", lines, err, want)
		}
	}
	if _, err := offline.DescribeRecord([]byte("zzz"), nil); err == nil {
		t.Error("a record of no kind was explained")
	}
}

// TestVerifyKeys checks that key index files are compared with the log and that corruption is reported.
func TestVerifyKeys(t *testing.T) {
	fs := vfs.NewFault(1)
	s, q := openStore(t, testConfig(fs)), testQueue(1, 0)
	openQueues(t, s, q)
	for i := range 60 {
		mustAppend(t, s, Append{
			Queue: q, Batch: batchWithKeys(message.CodecNone,
				keyed(fmt.Sprint("k", i), "a b", "", strings.Repeat("x", 5000))),
		})
	}
	s.settleKeys(t)
	closeStore(t, s)
	r, err := offline.VerifyIndex(fs, "shard")
	if err != nil || len(r.Problems) > 0 || r.KeyFiles == 0 || r.Keys < 60 {
		t.Fatalf("%+v, %v", r, err)
	}
	keys := 0
	err = offline.InspectIndex(fs, "shard", func(d offline.Description) error {
		if d.Name == "key" {
			keys++
		}
		return nil
	})
	if err != nil || keys != r.Keys {
		t.Errorf("%d keys are shown, there are %d, %v", keys, r.Keys, err)
	}
	const name = "shard/keys/0000000000000001.keys"
	for at := int64(0); fs.FlipBit(name, at, 1) == nil; at += 997 {
		if r, err := offline.VerifyIndex(fs, "shard"); err != nil || len(r.Problems) != 1 {
			t.Errorf("byte %d flipped: %+v, %v", at, r, err)
		}
		if err := fs.FlipBit(name, at, 1); err != nil {
			t.Fatal(err)
		}
	}
}
