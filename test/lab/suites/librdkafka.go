package suites

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
)

// librdkafka selects tests by space-separated numbers. Only tests that need a real broker run; the others use a mock.
type librdkafka struct{ numbers string }

// conf is a file that the tests read.
func (at folders) conf() string { return filepath.Join(at.own, "test.conf") }

// kafkaScripts are the scripts of the Apache Kafka distribution that the tests call.
var kafkaScripts = map[string]string{
	"kafka-run-class.sh": `exec java -Xmx256m -Dlog4j2.level=ERROR -cp "$CLASSPATH:$(dirname "$0")/../libs/*" "$@"`,
	"kafka-topics.sh":    `exec "$(dirname "$0")/kafka-run-class.sh" org.apache.kafka.tools.TopicCommand "$@"`,
	"kafka-acls.sh":      `exec "$(dirname "$0")/kafka-run-class.sh" org.apache.kafka.tools.AclCommand "$@"`,
}

// kafka returns a directory laid out like the Kafka distribution.
func (at folders) kafka() string { return filepath.Join(at.own, "kafka") }

func (at folders) layKafka(jars string) error {
	bin := filepath.Join(at.kafka(), "bin")
	if err := errors.Join(os.RemoveAll(at.kafka()), os.MkdirAll(bin, 0o755),
		os.Symlink(jars, filepath.Join(at.kafka(), "libs"))); err != nil {
		return err
	}
	for name, script := range kafkaScripts {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			return err
		}
	}
	return nil
}

// rdkafkaBroker is the version of Kafka whose features the tests expect.
const rdkafkaBroker = "4.3.1"

// processes is how many test numbers run concurrently. They are mostly idle.
const processes = 4

func (librdkafka) build(ctx context.Context, at folders) (version string, err error) {
	home, err := clients.Install(ctx, clients.Librdkafka, filepath.Join(at.cache, "clients"), os.Stdout)
	if err != nil {
		return "", err
	}
	if err := errors.Join(os.RemoveAll(at.source()), os.Symlink(home.Librdkafka, at.source()),
		at.layKafka(home.Kafka)); err != nil {
		return "", err
	}
	header, err := os.ReadFile(filepath.Join(home.Librdkafka, "src/rdkafka.h"))
	if err != nil {
		return "", err
	}
	var code int // 0xMMmmrrpp
	_, text, _ := bytes.Cut(header, []byte("#define RD_KAFKA_VERSION "))
	if _, err := fmt.Sscan(string(text), &code); err != nil {
		return "", fmt.Errorf("librdkafka's version: %w", err)
	}
	return fmt.Sprintf("v%d.%d.%d", code>>24, code>>16&0xff, code>>8&0xff), nil
}

// run runs each number in its own process, because a test timeout terminates the process.
func (l librdkafka) run(ctx context.Context, at folders, r run) (map[string]string, error) {
	only, err := regexp.Compile(r.only)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(at.conf(), []byte("bootstrap.servers="+r.brokers+"\n"), 0o644); err != nil {
		return nil, err
	}
	log, err := os.Create(r.log)
	if err != nil {
		return nil, err
	}
	results := map[string]string{}
	var mu sync.Mutex // guards log, results and err
	var workers sync.WaitGroup
	next := make(chan string)
	for range processes {
		workers.Go(func() {
			for number := range next {
				output, ended := runNumber(ctx, at, number, r.env)
				mu.Lock()
				_, written := log.Write(output)
				err = errors.Join(err, written)
				maps.Copy(results, rdkafkaResults(number, output, ended))
				mu.Unlock()
			}
		})
	}
	for number := range strings.FieldsSeq(l.numbers) {
		if only.MatchString(number) {
			next <- number
		}
	}
	close(next)
	workers.Wait()
	return results, errors.Join(err, log.Close(), ctx.Err())
}

// runNumber runs the tests of one number and returns their output.
func runNumber(ctx context.Context, at folders, number string, env []string) ([]byte, error) {
	test := exec.CommandContext(ctx, "./test-runner", "-L", "-p1")
	test.Dir = filepath.Join(at.source(), "tests")
	// With CI=true the tests use longer timeouts.
	test.Env = slices.Concat(env, []string{"TESTS=" + number, "RDKAFKA_TEST_CONF=" + at.conf(),
		"KAFKA_PATH=" + at.kafka(),
		"TEST_KAFKA_VERSION=" + rdkafkaBroker, "CI=true", "LD_LIBRARY_PATH=../src:../src-cpp"})
	test.SysProcAttr = node.DieWithParent()
	return test.CombinedOutput()
}

// rdkafkaBegin and rdkafkaEnd match a test's output. A failed test prints no end line.
var (
	rdkafkaBegin = regexp.MustCompile(`= Running test (\S+) =`)
	rdkafkaEnd   = regexp.MustCompile(`= Test (\S+) (PASSED|SKIPPED) =`)
)

// rdkafkaResults parses the results of one number's process. ended is nil if the process exited successfully. A number
// counts as skipped if none of its tests ran because they target other brokers.
func rdkafkaResults(number string, output []byte, ended error) map[string]string {
	results := map[string]string{}
	for _, m := range rdkafkaBegin.FindAllSubmatch(output, -1) {
		results[string(m[1])] = "FAIL"
	}
	for _, m := range rdkafkaEnd.FindAllSubmatch(output, -1) {
		results[string(m[1])] = string(m[2][:4])
	}
	if len(results) == 0 {
		results[number] = "SKIP"
	}
	if ended != nil && !slices.Contains(slices.Collect(maps.Values(results)), "FAIL") {
		// the process failed outside any test
		for test := range results {
			results[test] = "FAIL"
		}
	}
	return results
}
