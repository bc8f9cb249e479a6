package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/internal/testing/must"
)

// execute runs a command with the given standard input and output, and returns its standard error.
func (v cliRunner) execute(ctx context.Context, in io.Reader, out io.Writer, args ...string) (string, error) {
	root, stderr := newRoot(), newLines()
	root.SetArgs(append(args, "--bootstrap", v.bootstrap))
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	return stderr.String(), err
}

// pipe runs a command that must succeed with the given standard input.
func (v cliRunner) pipe(input string, args ...string) (stdout, stderr string) {
	v.t.Helper()
	var out strings.Builder
	stderr, err := v.execute(v.t.Context(), strings.NewReader(input), &out, args...)
	if err != nil {
		v.t.Fatalf("%s: %v", strings.Join(args, " "), err)
	}
	return out.String(), stderr
}

// numberLines returns the numbers in [from, to), one per line.
func numberLines(from, to int) string {
	var b strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintln(&b, i)
	}
	return b.String()
}

func TestProduceInput(t *testing.T) {
	for _, tt := range []struct {
		name, input, want string
		flags             produceFlags
	}{
		{name: "line endings", input: "a\nb\r\nc\rd", want: `"a" "b" "c" "d"`},
		{name: "blank lines", input: "\r\na\r\n\r\n\nb\n", want: `"" "a" "" "" "b"`},
		{name: "skipped blank lines", input: "\na\n\nb\n", want: `"a" "b"`, flags: produceFlags{skipBlank: true}},
		{name: "UTF-8 mark", input: "\ufeffé\n", want: `"é"`},
		{name: "UTF-16", input: "\xff\xfea\x00\r\x00\n\x00\xe9\x00", want: `"a" "é"`},
		{name: "binary", input: "\xff\x00\x80\n", want: `"\xff\x00\x80"`},
		{name: "delimiter", input: "a\r\n--b-c--", want: `"a\r\n" "b-c"`, flags: produceFlags{delimiter: "--"}},
		{name: "keys", input: "k:v:w\n\n:x\nk:", want: `k="v:w" "x" k=""`, flags: produceFlags{separator: ":"}},
		{name: "empty values", input: "k:\nl:v", want: `k=null l="v"`,
			flags: produceFlags{separator: ":", tombstone: true}},
		{name: "tombstone keys", input: "k\n\nl", want: `k=null l=null`, flags: produceFlags{tombstone: true}},
		{name: "no separator", input: "k:v\n\nx", flags: produceFlags{separator: ":"},
			want: `k="v" line 3: missing separator ":" between key and body`},
		{name: "file", input: "\ufeffa\r\nb", want: `"\ufeffa\r\nb"`, flags: produceFlags{files: []string{"-"}}},
		{name: "JSON Lines", input: "\ufeff{\"key\":\"k\",\"value\":null}\r\n\r\n{\"body\":\"old\"}",
			want: `k=null "old"`, flags: produceFlags{input: "json"}},
		{name: "JSON array", input: ` [{"value":"/w==","valueEncoding":"base64"}, {"value":""}]`,
			want: `"\xff" ""`, flags: produceFlags{input: "json"}},
		{name: "truncated JSON", input: `{"value":"a"} {"value":`, flags: produceFlags{input: "json"},
			want: `"a" message 2: standard input, line 1: the JSON is incomplete`},
		{name: "other JSON", input: `{"amount":1}`, flags: produceFlags{input: "json"},
			want: "message 1: standard input, line 1: the object has no record, value, payload or body; " +
				"to send each line unchanged, omit --input"},
	} {
		for _, split := range []func(io.Reader) io.Reader{iotest.DataErrReader, iotest.OneByteReader} {
			var got []string
			source := tt.flags.source(split(strings.NewReader(tt.input)), io.Discard, nil)
			err := source.read(tt.flags.encode, func(in *admin.Input) error {
				shown := fmt.Sprintf("%q", in.Value)
				if in.Value == nil {
					shown = "null"
				}
				if in.Key != nil {
					shown = string(in.Key) + "=" + shown
				}
				got = append(got, shown)
				return nil
			})
			if err != nil {
				got = append(got, err.Error())
			}
			if strings.Join(got, " ") != tt.want {
				t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
			}
		}
	}
}

func TestProduceStream(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, "--num-partitions", "5")
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	input := numberLines(0, 2000)
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		locations, total := v.pipe(input, "produce", codec, "-z", codec, "-p", "4")
		if !strings.HasSuffix(locations, codec+" 4@1999\n") || !strings.HasPrefix(total, "stored 2000 messages") {
			t.Errorf("%s: the total is %q", codec, total)
		}
		records := kafkaRecords(t, v.bootstrap, codec, 2000)
		if last := records[1999]; string(last.Value) != "1999" ||
			(last.Attrs.CompressionType() == 0) != (codec == "none") {
			t.Errorf("%s: a Kafka consumer reads %+v", codec, last)
		}
	}
	v.fails(1, "has no queue 5 (queue count: 5)", "produce", "auto-created", "x", "-p", "5")

	// The topic rejects whole batches, and the command must find the line at fault.
	v.ok("topic", "create", "small", "-p", "1", "-c", "max.message.bytes=1000")
	before := numberLines(0, 600)
	_, err := v.execute(t.Context(), strings.NewReader(before+strings.Repeat("x", 1001)+"\nlater\n"), io.Discard,
		"produce", "small")
	if got := fmt.Sprint(err); !strings.HasPrefix(got, "line 601: ") ||
		!strings.HasSuffix(got, "(600 messages stored)") {
		t.Errorf("oversized line: %v", err)
	}
	if got := v.ok("consume", "small", "-e"); got != before {
		t.Errorf("%d lines are stored, want 600", strings.Count(got, "\n"))
	}
	v.fails(2, "invalid --compression", "produce", "small", "-z", "rar")
	v.fails(2, "--tombstone cannot be combined with --delay", "produce", "small", "-Z", "--delay", "1s")
	v.fails(1, "no such file", "produce", "small", "--file", "missing")
}

