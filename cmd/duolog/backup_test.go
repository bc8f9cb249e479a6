package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/raftlog"
)

const backupRecords = 150

func numbered(i int) string { return fmt.Sprintf("record-%05d|", i) }

// produceNumbered writes records from..to to the topic orders, 10 KB each and one per batch.
func produceNumbered(t *testing.T, address string, from, to int) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.AllowAutoTopicCreation(),
		kgo.DefaultProduceTopic("orders"),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must.OK(t, err)
	defer client.Close()
	for i := from; i < to; i++ {
		must.OK(t, client.ProduceSync(t.Context(),
			kgo.StringRecord(numbered(i)+strings.Repeat("x", 10_000))).FirstErr())
	}
}

func smallNode(t *testing.T, dir string) *testNode {
	t.Helper()
	return startNode(t, "--data-dir", dir, "--listeners", freePorts, "--log-segment-bytes", "1048576")
}

func backUp(t *testing.T, dir, bootstrap string, flags ...string) (made backupResult, stderr string) {
	t.Helper()
	code, stdout, stderr := command(t, append([]string{"backup", dir, "-b", bootstrap, "-o", "json"}, flags...)...)
	if code != 0 {
		t.Fatalf("backup: code %d: %s", code, stderr)
	}
	must.OK(t, json.Unmarshal([]byte(stdout), &made))
	restored := filepath.Join(t.TempDir(), "data")
	for _, args := range [][]string{{"log", "verify", "--data-dir", made.Directory},
		{"backup", "verify", made.Directory}, {"restore", dir, "--data-dir", restored}} {
		if code, stdout, stderr := command(t, args...); code != 0 {
			t.Fatalf("%s: code %d: %s%s", args, code, stdout, stderr)
		}
	}
	if partial, _ := filepath.Glob(dir + "/*" + backups.PartialSuffix); len(partial) > 0 {
		t.Errorf("%s is left", partial)
	}
	return made, stderr
}

// fakeReplica serves the files of a backup, like a node that cannot repair itself.
type fakeReplica struct {
	address string
	offer   backups.Offer

	mu        sync.Mutex
	files     map[string][]byte
	failAfter int // reads after which it closes every connection; negative: never
	suspected []string
	open      int // number of open copies
}

func newFakeReplica(t *testing.T, backupDir string, id int32) *fakeReplica {
	t.Helper()
	facts, err := (&backups.Directory{Path: backupDir}).Open(t.Context(), backups.Backup{})
	must.OK(t, err)
	f := &fakeReplica{offer: backups.Offer{Cluster: facts.Cluster}, files: map[string][]byte{}, failAfter: -1}
	for _, l := range facts.Logs {
		c := raftlog.Copy{ID: "copy", Source: fmt.Sprint(l.Source, id), Index: l.Index}
		for _, file := range l.Files {
			data, err := os.ReadFile(filepath.Join(backupDir, l.Log, file.Name))
			must.OK(t, err)
			f.files[l.Log+"/"+file.Name] = data
			if file.Name != "current" && !strings.HasSuffix(file.Name, ".ckpt") {
				data = nil
			}
			c.Files = append(c.Files, raftlog.CopiedFile{Name: file.Name, Bytes: file.Bytes, Text: data})
		}
		f.offer.Logs = append(f.offer.Logs, backups.OfferedLog{Log: l.Log, Name: l.Name, Node: &id, Copy: c})
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	f.address = listener.Addr().String()
	var serving sync.WaitGroup
	serving.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			serving.Go(func() {
				defer conn.Close()
				respondAll(conn, func(r *remoting.Command) *remoting.Command { return f.respond(conn, r) })
			})
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		serving.Wait()
	})
	return f
}

func (f *fakeReplica) respond(conn net.Conn, r *remoting.Command) *remoting.Command {
	f.mu.Lock()
	defer f.mu.Unlock()
	response := r.Response(remoting.Success, "")
	h := r.Reader()
	name := h.OptionalString("log") + "/" + h.OptionalString("file")
	at, n := h.OptionalInt64("offset", 0), h.OptionalInt64("bytes", 0)
	switch code := remoting.RequestCode(r.Code); {
	case f.failAfter == 0:
		_ = conn.Close()
	case code == remoting.OfferBackup:
		response.Body, _ = json.Marshal(f.offer)
		f.open += len(f.offer.Logs)
	case code != remoting.ReadBackup:
		return r.Response(remoting.RequestCodeNotSupported, "")
	case strings.HasSuffix(name, "/"):
		f.open--
	case n == 0:
		f.suspected = append(f.suspected, name)
	default:
		data := f.files[name]
		response.Body = data[min(at, int64(len(data))):min(at+n, int64(len(data)))]
		f.failAfter--
	}
	return response
}

