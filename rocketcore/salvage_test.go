package rocketcore

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/offline"
)

var (
	salvageSeeds = flag.Int("salvage.seeds", 15, "number of corrupted locations for each kind of file")

	salvageQueues  = []message.Queue{testQueue(1, 0), testQueue(1, 1), testQueue(2, 0), testQueue(3, 0)}
	compactedQueue = salvageQueues[3]
)

func salvageConfig(fs vfs.FS, merge bool) Config {
	cfg := testConfig(fs)
	cfg.Options.Log.SegmentBytes, cfg.MergePacks = 64<<10, func() bool { return merge }
	cfg.Retention = func(q message.Queue) RetentionPolicy {
		if q == compactedQueue {
			return *compacting()
		}
		return RetentionPolicy{}
	}
	return cfg
}

// files maps the names of all files below a directory to their contents.
type files map[string][]byte

func readFiles(t *testing.T, fs vfs.FS, dir string) files {
	t.Helper()
	all := files{}
	names, err := fs.List(dir)
	if err != nil {
		data, err := vfs.ReadFile(fs, dir, math.MaxInt32)
		must.OK(t, err)
		return files{dir: data}
	}
	for _, name := range names {
		maps.Copy(all, readFiles(t, fs, path.Join(dir, name)))
	}
	return all
}

func (all files) writeTo(t *testing.T, fs vfs.FS) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		must.OK(t, fs.MkdirAll(path.Dir(name)))
		must.OK(t, vfs.WriteFile(fs, name, all[name]))
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			must.OK(t, fs.SyncDir(path.Dir(dir)))
		}
	}
}

func (all files) matching(pattern string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if ok, _ := path.Match(pattern, name); ok {
			names = append(names, name)
		}
	}
	return names
}

// with returns the files with one of them changed.
func (all files) with(name string, change func([]byte)) files {
	changed := maps.Clone(all)
	changed[name] = bytes.Clone(all[name])
	change(changed[name])
	return changed
}

// salvageShard is a stopped shard with every kind of file and of batch.
type salvageShard struct {
	files
	crashed files // the files before the clean stop
	merge   bool
	records map[message.Queue][]string
}

// writeMixed stores entries with batches of several queues, a duplicate, delayed batches and transactions.
func writeMixed(t *testing.T, s *Store, rounds int, serial *int) {
	t.Helper()
	ctx := testContext(t)
	value := func() string {
		*serial++
		return fmt.Sprintf("value-%05d-%s", *serial, strings.Repeat("x", *serial*37%300))
	}
	for range rounds {
		var waits []func() error
		for i := range 8 {
			a := Append{Queue: salvageQueues[i%3], Batch: batchOf(1000, value(), value())}
			if i%4 == 3 {
				a = Append{Queue: compactedQueue, Batch: versions(1000, fmt.Sprintf("k%d=%s", *serial, value()))}
			}
			pending := s.Append(a)
			waits = append(waits, func() error { _, err := pending.Wait(ctx); return err })
		}
		for _, wait := range waits {
			must.OK(t, wait())
		}
		delayed(t, s, salvageQueues[1], time.Second, value())
		producer := int64(*serial)
		batch := transactional(producer, 0, 0, value())
		for _, q := range []message.Queue{salvageQueues[0], salvageQueues[2], salvageQueues[2]} {
			_, err := appendVerified(t, s, q, batch)
			must.OK(t, err)
		}
		end := TransactionEnd{ProducerID: producer, Commit: producer%2 == 0}
		_, err := s.Transactions().End(ctx, end,
			[]message.Queue{salvageQueues[0], testQueue(9, 0), salvageQueues[1], salvageQueues[2]})
		must.OK(t, err)
		half, err := s.HalfMessages().Prepare(Preparation{Append: Append{Queue: salvageQueues[2],
			Batch: batchOf(1000, value())},
			Group: "g"}).Wait(ctx)
		must.OK(t, err)
		must.OK(t, s.HalfMessages().Decide(ctx, half.Position, OutcomeCommit, message.Queue{}))
		<-time.After(600 * time.Millisecond) // virtual time: all callers run in a bubble
	}
	<-time.After(2 * time.Second) // virtual time: all callers run in a bubble
}

