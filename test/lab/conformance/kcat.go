package conformance

import (
	"encoding/json"
	"fmt"
	"strings"
)

func kcatScenarios() []scenario {
	return []scenario{
		{"kcat/metadata", kcatMetadata},
		{"kcat/writes", kcatWrites},
		{"kcat/reads", kcatReads},
		{"kcat/offsets", kcatOffsets},
		{"kcat/group", kcatGroup},
		{"kcat/failures", kcatFailures},
	}
}

// kcat runs Debian's kcat against the broker.
func (s *stage) kcat(stdin string, args ...string) result {
	return s.run(stdin, s.runner.installed.Kcat,
		append([]string{"-b", s.runner.kafka, "-X", "client.id=conformance-kcat"}, args...)...)
}

// mustKcat runs kcat and fails the scenario on a nonzero exit code.
func (s *stage) mustKcat(stdin string, args ...string) string {
	r := s.kcat(stdin, args...)
	s.equal("kcat's exit code", r.code, 0)
	return r.stdout
}

func kcatMetadata(s *stage) {
	topic := s.newTopic("topic", 3)
	out := s.mustKcat("", "-L", "-t", topic)
	s.contains("kcat -L", out, fmt.Sprintf(" %d brokers:\n", s.runner.nodes), " (controller)\n",
		fmt.Sprintf("topic \"%s\" with 3 partitions:\n", topic))
	s.matches("kcat -L", out, `partition 2, leader (\d+), replicas: [\d,]+, isrs: [\d,]+$`)

	var seen struct {
		Topics []struct {
			Topic      string
			Partitions []struct{ Partition, Leader int }
		}
	}
	out = s.mustKcat("", "-L", "-J", "-t", topic)
	s.check(json.Unmarshal([]byte(out), &seen), "kcat's JSON")
	s.equal("topics in kcat's JSON", len(seen.Topics), 1)
	s.equal("partitions in kcat's JSON", len(seen.Topics[0].Partitions), 3)
}

// kcatWrites produces with kcat, which uses one set of headers per invocation and cannot set timestamps.
func kcatWrites(s *stage) {
	topic := s.newTopic("topic", 1)
	for _, codec := range allCodecs {
		s.mustKcat("k1:eins\nk2:\nk3:drei\n", "-P", "-t", topic, "-p", "0", "-K", ":", "-Z", "-z", codec,
			"-H", "colour=grün", "-H", "none", "-X", "enable.idempotence=true")
	}
	var want []record
	headers := [][]*string{{text("colour"), text("grün")}, {text("none"), nil}}
	for range allCodecs {
		for _, kv := range [][2]*string{{text("k1"), text("eins")}, {text("k2"), nil}, {text("k3"), text("drei")}} {
			want = append(want,
				record{Topic: topic, Offset: int64(len(want)), Key: kv[0], Value: kv[1], Headers: headers})
		}
	}
	got := s.fetchAll(len(want), topic)
	for i := range got {
		got[i].Timestamp = 0
	}
	s.sameRecords("written by kcat", got, want)
}

// kcatReads consumes samples in every codec, as JSON and with a format string.
func kcatReads(s *stage) {
	records, topics := s.samplesIn(allCodecs)
	writeFranz(s, records)
	for _, topic := range topics {
		var want []string
		for _, r := range byTopic(records, topic) {
			if r.Partition == 1 {
				want = append(want, kcatLine(r))
			}
		}
		out := s.mustKcat("", "-C", "-t", topic, "-p", "1", "-o", "beginning", "-e", "-q", "-f", "%p %o %k %S %T %h\n")
		s.equal("kcat -C -f of "+topic, strings.Split(strings.TrimSuffix(out, "\n"), "\n"), want)
	}
	out := s.mustKcat("", "-C", "-t", topics[0], "-e", "-q", "-J", "-o", "beginning")
	s.equal("lines of kcat -J", strings.Count(out, "\n"), sampleCount)
	s.matches("kcat -J", out,
		`"partition":0,"offset":0,"tstype":"create","ts":1760000000000,.*"key":"key-0","payload":"Wert-0 `)
}

