package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog"
	"github.com/duolog/duolog/cmd/duolog/workload"
	"github.com/duolog/duolog/internal/testing/must"
)

// TestBench checks the counts of every workload over both protocols, and that each protocol reads the other's records.
func TestBench(t *testing.T) {
	b := duolog.Start(t)
	bench := func(args ...string) (r workload.Result) {
		t.Helper()
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), append(append([]string{"bench"}, args...), "-o", "json"), &stdout,
			&stderr); code != 0 {
			t.Fatalf("%v: code %d: %s", args, code, &stderr)
		}
		if err := json.Unmarshal(stdout.Bytes(), &r); err != nil {
			t.Fatalf("%v: %v: %s", args, err, &stdout)
		}
		return r
	}
	kafka, rocketmq := []string{"--bootstrap", b.Kafka()}, []string{"-p", "rocketmq", "--bootstrap", b.NameServer()}
	with := func(address []string, args ...string) []string { return append(args, address...) }

	written, pending := int64(0), int64(0) // records still in flight at the end may have been written
	produce := func(args ...string) {
		r := bench(append([]string{"produce", "--size", "100", "--quiet"}, args...)...)
		written, pending = written+r.Records, pending+r.Pending
	}
	produce(with(kafka, "--time", "200ms", "--clients", "2")...)
	produce(with(rocketmq, "--time", "200ms")...)
	if written < 2 {
		t.Fatalf("%d records were written", written)
	}
	for _, address := range [][]string{kafka, rocketmq} {
		before := written
		produce(with(address, "--time", "1h", "--clients", "2", "--records", "9")...)
		if written != before+9 {
			t.Errorf("%v: %d records were written, want 9", address, written-before)
		}
	}
	// The address of either protocol works.
	produce("--time", "100ms", "--bootstrap", b.NameServer())
	produce("--time", "100ms", "--bootstrap", b.Kafka(), "-p", "rocketmq")
	for _, address := range [][]string{kafka, rocketmq} {
		if r := bench(with(address, "consume", "--quiet")...); r.Records < written || r.Records > written+pending ||
			r.Bytes != 100*r.Records {
			t.Errorf("%v: read %+v, want %d records, and up to %d more", address, r, written, pending)
		}
		r := bench(with(address, "latency", "--time", "200ms", "--rate", "200", "--topics", "3", "--topic", "many")...)
		if r.Records != 40 || r.Latency == nil || r.Latency.Max <= 0 || r.Latency.P50 > r.Latency.P99 ||
			r.Latency.P99 > r.Latency.Max {
			t.Errorf("%v: latency %+v %+v", address, r, r.Latency)
		}
		if r := bench(with(address, "delay", "--time", "100ms", "--rate", "100", "--delay", "50ms", "--topic",
			"later")...); r.Records != 10 || r.Latency.Max <= 0 {
			t.Errorf("%v: delay %+v", address, r)
		}
	}
}

// TestBenchRaw checks that raw batches are ordinary records, with few and many partitions, and that a raw consumer
// counts the same records as a client library.
func TestBenchRaw(t *testing.T) {
	b := duolog.Start(t)
	bench := func(line string) (r workload.Result) {
		t.Helper()
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), strings.Fields("bench "+line+" --quiet -o json --bootstrap "+b.Kafka()), &stdout,
			&stderr); code != 0 {
			t.Fatalf("%s: code %d: %s", line, code, &stderr)
		}
		if err := json.Unmarshal(stdout.Bytes(), &r); err != nil {
			t.Fatalf("%s: %v: %s", line, err, &stdout)
		}
		return r
	}
	for _, topics := range []string{" --topic few", " --topic many --topics 2 --partitions 70"} {
		written := bench("produce --raw --time 200ms --clients 2 --size 100 --batch 500 --request 2000" + topics)
		read, raw := bench("consume"+topics), bench("consume --raw"+topics)
		if written.Records == 0 || read.Records < written.Records || read.Records > written.Records+written.Pending ||
			read.Bytes != 100*read.Records {
			t.Errorf("%s: wrote %+v, read %+v", topics, written, read)
		}
		if raw.Records != read.Records || raw.Bytes <= read.Bytes {
			t.Errorf("%s: read %+v, and raw %+v", topics, read, raw)
		}
	}
}