func newSalvageShard(t *testing.T, merge bool) *salvageShard {
	t.Helper()
	fs, serial := vfs.NewMemory(), 0
	s := openStore(t, salvageConfig(fs, merge))
	openQueues(t, s, salvageQueues...)
	writeMixed(t, s, 25, &serial)
	must.OK(t, s.Compactor().Compact(t.Context()))
	if s.packAll(t) == 0 {
		t.Fatal("no segment was packed")
	}
	writeMixed(t, s, 15, &serial)
	must.OK(t, s.machine.index.Settle(t.Context()))
	must.OK(t, s.Log().Checkpoint())
	for i := range 3 {
		batch := message.Build([]message.Record{{Value: fmt.Appendf(nil, "recent-%d", i)}},
			message.BuildOptions{Producer: &message.Producer{ID: 1 << 20, Sequence: int32(i)}})
		mustAppend(t, s, Append{Queue: salvageQueues[0], Batch: batch})
	}
	synctest.Wait()
	shard := &salvageShard{merge: merge, records: readQueues(t, s), crashed: readFiles(t, fs, "shard")}
	must.OK(t, s.Log().CheckpointForSalvage())
	closeStore(t, s)
	shard.files = readFiles(t, fs, "shard")
	return shard
}

// readQueues returns the committed records of all queues as "offset=value".
func readQueues(t *testing.T, s *Store) map[message.Queue][]string {
	t.Helper()
	all := map[message.Queue][]string{}
	for _, q := range salvageQueues {
		all[q] = readVersions(t, s, q, 0, ReadOptions{MaxBytes: 2 << 10, MinOne: true, Isolation: ReadMessages})
	}
	return all
}

func runSalvage(fs vfs.FS) (offline.SalvageReport, int, error) {
	staged := vfs.NewStaged(fs, fs, "staging")
	report, err := offline.Salvage(staged, "shard", logoffline.SalvageOptions{})
	if err != nil {
		return report, 0, err
	}
	return report, len(staged.Changes()), staged.Commit()
}

// open opens a repaired shard, which must have exactly the records that are not reported as lost.
func (shard *salvageShard) open(t *testing.T, fs vfs.FS, lost []offline.Loss, when string) *Store {
	t.Helper()
	s := openStore(t, salvageConfig(fs, shard.merge))
	shard.compare(t, s, lost, when)
	return s
}

func (shard *salvageShard) compare(t *testing.T, s *Store, lost []offline.Loss, when string) {
	t.Helper()
	for q, got := range readQueues(t, s) {
		want := slices.DeleteFunc(slices.Clone(shard.records[q]), func(record string) bool {
			number, _, _ := strings.Cut(record, ":")
			offset, _ := strconv.Atoi(number)
			return slices.ContainsFunc(lost, func(l offline.Loss) bool {
				return l.Queue == q && int(l.From) <= offset && (offset < int(l.To) || l.Truncated)
			})
		})
		if !slices.Equal(got, want) {
			t.Fatalf("%s: queue %s has %d records, want %d of %d; lost: %+v", when, q, len(got), len(want),
				len(shard.records[q]), lost)
		}
	}
}

// check verifies a repaired shard and exercises every reader of its log.
func (shard *salvageShard) check(t *testing.T, fs vfs.FS, lost []offline.Loss) {
	t.Helper()
	if _, changes, err := runSalvage(fs); changes > 0 || err != nil {
		t.Fatalf("a second repair makes %d changes: %v", changes, err)
	}
	indexes, err := offline.VerifyIndex(fs, "shard")
	must.OK(t, errors.Join(append(indexes.Problems, err)...))
	closeStore(t, shard.open(t, fs, lost, "after the repair"))

	must.OK(t, errors.Join(fs.RemoveAll("shard/index"), fs.RemoveAll("shard/keys")))
	s := shard.open(t, fs, lost, "with a rebuilt index")
	must.OK(t, s.Compactor().Compact(t.Context()))
	s.packAll(t)
	shard.compare(t, s, lost, "after compaction and packing")
	must.OK(t, checkCopy(t, s, nil))
	verifyFiles(t, s)
}

// checkCopy copies a shard as a backup does, applies damage to the copy, and verifies it.
func checkCopy(t *testing.T, s *Store, damage func(files) files) error {
	t.Helper()
	c, err := s.Log().Copy(t.Context())
	must.OK(t, err)
	defer s.Log().ReleaseCopy(c.ID)
	all, fs := files{}, vfs.NewMemory()
	for _, f := range c.Files {
		data := f.Text
		if data == nil {
			data = make([]byte, f.Bytes)
			_, err := s.Log().ReadCopy(c.ID, f.Name, 0, data)
			must.OK(t, err)
		}
		all["shard/"+f.Name] = data
	}
	if damage != nil {
		all = damage(all)
	}
	all.writeTo(t, fs)
	checker, err := logoffline.NewCopyChecker(fs, "shard", c)
	must.OK(t, err)
	checker.MachineFile = offline.VerifyCompactedFile
	for _, f := range c.Files {
		if err := checker.File(f.Name); err != nil {
			return err
		}
	}
	return checker.Finish()
}

