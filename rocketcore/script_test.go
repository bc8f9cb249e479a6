package rocketcore

import (
	"context"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

var update = flag.Bool("update", false, "update the expected output in testdata")

// TestScripts runs the scripts in testdata/apply against a state machine without raft. A step consists of input lines,
// "----", and the expected output up to an empty line. Each input line is one log entry, with commands separated by
// ";".
//
//	open 1/0 1/1                 topic/number
//	append 1/0 n=2 pid=7 epoch=0 seq=0 time=5 max=1000 logtime
//	trim 1/0 3 · delete 1/0 · commit group 1/0 5 rewind · forget group [1/0] · expire 500 · raw KIND VERSION HEX
//	coordinate TERM then any of  put:KEY:VALUE drop:KEY commit:GROUP:1/0:OFFSET:EXPIRES
//	                             forget:GROUP:1/0:TIME forget-all:GROUP
//
// Other lines are directives: "time MS" sets the log time, "roll" begins a segment, "checkpoint" publishes a
// checkpoint, "give up" abandons one, "restart" creates a new machine from the last checkpoint and the log, "lose"
// restarts without index files, "state" prints the queues, and "read 1/0 0" reads.
//
// The machine's hash after each entry, and its whole state after each restart, must equal those of a machine that never
// restarts.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/apply/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { runScript(t, file) })
	}
}