// pick returns the first file that matches a pattern.
func (f *fakeReplica) pick(t *testing.T, pattern string) string {
	t.Helper()
	for _, l := range f.offer.Logs {
		for _, file := range l.Files {
			if ok, _ := filepath.Match(pattern, l.Log+"/"+file.Name); ok {
				return l.Log + "/" + file.Name
			}
		}
	}
	t.Fatalf("no file matches %s", pattern)
	return ""
}

// corrupt changes the byte in the middle of a file.
func (f *fakeReplica) corrupt(t *testing.T, pattern string) (name string) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	name = f.pick(t, pattern)
	f.files[name][len(f.files[name])/2] ^= 1
	return name
}

const (
	firstSegment = "shards/0/1/log/*-0000000001.log"
	lastSegment  = "shards/0/1/log/*-0000000002.log"
)

func TestBackupVerifies(t *testing.T) {
	n := smallNode(t, t.TempDir())
	produceNumbered(t, n.addresses["PLAINTEXT"], 0, backupRecords)
	original, _ := backUp(t, t.TempDir(), n.addresses["PLAINTEXT"])
	replicas := func(t *testing.T) (a, b *fakeReplica, bootstrap string) {
		a, b = newFakeReplica(t, original.Directory, 1), newFakeReplica(t, original.Directory, 2)
		return a, b, a.address + "," + b.address
	}

	for _, pattern := range []string{firstSegment, lastSegment, "shards/0/1/ckpt/*.run", "metadata/1/ckpt/*.run"} {
		t.Run("falls back for "+pattern, func(t *testing.T) {
			a, b, bootstrap := replicas(t)
			name := a.corrupt(t, pattern)
			made, stderr := backUp(t, t.TempDir(), bootstrap)
			if len(made.Fallbacks) != 1 || !made.Fallbacks[0].Corrupt ||
				!strings.Contains(stderr, "warning: node 1: ") {
				t.Errorf("fallbacks %v, stderr %q", made.Fallbacks, stderr)
			}
			a.mu.Lock()
			defer a.mu.Unlock()
			b.mu.Lock()
			defer b.mu.Unlock()
			if !slices.Equal(a.suspected, []string{name}) || a.open != 0 || b.open != 0 {
				t.Errorf("reported %q, want %s; %d and %d copies are open", a.suspected, name, a.open, b.open)
			}
		})
	}
	t.Run("node fails", func(t *testing.T) {
		a, _, bootstrap := replicas(t)
		a.failAfter = 2
		if made, _ := backUp(t, t.TempDir(), bootstrap); len(made.Fallbacks) != 1 || made.Fallbacks[0].Corrupt {
			t.Errorf("fallbacks %v", made.Fallbacks)
		}
	})
	t.Run("truncated file", func(t *testing.T) {
		a, _, bootstrap := replicas(t)
		name := a.pick(t, firstSegment)
		a.files[name] = a.files[name][:5000]
		backUp(t, t.TempDir(), bootstrap)
	})
	t.Run("different logs are corrupt", func(t *testing.T) {
		a, b, bootstrap := replicas(t)
		a.corrupt(t, firstSegment)
		b.corrupt(t, "metadata/1/ckpt/*.run")
		backUp(t, t.TempDir(), bootstrap, "--retry-for", "0")
	})
	t.Run("one segment is corrupt in different places", func(t *testing.T) {
		a, b, bootstrap := replicas(t)
		name := a.corrupt(t, firstSegment)
		clear(a.files[name][100_000:130_000]) // several frames with their headers
		clear(b.files[name][700_000:704_096])
		made, _ := backUp(t, t.TempDir(), bootstrap, "--retry-for", "0")
		repaired, err := os.ReadFile(filepath.Join(made.Directory, name))
		must.OK(t, err)
		if !bytes.Contains(repaired, []byte(numbered(10))) {
			t.Error("the mended segment lacks a record")
		}
	})
	t.Run("all replicas are corrupt", func(t *testing.T) {
		a, b, bootstrap := replicas(t)
		name := a.corrupt(t, firstSegment)
		b.corrupt(t, firstSegment)
		dir := t.TempDir()
		code, stdout, stderr := command(t, "backup", dir, "-b", bootstrap, "--retry-for", "0")
		_, last, _ := strings.Cut(stderr, "backup failed")
		for _, want := range []string{"node 1: shards/0", "node 2: shards/0", filepath.Base(name) + " at byte "} {
			if code != 1 || stdout != "" || !strings.Contains(last, want) {
				t.Errorf("code %d, %q, want %q in %q", code, stdout, want, stderr)
			}
		}
		if code, _, _ := command(t, "restore", dir, "--data-dir", t.TempDir()); code == 0 {
			t.Error("the failed backup can be restored")
		}
	})

	// Builds before 0.1.0 recorded the checksum of corrupt bytes, so the recorded checksum matches in these cases.
	for name, c := range map[string]struct{ pattern, suffix string }{
		"corrupt earlier segment": {firstSegment, ""}, "corrupt earlier run": {"shards/0/1/ckpt/*.run", ""},
		"corrupt partial segment": {firstSegment, backups.PartialSuffix},
	} {
		t.Run(name, func(t *testing.T) {
			a, dir := newFakeReplica(t, original.Directory, 1), t.TempDir()
			first, _ := backUp(t, dir, a.address)
			corrupt := a.pick(t, c.pattern)
			data := corruptEarlier(t, first.Directory, corrupt)
			if c.suffix != "" {
				must.OK(t, os.Rename(first.Directory, first.Directory+c.suffix))
			}
			second, stderr := backUp(t, dir, a.address)
			if texts := second.Copied - int64(len(data)); texts <= 0 || texts > 1000 {
				t.Errorf("%d bytes were copied, want %s with %d and the manifests", second.Copied, corrupt, len(data))
			}
			if warned := strings.Contains(stderr, "earlier backup is corrupt"); warned != (c.suffix == "") {
				t.Errorf("stderr %q", stderr)
			}
		})
	}
	t.Run("corrupt beginning of a longer segment", func(t *testing.T) {
		dir := t.TempDir()
		first, _ := backUp(t, dir, n.addresses["PLAINTEXT"])
		corruptEarlier(t, first.Directory, newFakeReplica(t, first.Directory, 1).pick(t, lastSegment))
		produceNumbered(t, n.addresses["PLAINTEXT"], backupRecords, backupRecords+1)
		if second, _ := backUp(t, dir, n.addresses["PLAINTEXT"]); len(second.Fallbacks) > 0 || second.Copied > 1<<20 {
			t.Errorf("%+v", second)
		}
	})
	t.Run("progress", func(t *testing.T) {
		_, stderr := backUp(t, t.TempDir(), n.addresses["ROCKETMQ"], "--progress", "1ns", "--rate-limit", "1GiB")
		if !strings.Contains(stderr, "(100%)") || !strings.Contains(stderr, "/s, shards/0 from node 1\n") {
			t.Errorf("stderr %q", stderr)
		}
	})
}

// corruptEarlier changes a byte of a backup's file, and records the new checksum.
func corruptEarlier(t *testing.T, dir, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	must.OK(t, err)
	facts, err := os.ReadFile(filepath.Join(dir, "backup.json"))
	must.OK(t, err)
	before := fmt.Append(nil, crc32c.Sum(data))
	data[len(data)/2] ^= 1
	must.OK(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	must.OK(t, os.WriteFile(filepath.Join(dir, "backup.json"),
		bytes.Replace(facts, before, fmt.Append(nil, crc32c.Sum(data)), 1), 0o600))
	return data
}

func TestByteRateFlag(t *testing.T) {
	for text, want := range map[string]byteRate{
		"0": 0, "1000": 1000, "50MiB": 50 << 20, "1.5k": 1536, "2MB/s": 2e6, "1G": 1 << 30,
		"": -1, "-1": -1, "0.1": -1, "5XB": -1, "fast": -1, "NaN": -1, "1e30": -1,
	} {
		got := byteRate(-1)
		if err := got.Set(text); got != want || (err != nil) != (want < 0) {
			t.Errorf("%q is %d, %v; want %d", text, got, err, want)
		}
	}
}