// usedBytes is the length of a file without the zeros at its end.
func usedBytes(data []byte) int { return len(bytes.TrimRight(data, "\x00")) }

func TestCopyCheckerFindsCorruption(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for pattern, merge := range map[string]bool{
			"log/*": true, "packs/*": false, "merged/*": true, "files/*": true, "ckpt/*.run": true, "ckpt/*.ckpt": true,
		} {
			fs := vfs.NewMemory()
			newSalvageShard(t, merge).writeTo(t, fs)
			s := openStore(t, salvageConfig(fs, merge))
			for _, part := range []float64{0, 0.5, 1} {
				var name string
				err := checkCopy(t, s, func(all files) files {
					name = all.matching("shard/1/" + pattern)[0]
					return all.with(name, func(b []byte) { b[int(part*float64(usedBytes(b)-1))] ^= 4 })
				})
				if err == nil || !strings.Contains(err.Error(), path.Base(name)) {
					t.Errorf("%s at %v: %v", name, part, err)
				}
			}
			closeStore(t, s)
		}
	})
}

func TestSalvageSeededCorruption(t *testing.T) {
	for pattern, merge := range map[string]bool{
		"1/log/*.log": true, "1/packs/*": false, "1/merged/*": true, "1/files/*": true, "1/log/*.tab": true,
		"index/*.sidecar": true, "keys/*": true,
	} {
		t.Run(pattern, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				shard := newSalvageShard(t, merge)
				names, seeds := shard.matching("shard/"+pattern), *salvageSeeds
				if !strings.HasPrefix(pattern, "1/") || strings.HasSuffix(pattern, ".tab") {
					seeds = 2
				}
				for seed := range uint64(seeds) {
					shard.damageAndSalvage(t, names, seed)
				}
			})
		})
	}
}

// damageAndSalvage changes one byte, 20 bytes or a block of 4 KiB, at the beginning, the end or anywhere in a file.
func (shard *salvageShard) damageAndSalvage(t *testing.T, names []string, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	name := names[rng.IntN(len(names))]
	used := usedBytes(shard.files[name])
	at := []int{rng.IntN(min(used, 160)), min(4096+rng.IntN(200), used-1), used - 1 - rng.IntN(min(used, 300)),
		rng.IntN(used), rng.IntN(used)}[seed%5]
	length := []int{1, 20, 4096}[seed%3]
	fs := vfs.NewMemory()
	shard.with(name, func(b []byte) {
		if length == 4096 {
			at &^= 4095
			clear(b[at:min(at+length, len(b))])
			return
		}
		for i := at; i < min(at+length, len(b)); i++ {
			b[i] ^= byte(1 + rng.IntN(255))
		}
	}).writeTo(t, fs)
	defer func() {
		if t.Failed() {
			t.Logf("seed %d: %d bytes at %d of %d in %s", seed, length, at, used, name)
		}
	}()
	report, _, err := runSalvage(fs)
	must.OK(t, err)
	records := int64(0)
	for _, l := range report.Lost {
		if !l.Compacted {
			records += l.Records
		}
	}
	if most := map[int]int64{1: 2, 20: 4, 4096: 40}[length]; records > most {
		t.Errorf("%d records are lost, want at most %d: %+v", records, most, report.Lost)
	}
	shard.check(t, fs, report.Lost)
}

// find returns the file that contains a text, and the text's offset.
func (all files) find(t *testing.T, text string) (string, int) {
	t.Helper()
	for _, name := range all.matching("shard/1/log/*.log") {
		if at := bytes.Index(all[name], []byte(text)); at >= 0 {
			return name, at
		}
	}
	t.Fatalf("no segment has %q", text)
	return "", 0
}

func TestSalvageAfterCheckpoint(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		shard := newSalvageShard(t, true)
		name, at := shard.crashed.find(t, "recent-1")
		for description, c := range map[string]struct {
			damage func([]byte)
			lost   int
			err    string
		}{
			"record":       {damage: func(b []byte) { b[at]++; b[at+1]++ }, lost: 1},
			"sequence":     {damage: func(b []byte) { b[at-12]++ }},
			"frame header": {damage: func(b []byte) { b[at-6-61-36-16-20]++ }},
			"producer":     {damage: func(b []byte) { b[at-12]++; b[at-13]++ }, err: "would be rejected"},
			"structure":    {damage: func(b []byte) { clear(b[at-110 : at]) }, err: "newer than the checkpoint"},
		} {
			fs := vfs.NewMemory()
			shard.crashed.with(name, c.damage).writeTo(t, fs)
			report, changes, err := runSalvage(fs)
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) {
					t.Errorf("%s: %v, want %q", description, err, c.err)
				}
				continue
			}
			if err != nil || changes == 0 || len(report.Lost) != c.lost {
				t.Fatalf("%s: %d changes, lost %+v, %v", description, changes, report.Lost, err)
			}
			shard.check(t, fs, report.Lost)
		}
	})
}