func byTopic(records []record, topic string) []record {
	var list []record
	for _, r := range records {
		if r.Topic == topic {
			list = append(list, r)
		}
	}
	return list
}

// kcatLine formats a record as kcat does with the format string of kcatReads.
func kcatLine(r record) string {
	key, size := "", -1
	if r.Key != nil {
		key = *r.Key
	}
	if r.Value != nil {
		size = len(*r.Value)
	}
	var headers []string
	for _, h := range r.Headers {
		headers = append(headers, *h[0]+"="+*h[1])
	}
	return fmt.Sprintf("%d %d %s %d %d %s", r.Partition, r.Offset, key, size, r.Timestamp, strings.Join(headers, ","))
}

// kcatOffsets queries and consumes from the log start and end, relative offsets and timestamps.
func kcatOffsets(s *stage) {
	topic := s.newTopic("topic", samplePartitions)
	writeFranz(s, samples(topic, "none", sampleCount)) // partition 0 has timestamps 0, 3, 6, … 39 after sampleTime
	for _, q := range []struct {
		at   string
		want int
	}{{"-2", 0}, {"-1", 14}, {fmt.Sprint(sampleTime), 0}, {fmt.Sprint(sampleTime + 4), 2}, {fmt.Sprint(sampleTime + 39),
		13}} {
		out := s.mustKcat("", "-Q", "-t", topic+":0:"+q.at)
		s.equal("kcat -Q at "+q.at, strings.TrimSpace(out), fmt.Sprintf("%s [0] offset %d", topic, q.want))
	}
	read := func(from ...string) string {
		args := []string{"-C", "-t", topic, "-p", "0", "-e", "-q", "-f", "%o ", "-o"}
		return s.mustKcat("", append(args, from...)...)
	}
	s.equal("kcat -o -3", read("-3"), "11 12 13 ")
	s.equal("kcat -o 12", read("12"), "12 13 ")
	s.equal("kcat -o s@time -o e@time",
		read(fmt.Sprintf("s@%d", sampleTime+6), "-o", fmt.Sprintf("e@%d", sampleTime+12)), "2 3 ")
	s.equal("kcat -c 2", read("beginning", "-c", "2"), "0 1 ")
}

func kcatGroup(s *stage) {
	topic := s.newTopic("topic", samplePartitions)
	records := samples(topic, "none", sampleCount)
	writeFranz(s, records)
	group := s.own("group")
	out := s.mustKcat("", "-G", group, "-X", "auto.offset.reset=earliest", "-c", fmt.Sprint(sampleCount), "-q", "-f",
		"%p/%o\n", topic)
	s.equal("lines of kcat -G", strings.Count(out, "\n"), sampleCount)
	s.committed(group, records)
}

// kcatFailures checks the exit code and error message of failed commands.
func kcatFailures(s *stage) {
	r := s.kcat("x\n", "-P", "-t", "bad name", "-X", "message.timeout.ms=60000")
	s.equal("exit code after a bad name", r.code, 1)
	s.contains("a bad name", r.stderr, "Broker: Invalid topic")

	topic := s.newTopic("topic", 1)
	r = s.kcat("x\n", "-P", "-t", topic, "-p", "7", "-X", "message.timeout.ms=60000")
	s.equal("exit code after a bad partition", r.code, 1)
	s.contains("a bad partition", r.stderr, "Local: Unknown partition")

	r = s.kcat("", "-C", "-t", topic, "-p", "0", "-o", "99", "-e", "-X", "auto.offset.reset=error")
	s.equal("exit code beyond the end", r.code, 1)
	s.contains("beyond the end", r.stderr, "Broker: Offset out of range")
}
