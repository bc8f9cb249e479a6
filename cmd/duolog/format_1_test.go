package main

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/must"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// TestFormat1 opens a data directory written by a pre-release build. It contains records of both protocols in several
// segments, checkpoints, a purge, a deleted topic, committed offsets, queue locks, a recalled delayed message and one
// that is now due, committed, rolled-back and open transactional messages, a paused group and a changed setting.
// testdata/format-1.txt is the content that the original node served before it stopped.
func TestFormat1(t *testing.T) {
	dir := t.TempDir()
	unpack(t, "testdata/format-1.tar.gz", dir)
	want, err := os.ReadFile("testdata/format-1.txt")
	must.OK(t, err)
	keep := []string{"--data-dir", dir, "--listeners", freePorts, "--log-segment-bytes", "4194304",
		"--message-max-bytes", "250000",
		"--log-retention-ms", "-1", "--offsets-retention-minutes", "134217728"}
	for _, start := range []string{"first", "second"} {
		n := startNode(t, keep...)
		awaitKey(t, n.addresses["PLAINTEXT"], "payments", "late-2")
		got := contents(t, n.addresses["PLAINTEXT"], n.addresses["ROCKETMQ"])
		for i, lines := 0, strings.Split(string(want), "\n"); i < len(lines); i++ {
			if !strings.Contains(got, lines[i]+"\n") {
				t.Errorf("the %s start lacks %q", start, lines[i])
			}
		}
		if strings.Count(got, "\n") != strings.Count(string(want), "\n") {
			t.Errorf("the %s start has other lines:\n%s", start, got)
		}
		if code, stderr := n.stop(); code != 0 {
			t.Fatal(stderr)
		}
	}
}

// unpack extracts an archive into a directory.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	file, err := os.Open(archive)
	must.OK(t, err)
	defer func() { _ = file.Close() }()
	packed, err := gzip.NewReader(file)
	must.OK(t, err)
	for entries := tar.NewReader(packed); ; {
		entry, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		must.OK(t, err)
		name := filepath.Join(dir, entry.Name)
		if entry.FileInfo().IsDir() {
			err = os.MkdirAll(name, 0o700)
		} else {
			var content []byte
			if content, err = io.ReadAll(entries); err == nil {
				err = os.WriteFile(name, content, 0o600)
			}
		}
		must.OK(t, err)
	}
}

// awaitKey waits until a topic has a record with a key.
func awaitKey(t *testing.T, address, topic, key string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	must.OK(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for found := false; !found; {
		fetches := c.PollFetches(ctx)
		must.OK(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { found = found || string(r.Key) == key })
	}
}

// contents dumps the data that clients of all protocols read from a node, except late-2, which may not have been
// delivered yet.
func contents(t *testing.T, kafka, rocketMQ string) string {
	t.Helper()
	ctx := t.Context()
	c, err := admin.Dial(ctx, kafka, "test")
	must.OK(t, err)
	defer c.Close()
	r, err := rocketclient.Dial(ctx, rocketMQ)
	must.OK(t, err)
	defer func() { _ = r.Close() }()
	var out strings.Builder
	topics, err := c.Topics(ctx)
	must.OK(t, err)
	for _, topic := range topics {
		fmt.Fprintln(&out, "topic", topic.Name, topic.ID, len(topic.Partitions))
		if topic.Internal {
			continue
		}
		described, err := c.Describe(ctx, topic.Name)
		must.OK(t, err)
		writeRecords(t, &out, kafka, &described)
		writeMessagesOf(t, &out, r, topic.Name)
	}
	groups, err := c.Groups(ctx)
	must.OK(t, err)
	for _, group := range groups {
		g, err := c.DescribeGroup(ctx, group.Name)
		must.OK(t, err)
		for _, p := range g.Offsets {
			if p.Committed >= 0 {
				fmt.Fprintf(&out, "group %s %s %s/%d %d\n", g.Name, cmp.Or(g.Kind, "-"), p.Topic, p.Partition,
					p.Committed)
			}
		}
	}
	for _, verb := range []string{"txn list", "topic config orders", "config get num.partitions",
		"group describe shipping"} {
		code, stdout, stderr := command(t, append(strings.Fields(verb), "--bootstrap", kafka)...)
		if code != 0 {
			t.Fatal(stderr)
		}
		for line := range strings.Lines(stdout) {
			words := strings.Fields(line)
			switch {
			case strings.HasPrefix(line, "broker-0/"):
				fmt.Fprintln(&out, "transactional", words[0], words[3:])
			case strings.HasPrefix(line, "retention.ms"), strings.HasPrefix(line, "num.partitions"):
				fmt.Fprintln(&out, "config", words[0], words[1])
			case strings.Contains(line, ", paused"):
				fmt.Fprintln(&out, "paused", words[0])
			}
		}
	}
	return out.String()
}

func writeRecords(t *testing.T, out io.Writer, address string, topic *admin.Topic) {
	t.Helper()
	from, missing := map[int32]kgo.Offset{}, int64(0)
	ends := map[int32]int64{}
	for _, p := range topic.Partitions {
		from[p.Number], ends[p.Number] = kgo.NewOffset().At(p.Start), p.End
		missing += p.End - p.Start
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(address),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic.Name: from}))
	must.OK(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for missing > 0 {
		fetches := c.PollFetches(ctx)
		must.OK(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			missing--
			if string(r.Key) == "late-2" {
				return
			}
			fmt.Fprintf(out, "record %s/%d@%d %d %s %d:%08x %t", r.Topic, r.Partition, r.Offset,
				r.Timestamp.UnixMilli(), r.Key, len(r.Value), crc32.ChecksumIEEE(r.Value), r.Value == nil)
			for _, h := range r.Headers {
				fmt.Fprintf(out, " %s=%s", h.Key, h.Value)
			}
			fmt.Fprintln(out)
		})
	}
}

func writeMessagesOf(t *testing.T, out io.Writer, c *rocketclient.Client, topic string) {
	t.Helper()
	queues, err := c.Queues(t.Context(), topic)
	must.OK(t, err)
	for _, q := range queues {
		at, end, err := c.Bounds(t.Context(), q)
		must.OK(t, err)
		for at < end {
			page, err := c.Pull(t.Context(), q, rocketclient.PullOptions{Offset: at, Max: 32})
			must.OK(t, err)
			for _, m := range page.Messages {
				if m.Keys == "late-2" {
					continue
				}
				fmt.Fprintf(out, "message %s/%d@%d %s %d %d %08x", m.Topic, m.Partition, m.Offset, m.ID, m.Flag,
					m.Born.UnixMilli(), crc32.ChecksumIEEE(m.Body))
				for _, name := range slices.Sorted(maps.Keys(m.Properties)) {
					fmt.Fprintf(out, " %s=%s", name, m.Properties[name])
				}
				fmt.Fprintln(out)
			}
			at = page.Next
		}
	}
}