// A killed node may have several segments after its checkpoint. The closed ones have sidecars.
func TestSalvageWithoutCheckpoint(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		cfg := salvageConfig(fs, true)
		cfg.Options.Log.CheckpointBytes = 1 << 30
		s := openStore(t, cfg)
		openQueues(t, s, salvageQueues...)
		for i := range 480 {
			batch := message.Build([]message.Record{{Value: fmt.Appendf(nil, "%0300d", i)}},
				message.BuildOptions{Producer: &message.Producer{ID: 1, Sequence: int32(i / 2)}})
			mustAppend(t, s, Append{Queue: salvageQueues[i%2], Batch: batch})
		}
		must.OK(t, s.machine.index.Settle(t.Context()))
		shard := &salvageShard{records: readQueues(t, s), merge: true}
		closeStore(t, s)
		all := readFiles(t, fs, "shard")
		segments := all.matching("shard/1/log/*.log")
		zeroBlock := func(b []byte) { clear(b[8192:12288]) }

		fs = vfs.NewMemory()
		all.with(segments[0], zeroBlock).writeTo(t, fs)
		report, _, err := runSalvage(fs)
		must.OK(t, err)
		shard.check(t, fs, report.Lost)

		for _, segment := range []string{segments[len(segments)-1], segments[1]} {
			fs = vfs.NewMemory()
			all.with(segment, zeroBlock).writeTo(t, fs)
			must.OK(t, fs.Remove("shard/index/0000000000000002.sidecar"))
			if _, _, err := runSalvage(fs); !errors.Is(err, logoffline.ErrUnknownEffect) {
				t.Fatalf("%s without an index: %v", segment, err)
			}
			staged := vfs.NewStaged(fs, fs, "staging")
			report, err = offline.Salvage(staged, "shard", logoffline.SalvageOptions{Truncate: true})
			must.OK(t, errors.Join(err, staged.Commit()))
			shard.check(t, fs, report.Lost)
		}
	})
}

func TestSalvageWithoutIndex(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		shard, fs := newSalvageShard(t, true), vfs.NewMemory()
		name := shard.matching("shard/1/log/*.log")[0]
		shard.with(name, func(b []byte) { copy(b[bytes.Index(b, []byte("value-")):], "??") }).writeTo(t, fs)
		must.OK(t, fs.RemoveAll("shard/index"))
		report, _, err := runSalvage(fs)
		must.OK(t, err)
		shard.check(t, fs, report.Lost)
	})
}

func TestSalvageCheckpoints(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		packed := newSalvageShard(t, true)
		manifests := packed.matching("shard/1/ckpt/*.ckpt")
		for _, name := range manifests {
			fs := vfs.NewMemory()
			packed.with(name, func(b []byte) { b[40]++ }).writeTo(t, fs)
			_, _, err := runSalvage(fs)
			must.OK(t, err)
			packed.check(t, fs, nil)
		}
		allRuns := func(all files) files {
			for _, name := range all.matching("shard/1/ckpt/*.run") {
				all = all.with(name, func(b []byte) { b[len(b)/2]++ })
			}
			return all
		}
		fs := vfs.NewMemory()
		allRuns(packed.files).writeTo(t, fs)
		if _, _, err := runSalvage(fs); err == nil || !strings.Contains(err.Error(), "no checkpoint is intact") {
			t.Errorf("without a checkpoint and the beginning of the log: %v", err)
		}

		fs, serial := vfs.NewMemory(), 0
		s := openStore(t, salvageConfig(fs, true))
		openQueues(t, s, salvageQueues...)
		writeMixed(t, s, 30, &serial)
		complete := &salvageShard{records: readQueues(t, s), merge: true}
		closeStore(t, s)
		allRuns(readFiles(t, fs, "shard")).writeTo(t, fs)
		_, _, err := runSalvage(fs)
		must.OK(t, err)
		complete.check(t, fs, nil)
	})
}