func runScript(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s := newScript(t)
	var out strings.Builder
	for step := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		input, want, found := strings.Cut(step+"\n", "----\n")
		if !found { // a comment
			out.WriteString(step + "\n\n")
			continue
		}
		var output strings.Builder
		for line := range strings.SplitSeq(strings.TrimSpace(input), "\n") {
			if !strings.HasPrefix(line, "#") {
				output.WriteString(s.line(line))
			}
		}
		if output.String() != want && !*update {
			t.Errorf("%s\nanswered\n%s\nwant\n%s", input, output.String(), want)
		}
		out.WriteString(input + "----\n" + output.String() + "\n")
	}
	if *update {
		if err := os.WriteFile(file, []byte(strings.TrimSuffix(out.String(), "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

type script struct {
	t          *testing.T
	log        *memLog
	fs         *vfs.Memory
	time       int64
	store      *Store
	shadow     *Store // never restarts
	checkpoint *memCheckpoint
}

func newScript(t *testing.T) *script {
	s := &script{t: t, log: newMemLog(), fs: vfs.NewMemory(), time: 1000, checkpoint: emptyCheckpoint()}
	s.store = machineStore(t, s.fs, s.log, s.checkpoint)
	s.shadow = machineStore(t, vfs.NewMemory(), s.log, emptyCheckpoint())
	for _, store := range []*Store{s.store, s.shadow} {
		if err := store.machine.reconcile(); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func (s *script) line(line string) string {
	words := strings.Fields(line)
	switch words[0] {
	case "time":
		s.time = s.number(words[1])
	case "roll":
		s.roll()
	case "checkpoint", "give":
		s.freeze(words[0] == "checkpoint")
	case "restart", "lose":
		s.restart(words[0] == "lose")
	case "state":
		return s.state()
	case "read":
		return s.read(s.queue(words[1]), s.number(words[2]))
	default:
		return s.entry(line)
	}
	return ""
}

func (s *script) entry(line string) string {
	var commands []raftlog.Command
	for part := range strings.SplitSeq(line, ";") {
		commands = append(commands, s.command(strings.Fields(part)))
	}
	e := s.log.add(s.time, commands...)
	results, shadow := s.store.apply(e), s.shadow.apply(e)
	var out strings.Builder
	for i := range results {
		if r := describe(results[i]); r != describe(shadow[i]) {
			s.t.Errorf("%q: %s, without restarts %s", line, r, describe(shadow[i]))
		}
		out.WriteString(describe(results[i]) + "\n")
	}
	if got, want := s.store.machine.Hash(), s.shadow.machine.Hash(); got != want {
		s.t.Errorf("%q: state hash %x, without restarts %x", line, got, want)
	}
	return out.String()
}

func describe(result any) string {
	switch r := result.(type) {
	case nil:
		return "ok"
	case error:
		return "error: " + r.Error()
	case *Appended:
		text := fmt.Sprintf("offset %d, position %s, time %d, start %d", r.BaseOffset, r.Position, r.Time,
			r.StartOffset)
		if r.Duplicate {
			text += ", duplicate"
		}
		return text
	case state.Trimmed:
		var parts []string
		for _, x := range r {
			part := fmt.Sprintf("start %d", x.Start)
			if x.Err != nil {
				part = describe(x.Err)
			}
			parts = append(parts, part)
		}
		return strings.Join(parts, ", ")
	}
	return fmt.Sprintf("%T", result)
}

func (s *script) command(w []string) raftlog.Command {
	switch w[0] {
	case "open":
		return state.Propose(&state.OpenQueues{Queues: s.queues(w[1:])})
	case "delete":
		return state.Propose(&state.DeleteQueues{Queues: s.queues(w[1:])})
	case "append":
		return s.append(w[1:])
	case "trim":
		q, to := s.queue(w[1]), message.Offset(s.number(w[2]))
		t := state.NewStart{Queue: q, Start: to}
		if v, err := s.store.machine.View(q); err == nil {
			t.Bytes, _ = s.store.reads.BytesBefore(context.Background(), &v, to)
		}
		return state.Propose(&state.Trim{Starts: []state.NewStart{t}})
	case "commit":
		commit := state.Commit{
			Group: w[1], Queue: s.queue(w[2]), Offset: message.Offset(s.number(w[3])), LeaderEpoch: -1,
			Rewind: strings.Join(w[4:], "") == "rewind",
		}
		return state.Propose(&state.CommitOffsets{Commits: []state.Commit{commit}})
	case "forget":
		return state.Propose(&state.DeleteOffsets{Group: w[1], All: len(w) == 2, Queues: s.queues(w[2:])})
	case "coordinate":
		return s.change(w[1:]).proposal()
	case "expire":
		return state.Propose(&state.ExpireProducers{Before: s.number(w[1])})
	case "raw":
		body, err := hex.DecodeString(strings.Join(w[3:], ""))
		if err != nil {
			s.t.Fatal(err)
		}
		c := raftlog.Command{Kind: uint8(s.number(w[1])), Version: uint8(s.number(w[2])), Body: body}
		if c.Kind == state.KindAppend {
			n := min(len(body), state.AppendHead)
			c.Head, c.Body = body[:n], body[n:]
		}
		return c
	}
	s.t.Fatalf("unknown script word %q", w[0])
	return raftlog.Command{}
}

func (s *script) change(w []string) *Change {
	c := NewChange(uint64(s.number(w[0])))
	for _, word := range w[1:] {
		a := strings.Split(word, ":")
		switch a[0] {
		case "put":
			c.Put(a[1], []byte(a[2]))
		case "drop":
			c.Delete(a[1])
		case "commit":
			c.Commit(a[1], CommittedOffset{
				Queue: s.queue(a[2]), Offset: message.Offset(s.number(a[3])), LeaderEpoch: -1, Expires: s.number(a[4]),
			})
		case "forget":
			c.Forget(a[1], s.queue(a[2]), s.number(a[3]))
		case "forget-all":
			c.ForgetAll(a[1])
		default:
			s.t.Fatalf("unknown script word %q", word)
		}
	}
	return c
}

func (s *script) append(w []string) raftlog.Command {
	args := map[string]int64{"n": 1, "pid": -1, "time": s.time}
	for _, word := range w[1:] {
		name, value, _ := strings.Cut(word, "=")
		args[name] = 1
		if value != "" {
			args[name] = s.number(value)
		}
	}
	var records []message.Record
	for i := range args["n"] {
		records = append(records, message.Record{Timestamp: args["time"] + i, Value: []byte("v")})
	}
	o := message.BuildOptions{}
	if args["pid"] >= 0 {
		o.Producer = &message.Producer{ID: args["pid"], Epoch: int16(args["epoch"]), Sequence: int32(args["seq"])}
	}
	return state.Propose(&state.Append{
		Queue: s.queue(w[0]), LogAppendTime: args["logtime"] == 1, Batch: message.Build(records, o),
	})
}

func (s *script) roll() {
	closed := s.log.infos[len(s.log.infos)-1]
	s.log.roll()
	closed.Closed = true
	for _, store := range []*Store{s.store, s.shadow} {
		store.machine.SegmentClosed(closed)
	}
	// Later steps expect the sidecar to exist.
	if err := s.store.machine.index.Settle(context.Background()); err != nil {
		s.t.Fatal(err)
	}
}

func (s *script) freeze(publish bool) {
	f := s.store.machine.Freeze()
	next, err := s.checkpoint.take(f, raftlog.Index(1+len(s.log.entries)))
	if err != nil {
		s.t.Fatal(err)
	}
	f.Release(publish)
	if publish {
		s.checkpoint = next
	}
}

func (s *script) restart(lose bool) {
	if err := s.store.machine.index.Close(); err != nil {
		s.t.Fatal(err)
	}
	if lose {
		if err := s.fs.RemoveAll("shard/index"); err != nil {
			s.t.Fatal(err)
		}
	}
	s.store = machineStore(s.t, s.fs, s.log, s.checkpoint)
	s.store.replay(s.t, s.log, s.checkpoint.index)
	if got, want := s.store.machine.dump(), s.shadow.machine.dump(); got != want {
		s.t.Errorf("restarted:\n%s\nwithout restarts:\n%s", got, want)
	}
}

func (s *script) state() string {
	var out strings.Builder
	for _, k := range s.store.Queues().List() {
		b, _ := s.store.Bounds(k)
		fmt.Fprintf(&out, "%d/%d: %d to %d, %d bytes, max time %d\n", k.Topic[0], k.Number, b.Start, b.End, b.Bytes,
			b.MaxTime)
	}
	for _, g := range s.store.Offsets().Groups() {
		for _, p := range s.store.Offsets().OfGroup(g) {
			fmt.Fprintf(&out, "%s %d/%d: %d at %d", g, p.Queue.Topic[0], p.Queue.Number, p.Offset, p.CommitTime)
			if p.Expires != 0 {
				fmt.Fprintf(&out, " expires %d", p.Expires)
			}
			out.WriteString("\n")
		}
	}
	_ = s.store.Records().Each("", func(key string, value []byte) error {
		fmt.Fprintf(&out, "%s = %s\n", key, value)
		return nil
	})
	return out.String()
}

func (s *script) read(q message.Queue, from int64) string {
	r, err := s.store.Read(context.Background(), q, message.Offset(from), ReadOptions{MaxBytes: 1 << 20})
	if err != nil {
		for _, known := range []error{ErrUnknownQueue, ErrOffsetOutOfRange} {
			if errors.Is(err, known) {
				err = known
			}
		}
		return "error: " + err.Error() + "\n"
	}
	var out strings.Builder
	for _, f := range r.Batches {
		fmt.Fprintf(&out, "%d+%d position %s time %d max %d\n", f.BaseOffset, f.Count, f.Position, f.Time,
			f.Batch.MaxTimestamp())
	}
	fmt.Fprintf(&out, "next %d\n", r.Next)
	return out.String()
}

func (s *script) number(w string) int64 {
	n, err := strconv.ParseInt(w, 10, 64)
	if err != nil {
		s.t.Fatal(err)
	}
	return n
}

func (s *script) queue(w string) message.Queue {
	topic, number, _ := strings.Cut(w, "/")
	return testQueue(byte(s.number(topic)), int32(s.number(number)))
}

func (s *script) queues(words []string) (out []message.Queue) {
	for _, w := range words {
		out = append(out, s.queue(w))
	}
	return out
}
