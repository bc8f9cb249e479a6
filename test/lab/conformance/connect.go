package conformance

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/node"
)

// connectProperties configure a distributed Kafka Connect worker that commits often and rebalances without waiting for
// departed workers.
const connectProperties = `bootstrap.servers=%[1]s
group.id=%[2]s
offset.storage.topic=%[2]s-offsets
config.storage.topic=%[2]s-configs
status.storage.topic=%[2]s-status
offset.storage.replication.factor=1
config.storage.replication.factor=1
status.storage.replication.factor=1
offset.storage.partitions=3
status.storage.partitions=1
offset.flush.interval.ms=300
session.timeout.ms=6000
heartbeat.interval.ms=1500
scheduled.rebalance.max.delay.ms=0
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
key.converter.schemas.enable=false
value.converter.schemas.enable=false
listeners=http://%[3]s
plugin.discovery=service_load
`

// A connectWorker is a Kafka Connect process and its REST API.
type connectWorker struct {
	*companion
	address    string
	properties string // file path
}

// connect starts a worker with additional settings and waits until it is ready.
func (s *stage) connect(settings ...string) *connectWorker {
	addresses, err := node.FreeAddresses(1)
	s.check(err, "a port for Connect")
	w := &connectWorker{address: addresses[0]}
	properties := fmt.Sprintf(connectProperties, s.runner.kafka, s.own("connect"), w.address) +
		strings.Join(settings, "\n")
	w.properties = s.file("worker.properties", properties)
	w.begin(s)
	return w
}

// begin starts or restarts the process.
func (w *connectWorker) begin(s *stage) {
	w.companion = s.launchJVM("connect", "org.apache.kafka.connect.cli.ConnectDistributed", w.properties)
	w.expect("Connect is ready", true, func() (any, error) {
		_, err := w.call(http.MethodGet, "/connectors", nil)
		return err == nil, err
	})
}

// call sends a REST request and returns the response as compact JSON with sorted keys.
func (w *connectWorker) call(method, path string, body any) (string, error) {
	encoded, err := json.Marshal(body)
	if err != nil {
		return "", err
	}
	request, err := http.NewRequestWithContext(w.s.ctx, method, "http://"+w.address+path, bytes.NewReader(encoded))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // read-only
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return "", err
	}
	if response.StatusCode/100 != 2 {
		return "", fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	var answer any
	if err := json.Unmarshal(text, &answer); err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", method, path, err, text)
	}
	sorted, err := json.Marshal(answer)
	return string(sorted), err
}

// add creates a connector from alternating config keys and values.
func (w *connectWorker) add(name string, pairs ...string) {
	config := map[string]string{"tasks.max": "1"}
	for i := 0; i < len(pairs); i += 2 {
		config[pairs[i]] = pairs[i+1]
	}
	_, err := w.call(http.MethodPost, "/connectors", map[string]any{"name": name, "config": config})
	w.s.check(err, "create the connector %s", name)
}

// hasCommitted waits until the connector's offsets endpoint shows offset.
func (w *connectWorker) hasCommitted(connector, offset string) {
	w.expect("offsets that "+connector+" has committed", offset, func() (any, error) {
		return w.call(http.MethodGet, "/connectors/"+connector+"/offsets", nil)
	})
}

// connectLines is the number of lines copied. Half of them are written while the worker is down.
const connectLines = 1000

// connectFiles copies a file through a topic with the file connectors. The worker is killed midway, and the restarted
// worker must recover the connectors and their offsets.
func connectFiles(s *stage) {
	topic := s.own("lines")
	in := filepath.Join(s.dir, "in.txt")
	out := filepath.Join(s.dir, "out.txt")
	var lines strings.Builder
	write := func(from, to int) {
		for i := from; i < to; i++ {
			fmt.Fprintf(&lines, "line %d\n", i) // ASCII only: the connector counts characters but seeks by bytes
		}
		s.check(os.WriteFile(in, []byte(lines.String()), 0o644), "write the file to copy")
	}
	write(0, connectLines/2)
	w := s.connect()
	w.add("source", "connector.class", "FileStreamSource", "file", in, "topic", topic)
	w.add("sink", "connector.class", "FileStreamSink", "file", out, "topics", topic)
	arrived := func(description string) {
		w.expect(description, lines.String(), func() (any, error) {
			text, err := os.ReadFile(out)
			return string(text), err
		})
	}
	arrived("the first half of the file")
	w.hasCommitted("source",
		fmt.Sprintf(`{"offsets":[{"offset":{"position":%d},"partition":{"filename":%q}}]}`, lines.Len(), in))
	w.hasCommitted("sink",
		fmt.Sprintf(`{"offsets":[{"offset":{"kafka_offset":%d},"partition":{"kafka_partition":0,"kafka_topic":%q}}]}`,
			connectLines/2, topic))
	w.kill()
	write(connectLines/2, connectLines)
	w.begin(s)
	arrived("the whole file, each line once")
	s.compacted(s.own("connect-offsets"), s.own("connect-configs"), s.own("connect-status"))
}

// connectKills is the number of times the worker is killed in the exactly-once scenario.
const connectKills = 2

// connectExactlyOnce copies a growing file into a topic, writing the records and the source offset in one transaction.
// The worker is killed repeatedly. A read_committed consumer must see each line once, in order.
func connectExactlyOnce(s *stage) {
	topic := s.newTopic("lines", 1)
	in, err := os.Create(filepath.Join(s.dir, "in.txt"))
	s.check(err, "make the file to copy")
	s.atEnd(func() { _ = in.Close() }) // no longer read
	lines := 0
	grow := func() {
		for range 100 {
			_, err := fmt.Fprintf(in, "line %d\n", lines)
			s.check(err, "write the file to copy")
			lines++
		}
	}
	copied := s.follow(topic, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	w := s.connect("exactly.once.source.support=enabled")
	w.add("source", "connector.class", "FileStreamSource", "file", in.Name(), "topic", topic, "exactly.once.support",
		"required")
	for kill := range connectKills {
		before := len(copied())
		w.expect(fmt.Sprint("new lines before kill ", kill+1), true, func() (any, error) {
			grow()
			return len(copied()) > before, nil
		})
		w.kill()
		w.begin(s)
	}
	grow()
	w.expect("lines in the topic", lines, func() (any, error) { return len(copied()), nil })
	for i, r := range copied() {
		s.equal(fmt.Sprint("record ", i), string(r.Value), fmt.Sprintf("%q", fmt.Sprint("line ", i)))
	}
}

// compacted asserts that the topics were created with compaction enabled.
func (s *stage) compacted(topics ...string) {
	configs, err := s.admin().DescribeTopicConfigs(s.ctx, topics...)
	s.check(err, "the settings of %v", topics)
	for _, topic := range configs {
		s.check(topic.Err, "the settings of %s", topic.Name)
		for _, c := range topic.Configs {
			if c.Key == "cleanup.policy" {
				s.equal("cleanup.policy of "+topic.Name, c.MaybeValue(), "compact")
			}
		}
	}
}