func TestSalvageSurvivesCrashes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		shard := newSalvageShard(t, true)
		damaged := shard.files
		for _, pattern := range []string{"log/*.log", "files/*"} {
			damaged = damaged.with(shard.matching("shard/1/" + pattern)[0],
				func(b []byte) { clear(b[usedBytes(b)/2:][:100]) })
		}
		var lost []offline.Loss
		for step := -1; ; step++ {
			fs := vfs.NewFault(uint64(step))
			damaged.writeTo(t, fs)
			staged := vfs.NewStaged(fs, fs, "staging")
			report, err := offline.Salvage(staged, "shard", logoffline.SalvageOptions{})
			must.OK(t, err)
			lost = report.Lost
			if step >= 0 {
				last := slices.MaxFunc(fs.Ops(), func(a, b vfs.Op) int { return a.N - b.N })
				fs.CrashAt(vfs.After(last.N + 1 + step))
			}
			if staged.Commit() == nil && step >= 0 && !fs.Crashed() {
				return
			}
			rebooted := fs.Reboot(vfs.RandomLoss(uint64(step)))
			_, _, err = runSalvage(rebooted)
			must.OK(t, err)
			shard.open(t, rebooted, lost, "after a crash")
		}
	})
}

func TestReadEndsWithEmptyBatchAtTrailingGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs, q := vfs.NewMemory(), testQueue(1, 0)
		s := openStore(t, testConfig(fs))
		openQueues(t, s, q)
		var stored []Appended
		for _, value := range []string{"corrupt", "intact", "corrupt"} {
			stored = append(stored, mustAppend(t, s, Append{Queue: q, Batch: batchOf(1, value, "second")}))
		}
		must.OK(t, s.Log().CheckpointForSalvage())
		closeStore(t, s)
		all := readFiles(t, fs, "shard")
		name, _ := all.find(t, "corrupt")
		all.with(name, func(b []byte) {
			copy(b,
				bytes.ReplaceAll(b, []byte("corrupt"), []byte("CORRUPT")))
		}).writeTo(t, fs)
		report, _, err := runSalvage(fs)
		if want := []offline.Loss{{Queue: q, To: 2, Records: 2}, {Queue: q, From: 4, To: 6, Records: 2}}; err != nil ||
			!slices.Equal(report.Lost, want) {
			t.Fatalf("lost %+v, %v", report.Lost, err)
		}
		s = openStore(t, testConfig(fs))
		for from, want := range map[message.Offset][2]int{0: {2, 2}, 1: {2, 2}, 4: {5, 0}, 5: {5, 0}} {
			r, err := s.Read(t.Context(), q, from, ReadOptions{MinOne: true, MaxBatches: 1})
			if err != nil || len(r.Batches) != 1 ||
				[2]int{int(r.Batches[0].BaseOffset), r.Batches[0].Batch.Count()} != want {
				t.Errorf("from %d: %+v, %v; want offset and count %d", from, r.Batches, err, want)
			}
		}
		if _, _, err := s.Search().Lookup(t.Context(), stored[0].Position); !errors.Is(err, ErrNotFound) {
			t.Errorf("lookup of a removed batch: %v", err)
		}
		if offset, _, ok, err := s.Search().OffsetAt(t.Context(), q, 1); offset != 2 || !ok || err != nil {
			t.Errorf("the first record is at offset %d: %v, %v", offset, ok, err)
		}
	})
}

func TestSalvageRejectsReplicaWithPeers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, q := newNetwork(t), testQueue(1, 0)
		n.openAll(t)
		s := n.leader(t)
		openQueues(t, s, q)
		mustAppend(t, s, Append{Queue: q, Batch: batchOf(1, "applied")})
		must.OK(t, s.Log().Checkpoint())
		mustAppend(t, s, Append{Queue: q, Batch: batchOf(1, "recent")})
		closeStore(t, s)
		all := readFiles(t, s.cfg.FS, "shard")
		for _, c := range []struct {
			value             string
			diverge, repaired bool
		}{{"applied", false, false}, {"applied", true, true}, {"recent", true, false}} {
			fs := vfs.NewMemory()
			name, at := all.find(t, c.value)
			all.with(name, func(b []byte) { b[at]++ }).writeTo(t, fs)
			staged := vfs.NewStaged(fs, fs, "staging")
			_, err := offline.Salvage(staged, "shard", logoffline.SalvageOptions{Diverge: c.diverge})
			if (err == nil) != c.repaired || !c.diverge && !errors.Is(err, logoffline.ErrReplicated) {
				t.Errorf("%+v: %v", c, err)
			}
		}
	})
}