// proxiedNode starts a node whose RocketMQ traffic passes through filter, in both directions. A nil result closes the
// connection.
func proxiedNode(t *testing.T, filter func(data []byte) []byte) cliRunner {
	var target atomic.Pointer[string]
	proxy := loopback.Serve(t, func(client net.Conn) {
		node, err := net.Dial("tcp", *target.Load())
		if err != nil {
			return
		}
		forward := func(to, from net.Conn) {
			for buffer := make([]byte, 64<<10); ; {
				n, err := from.Read(buffer)
				data := filter(buffer[:n])
				if _, failed := to.Write(data); err != nil || failed != nil || data == nil {
					_, _ = to.Close(), from.Close()
					return
				}
			}
		}
		var responses sync.WaitGroup
		responses.Go(func() { forward(client, node) })
		forward(node, client)
		responses.Wait()
	})
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, "--advertised-listeners",
		"ROCKETMQ://"+proxy)
	target.Store(new(n.addresses["ROCKETMQ"]))
	return cliRunner{t, proxy}
}

func TestProduceRetryDoesNotDuplicate(t *testing.T) {
	var acks atomic.Int32
	v := proxiedNode(t, func(data []byte) []byte {
		if bytes.Contains(data, []byte("msgId")) && acks.Add(1)%2 == 1 && acks.Load() < 6 {
			return nil // the batch is stored, and its response is lost
		}
		return data
	})
	input := numberLines(0, 9000) // more than one batch
	locations, _ := v.pipe(input, "produce", "numbers")
	if got := v.ok("consume", "numbers", "-e"); got != input || acks.Load() < 4 ||
		locations != v.ok("consume", "numbers", "-e", "-F", `%t %p@%o\n`) {
		t.Errorf("%d of 9000 lines after %d responses, or wrong locations", strings.Count(got, "\n"), acks.Load())
	}
}

// TestStreamsWithOlderNode hides the protocol extensions from both sides, as with a node below feature level 11.
func TestStreamsWithOlderNode(t *testing.T) {
	v := proxiedNode(t, func(data []byte) []byte {
		for _, field := range []string{"recordBatch", "records", "autoCreate"} {
			data = bytes.ReplaceAll(data, []byte(field), []byte(strings.ToUpper(field)))
		}
		return data
	})
	v.pipe("a:1\nb:\n", "produce", "pairs", "--key-separator", ":", "-Z", "-z", "zstd", "-p", "3", "-H", "h=x")
	v.pipe(v.ok("consume", "pairs", "-e", "-o", "json"), "produce", "copy", "--input", "json")
	if got := v.ok("consume", "copy", "-e", "-F", "%p %k=%v %V,"); got != "3 a=1 1,3 b= -1," {
		t.Errorf("the copy is %q", got)
	}
}

// TestStreamsSurviveLeaderChange stops the bootstrap node, which leads the partition, under a producer and a group.
func TestStreamsSurviveLeaderChange(t *testing.T) {
	controllers, err := loopback.FreeAddresses(3)
	must.OK(t, err)
	voters := fmt.Sprintf("1@%s,2@%s,3@%s", controllers[0], controllers[1], controllers[2])
	nodes := make([]*testNode, 3)
	var running sync.WaitGroup
	for i := range nodes {
		running.Go(func() {
			nodes[i] = startNode(t, "--node-id", fmt.Sprint(i+1), "--data-dir", t.TempDir(), "--listeners",
				freePorts+",CONTROLLER://"+controllers[i], "--controller-quorum-voters", voters)
		})
	}
	running.Wait()
	cliRunner{t, nodes[0].addresses["PLAINTEXT"]}.ok("topic", "create", "numbers")
	leader := partitionLeader(t, nodes[0].addresses["PLAINTEXT"], "numbers")
	v := cliRunner{t, nodes[leader-1].addresses["PLAINTEXT"]}

	const half = 2000
	ctx, cancel := context.WithCancel(t.Context())
	defer running.Wait()
	defer cancel()
	stdin, input := io.Pipe()
	out := &follower{lines: make(chan string, 4*half)}
	stream := func(out io.Writer, args ...string) {
		running.Go(func() {
			if _, err := v.execute(ctx, stdin, out, args...); err != nil && ctx.Err() == nil {
				t.Errorf("%s: %v", args[0], err)
				cancel()
				_ = stdin.Close()
			}
		})
	}
	stream(io.Discard, "produce", "numbers")
	stream(out, "consume", "numbers", "--group", "audit")
	for i := range 2 * half {
		if i%half == 0 {
			_, _ = io.WriteString(input, numberLines(i, i+half)) // a failure cancels ctx
		}
		select {
		case line := <-out.lines:
			if line != fmt.Sprintln(i) {
				t.Fatalf("line %d is %q", i, line)
			}
		case <-ctx.Done():
			return
		}
		if i == half-1 {
			nodes[leader-1].stop()
		}
	}
	must.OK(t, input.Close())
}
