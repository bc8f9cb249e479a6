package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// storedTopic is a topic with one partition, whose records are in the same kind of file on every node.
type storedTopic struct {
	t     *testing.T
	nodes []*Broker
	topic *image.Topic
	dir   string // directory of the files, within a generation
}

const storedRecords = 8

// storedValue is too large for the read-ahead caches, which would hide the corruption.
func storedValue(i int) []byte {
	return fmt.Appendf(nil, "record-%03d|%s", i, strings.Repeat("x", 70<<10))
}

// newStoredTopic writes the records and moves them to dir: "log", "merged" or "files".
func newStoredTopic(t *testing.T, nodes []*Broker, dir string) *storedTopic {
	s := &storedTopic{t: t, nodes: nodes, dir: dir}
	create := func(name, broker string, configs ...controller.Config) *image.Topic {
		b := nodes[0]
		topic, err := controller.EnsureTopic(testContext(t), node{b},
			controller.NewTopic{Name: name, Queues: 1, Replicas: -1, ID: b.meta.NewID(), Broker: broker,
				Configs: configs}, image.ByRocketMQ)
		must.OK(t, err)
		return topic
	}
	if dir == "files" {
		s.topic = create("kept", "", controller.Config{Name: "cleanup.policy", Value: new("compact")},
			controller.Config{Name: "segment.ms", Value: new("1")},
			controller.Config{Name: "min.cleanable.dirty.ratio", Value: new("0")})
	} else {
		s.topic = create("kept", "")
	}
	shard, _ := nodes[0].meta.Image().Shard(s.shard())
	filler := create("filler", shard.Name)
	write := func(value []byte) {
		batch := message.Build([]message.Record{{Key: value[:10], Value: value, Timestamp: time.Now().UnixMilli()}},
			message.BuildOptions{})
		s.onLeader("append", func(store *rocketcore.Store) error {
			_, err := store.Append(rocketcore.Append{Queue: queue(s.topic, 0), Batch: batch}).Wait(testContext(t))
			return err
		})
	}
	for i := range storedRecords {
		write(storedValue(i))
	}
	const fillers = 12
	for range fillers {
		putBytes(t, nodes, filler, 0, 300<<10)
	}
	if dir == "log" {
		return s
	}
	if dir == "merged" {
		s.onLeader("trim", func(store *rocketcore.Store) error {
			_, err := store.Queues().Trim(testContext(t), queue(filler, 0), fillers)
			return err
		})
	}
	for _, b := range nodes {
		await(t, "the records move to "+dir, func() bool {
			// the newest batch is not compacted, and packing needs two newer checkpoints
			write([]byte("a later record"))
			store, _ := b.shards.Store(s.shard())
			must.OK(t,
				errors.Join(store.Log().Checkpoint(), store.Compactor().Compact(testContext(t)),
					store.Space().Retain(testContext(t))))
			file, _ := s.find(b, storedRecords-1)
			return file != "" && (dir == "files" || store.Log().Segments()[0].Packed)
		})
	}
	return s
}

func (s *storedTopic) shard() image.ShardID { return s.topic.Queues[0].Shard }

// onLeader retries until do succeeds on the leader, as a client does, and returns that node.
func (s *storedTopic) onLeader(description string, do func(*rocketcore.Store) error) (leader *Broker) {
	s.t.Helper()
	await(s.t, description, func() bool {
		return slices.ContainsFunc(s.nodes, func(b *Broker) bool {
			store, open := b.shards.Store(s.shard())
			leader = b
			return open && store.Log().Serving() && do(store) == nil
		})
	})
	return leader
}

// find returns the position of a record's value on a node.
func (s *storedTopic) find(b *Broker, record int) (file string, off int64) {
	id, err := raftlog.ReadIdentity(b.opts.FS, b.shards.Dir(s.shard()))
	must.OK(s.t, err)
	dir := path.Join(b.shards.Dir(s.shard()), fmt.Sprint(id.Generation), s.dir)
	names, _ := b.opts.FS.List(dir) // it may not exist yet
	for _, name := range names {
		content, _ := vfs.ReadFile(b.opts.FS, path.Join(dir, name), 8<<20) // it may be gone
		if at := bytes.Index(content, storedValue(record)); at >= 0 && path.Ext(name) != ".tmp" {
			return path.Join(dir, name), int64(at)
		}
	}
	return "", 0
}

func (s *storedTopic) corrupt(b *Broker, record int) (file string) {
	file, off := s.find(b, record)
	overwrite(s.t, b.opts.FS, file, off+20)
	return file
}