// TestBenchLease checks that each group type acknowledges all records of a gRPC producer.
func TestBenchLease(t *testing.T) {
	b := duolog.Start(t)
	pop := "-p rocketmq --bootstrap " + b.NameServer()
	grpc := pop + " --grpc " + b.GRPC()
	for _, line := range []string{"produce --records 300 --size 100 " + grpc, "lease --bootstrap " + b.Kafka(),
		"lease " + pop, "lease " + grpc} {
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), strings.Fields("bench "+line+" --time 1h --quiet -o json"), &stdout,
			&stderr); code != 0 {
			t.Fatalf("%s: code %d: %s", line, code, &stderr)
		}
		var r workload.Result
		must.OK(t, json.Unmarshal(stdout.Bytes(), &r))
		if r.Records != 300 || r.Bytes != 300*100 {
			t.Errorf("%s: %+v, want 300 records of 100 bytes", line, r)
		}
	}
}

// TestBenchTransactions checks that committed records are in the topic, with both transaction protocol versions.
func TestBenchTransactions(t *testing.T) {
	b := duolog.Start(t)
	bench := func(args ...string) (r workload.Result) {
		t.Helper()
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), append([]string{"bench"},
			append(args, "--quiet", "-o", "json", "--bootstrap", b.Kafka())...), &stdout, &stderr); code != 0 {
			t.Fatalf("%v: code %d: %s", args, code, &stderr)
		}
		must.OK(t, json.Unmarshal(stdout.Bytes(), &r))
		return r
	}
	const first = 2 * 10 // warm-up records per producer
	records := int64(0)
	for _, more := range [][]string{{}, {"--old-protocol"}} {
		r := bench(append([]string{"transactions", "--clients", "2", "--records-each", "10", "--size", "100", "--time",
			"100ms"}, more...)...)
		if r.Transactions < 2 || r.Records != 10*r.Transactions || r.Latency == nil || r.Latency.Max <= 0 {
			t.Errorf("%v: %+v, latency %+v", more, r, r.Latency)
		}
		records += r.Records + first
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Kafka()), kgo.ConsumeTopics("bench"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	must.OK(t, err)
	defer client.Close()
	for found := int64(0); found != records; {
		found += int64(len(client.PollFetches(t.Context()).Records()))
		if found > records {
			t.Fatalf("%d records are committed, want %d", found, records)
		}
	}
}

func TestBenchUsageErrors(t *testing.T) {
	b := duolog.Start(t)
	for _, c := range []struct{ args, want string }{
		{"produce -p amqp", `invalid --protocol "amqp"`},
		{"produce --raw --rate 10", "--raw sends Kafka batches"},
		{"produce --batch -1", "--batch is -1"},
		{"consume --raw --topic nothing --bootstrap " + b.Kafka(), "nothing"},
		{"produce --partitions 0", "--partitions is 0, must be 1 to 100000"},
		{"consume --topic nothing --bootstrap " + b.Kafka(), "nothing"},
		{"transactions -p rocketmq --bootstrap " + b.NameServer(), "require the kafka protocol, not rocketmq"},
		{"transactions --records-each 0 --bootstrap " + b.Kafka(), "records per transaction is 0"},
		{"latency --rate 0 --bootstrap " + b.Kafka(), "fixed rate"},
	} {
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), append([]string{"bench"}, strings.Fields(c.args)...), &stdout,
			&stderr); code == 0 || !strings.Contains(stderr.String(), c.want) {
			t.Errorf("%s: code %d, %s, want %q", c.args, code, &stderr, c.want)
		}
	}
}
