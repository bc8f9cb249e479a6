package bench

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/duolog/duolog/test/harness/node"
)

// toolRecords is the number of records that a tool writes or reads in one run.
const toolRecords = 1_000_000

// A tool is a third-party Kafka client with its default settings. It replaces the generator in a load, whose arguments
// then only say whether it produces or consumes, and name the topic.
type tool struct {
	name  string
	class string   // the Java class to run; kcat if empty
	args  []string // followed by the address and the topic
	lines bool     // reads records from standard input
	// report matches the number of records and their rate in the output. Without it, the whole run is timed.
	report *regexp.Regexp
}

var (
	javaProducer = &tool{
		name: "ProducerPerformance", class: "org.apache.kafka.tools.ProducerPerformance",
		args:   words(fmt.Sprint("--record-size 1000 --throughput -1 --num-records ", toolRecords)),
		report: regexp.MustCompile(`(?m)^(\d+) records sent, ([\d.]+) records/sec .* 99\.9th`),
	}
	// The rate is fetch.nMsg.sec, which excludes the time to join the group.
	javaConsumer = &tool{
		name: "ConsumerPerformance", class: "org.apache.kafka.tools.ConsumerPerformance",
		args:   words(fmt.Sprint("--num-records ", toolRecords)),
		report: regexp.MustCompile(`(?m)^\d[^,]*(?:,[^,]*){3}, (\d+)(?:,[^,]*){4}, ([\d.]+)$`),
	}
	kcatProducer = &tool{name: "kcat -P", args: words("-P"), lines: true}
	kcatConsumer = &tool{
		name: "kcat -C", args: append(words(fmt.Sprint("-C -q -o beginning -c ", toolRecords)), "-f", ""),
	}
)

// run runs the tool once on a topic that exists.
func (t *tool) run(ctx context.Context, s settings, v *server, topic string) (measured, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	line := slices.Concat([]string{s.installed.Kcat}, t.args, []string{"-b", v.kafka, "-t", topic})
	if t.class != "" {
		// The heap size is that of Kafka's start scripts.
		line = slices.Concat([]string{"java", "-Xmx512m", "-XX:+UseG1GC", "-cp", s.installed.Kafka + "/*", t.class},
			t.args, []string{"--bootstrap-server", v.kafka, "--topic", topic})
		if t == javaConsumer {
			line = append(line, "--group", rand.Text())
		}
	}
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.SysProcAttr = node.DieWithParent()
	if t.lines {
		cmd.Stdin = recordLines()
	}
	began := time.Now()
	if err := cmd.Run(); err != nil {
		return measured{}, fmt.Errorf("%s: %s: %w: %s", v.name, t.name, err, &stderr)
	}
	m := measured{clientCPU: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}
	m.Description = t.name
	m.Records = toolRecords
	m.Seconds = time.Since(began).Seconds()
	m.PerSecond = toolRecords / m.Seconds
	if err := t.parse(stdout.String(), &m); err != nil {
		return measured{}, fmt.Errorf("%s: %w: %s%s", v.name, err, &stdout, &stderr)
	}
	return m, nil
}

// parse takes the result from the tool's own report, if it prints one. Java's tools exit with 0 after a timeout.
func (t *tool) parse(output string, m *measured) error {
	if t.report == nil {
		return nil
	}
	found := t.report.FindStringSubmatch(output)
	if found == nil {
		return fmt.Errorf("%s printed no result", t.name)
	}
	m.Records, _ = strconv.ParseInt(found[1], 10, 64) // both matched as numbers
	m.PerSecond, _ = strconv.ParseFloat(found[2], 64)
	if m.Records < toolRecords || m.PerSecond == 0 {
		return fmt.Errorf("%s transferred %d of %d records", t.name, m.Records, toolRecords)
	}
	m.Seconds = float64(m.Records) / m.PerSecond
	return nil
}

// recordLines returns toolRecords lines of 1000 bytes.
func recordLines() io.Reader {
	const linesPerBlock = 1000
	block := bytes.Repeat(append(bytes.Repeat([]byte("x"), 1000), '\n'), linesPerBlock)
	blocks := make([]io.Reader, toolRecords/linesPerBlock)
	for i := range blocks {
		blocks[i] = bytes.NewReader(block)
	}
	return io.MultiReader(blocks...)
}