// overwrite inverts a byte.
func overwrite(t *testing.T, fs vfs.FS, file string, off int64) {
	t.Helper()
	f, err := fs.OpenReadWrite(file)
	must.OK(t, err)
	b := make([]byte, 1)
	_, readErr := f.ReadAt(b, off)
	_, err = f.WriteAt([]byte{^b[0]}, off)
	must.OK(t, errors.Join(readErr, err, f.Close()))
}

// read reads all records from an offset, and fails the test if one is wrong.
func (s *storedTopic) read(store *rocketcore.Store, from message.Offset) error {
	for at := from; at < storedRecords; {
		got, err := store.Read(context.Background(), queue(s.topic, 0), at,
			rocketcore.ReadOptions{MaxBytes: 1 << 20, MinOne: true})
		if err != nil {
			return err
		}
		for _, batch := range got.Batches[:min(len(got.Batches), int(storedRecords-at))] {
			if batch.BaseOffset != at || !bytes.Contains(batch.Batch, storedValue(int(at))) {
				s.t.Fatalf("offset %d: got the batch at %d: %.100q", at, batch.BaseOffset, batch.Batch)
			}
			at++
		}
	}
	return nil
}

func (s *storedTopic) awaitRepaired(b *Broker) {
	s.t.Helper()
	await(s.t, fmt.Sprintf("node %d is repaired", b.id()), func() bool {
		store, open := b.shards.Store(s.shard())
		return open && s.read(store, 0) == nil && metric(b, "duolog_corrupt_files") == "0"
	})
}

func smallSegments(all []config.Options) (logs []*logtext.Text) {
	for i := range all {
		all[i].Storage.Cleaner.Backoff = time.Hour // keep compaction from rewriting the test's files
		logs = append(logs, new(logtext.Text))
		all[i].Storage.SegmentBytes, all[i].Logger = 1<<20, slog.New(slog.NewTextHandler(logs[i], nil))
	}
	return logs
}

// The leader and a follower are corrupt at different positions. Only reads detect the corruption.
func TestCorruptReplicasAreRepaired(t *testing.T) {
	for _, dir := range []string{"log", "merged", "files"} {
		t.Run(dir, func(t *testing.T) {
			t.Parallel()
			options := threeNodes(t)
			logs := smallSegments(options)
			for i := range options {
				options[i].Storage.Scrub.Disabled = true
			}
			s := newStoredTopic(t, openTogether(t, options), dir)
			leader := s.onLeader("find the leader", func(*rocketcore.Store) error { return nil })
			follower := s.nodes[int(leader.id())%3]
			files := map[*Broker]string{leader: s.corrupt(leader, 3), follower: s.corrupt(follower, 6)}

			s.onLeader("read all records", func(store *rocketcore.Store) error { return s.read(store, 0) })
			for b, file := range files {
				s.awaitRepaired(b)
				if got := metric(b, "duolog_corruptions_repaired_total"); got != "1" {
					t.Errorf("node %d has repaired %s files, want 1", b.id(), got)
				}
				if !slices.ContainsFunc(strings.Split(logs[b.id()-1].String(), "\n"), func(line string) bool {
					return strings.Contains(line, "corrupt file detected") && strings.Contains(line, file) &&
						strings.Contains(line, "at byte ")
				}) {
					t.Errorf("node %d has not logged file and position:\n%s", b.id(), logs[b.id()-1])
				}
			}
		})
	}
}

// A corrupt preferred leader does not regain leadership until it is repaired.
func TestCorruptReplicaRejectsLeadership(t *testing.T) {
	options := threeNodes(t)
	smallSegments(options)
	options[0].Storage.Scrub.InjectedNoRepair = true
	s := newStoredTopic(t, openTogether(t, options), "log")
	s.corrupt(s.nodes[0], 3)
	store, _ := s.nodes[0].shards.Store(s.shard())
	await(t, "the corruption is recorded", func() bool { return s.read(store, 0) != nil && store.Log().Corrupt() })
	for id, other := range s.nodes[0].shards.Stores() {
		await(t, fmt.Sprintf("node 1 accepts shard %d only if it is sound", id), func() bool {
			uid := other.Log().UID()
			report, err := s.nodes[1].fitness.ReportOf(testContext(t), 1, uid)
			_, legacy := s.nodes[1].peers.Mesh().Call(testContext(t), 1, peers.ServiceDiskSpace, false, uid[:])
			sound := other != store
			return err == nil && (report.Declines == "") == sound && (legacy == nil) == sound
		})
	}
	if s.nodes[0].peers.CheckReplica(nil) == nil {
		t.Error("a leader of an earlier release would hand the shard back")
	}
}

// TestStartRepairsCorruptLogs: two nodes have a corrupt shard and a corrupt metadata log, so neither has a majority.
func TestStartRepairsCorruptLogs(t *testing.T) {
	options := threeNodes(t)
	smallSegments(options)
	s := newStoredTopic(t, openTogether(t, options), "log")
	for _, b := range s.nodes {
		s.awaitRepaired(b)
	}
	for i, b := range s.nodes {
		must.OK(t, b.Close())
		if i < 2 {
			s.corrupt(b, i)
			names, err := b.opts.FS.List("data/metadata/1/log")
			must.OK(t, err)
			first := names[slices.IndexFunc(names, func(name string) bool { return path.Ext(name) == ".log" })]
			overwrite(t, b.opts.FS, "data/metadata/1/log/"+first, 40)
		}
	}
	s.nodes = openTogether(t, options)
	for _, b := range s.nodes {
		s.awaitRepaired(b)
	}
}

// The scrubber is enabled at runtime and finds corruption in files that no client reads.
func TestScrubberRepairsUnreadFiles(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Storage.SegmentBytes, o.Storage.Scrub.Disabled = 1<<20, true
	b := open(t, o)
	s := newStoredTopic(t, []*Broker{b}, "log")
	ensure(t, b, "other", 1)
	must.OK(t, b.meta.Checkpoint())
	original := map[string][]byte{}
	for _, dir := range []string{b.shards.Dir(s.shard()) + "/index", b.shards.Dir(s.shard()) + "/keys",
		"data/metadata/1/ckpt"} {
		await(t, dir+" has a file", func() bool {
			names, _ := o.FS.List(dir) // it may not exist yet
			i := slices.IndexFunc(names, func(name string) bool { return name != "log" && path.Ext(name) != ".tmp" })
			if i >= 0 {
				file := path.Join(dir, names[i])
				overwrite(t, o.FS, file, 20)
				original[file], _ = vfs.ReadFile(o.FS, file, 1<<20)
			}
			return i >= 0
		})
	}
	operate(t, b).
		must([]string{"log.scrub.enable=true", "log.scrub.interval.ms=100", "log.scrub.bytes.per.second=1000000000"})
	for file, corrupt := range original {
		await(t, file+" is replaced", func() bool {
			now, _ := vfs.ReadFile(o.FS, file, 1<<20) // a checkpoint is removed
			return !bytes.Equal(now, corrupt)
		})
	}
	await(t, "a pass is counted", func() bool { return metric(b, "duolog_scrub_passes_total") != "0" })
	must.OK(t, b.Close())
	s.nodes[0] = open(t, o)
	if _, ok := s.nodes[0].meta.Image().Topic("other"); !ok {
		t.Error("the rewritten metadata checkpoint lacks a topic")
	}
	s.awaitRepaired(s.nodes[0])
}

// Intact data is still served, and errors name the file, the position and the repair command.
func TestSingleNodeReportsCorruption(t *testing.T) {
	for _, dir := range []string{"log", "merged", "files"} {
		t.Run(dir, func(t *testing.T) {
			options := []config.Options{testOptions(vfs.NewMemory())}
			log := smallSegments(options)[0]
			b := open(t, options[0])
			s := newStoredTopic(t, []*Broker{b}, dir)
			file := s.corrupt(b, 0)
			store, _ := b.shards.Store(s.shard())
			err := s.read(store, 0)
			await(t, "the corruption is logged", func() bool {
				return strings.Contains(log.String(), "corrupt file detected")
			})
			if err == nil || !strings.Contains(err.Error(), " is corrupt: ") {
				t.Fatalf("the read returns %v", err)
			}
			for _, want := range []string{file, "at byte ", "duolog log repair --data-dir data"} {
				if !errors.Is(err, rocketcore.ErrCorrupt) || !strings.Contains(err.Error(), want) {
					t.Errorf("the read fails with %v, want ErrCorrupt and %q", err, want)
				}
				if !strings.Contains(log.String(), want) {
					t.Errorf("the log lacks %q:\n%s", want, log)
				}
			}
			if rows := strings.Join(rowsOf(b, "duolog_corrupt_file_info"), ""); !strings.Contains(rows,
				path.Base(file)) {
				t.Errorf("the metrics do not name the file: %s", rows)
			}
			must.OK(t, s.read(store, 1))
			must.OK(t, put(t, b, ensure(t, b, "other", 1), 0))
		})
	}
}
