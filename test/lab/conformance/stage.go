package conformance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// stage is a scenario's environment: the broker, the clients and unique names. Like testing.T, it stops the scenario at
// the first failed check and must be used from the scenario's goroutine.
type stage struct {
	ctx    context.Context
	runner *runner
	name   string
	dir    string

	transcript bytes.Buffer
	cleanup    []func()
	finished   bool
	failure    string
}

// leave runs when the scenario ends, whether it passed, failed or panicked.
func (s *stage) leave() {
	if !s.finished && s.failure == "" {
		s.failure = fmt.Sprintf("the scenario panicked: %v", recover())
	}
	for i := len(s.cleanup) - 1; i >= 0; i-- {
		s.cleanup[i]()
	}
}

// atEnd registers f to run when the scenario ends.
func (s *stage) atEnd(f func()) { s.cleanup = append(s.cleanup, f) }

// fatal ends the scenario as failed.
func (s *stage) fatal(format string, args ...any) {
	s.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// check fails the scenario if err is not nil.
func (s *stage) check(err error, doing string, args ...any) {
	if err != nil {
		s.fatal("%s: %v", fmt.Sprintf(doing, args...), err)
	}
}

// equal fails the scenario if got is not want.
func (s *stage) equal(description string, got, want any) {
	if !reflect.DeepEqual(got, want) {
		s.fatal("%s: expected\n%v\ngot\n%v", description, want, got)
	}
}

// contains fails the scenario if text lacks one of the parts.
func (s *stage) contains(description, text string, parts ...string) {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			s.fatal("%s: expected to find\n%s\nin\n%s", description, part, text)
		}
	}
}

// lacks fails the scenario if text contains one of the parts.
func (s *stage) lacks(description, text string, parts ...string) {
	for _, part := range parts {
		if strings.Contains(text, part) {
			s.fatal("%s: expected not to find\n%s\nin\n%s", description, part, text)
		}
	}
}

// matches fails the scenario if a pattern does not match text. ^ and $ match at line boundaries.
func (s *stage) matches(description, text string, patterns ...string) {
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(text) {
			s.fatal("%s: expected a match of\n%s\nin\n%s", description, pattern, text)
		}
	}
}

// own returns a topic or group name that is unique to this scenario.
func (s *stage) own(name string) string { return s.name + s.runner.tag + "-" + name }

// file writes a file into the scenario's folder and returns its path.
func (s *stage) file(name, content string) string {
	path := filepath.Join(s.dir, name)
	s.check(os.WriteFile(path, []byte(content), 0o600), "write %s", name)
	return path
}

// result is the output and exit code of a program.
type result struct {
	stdout, stderr string
	code           int
}

// all returns standard output followed by standard error.
func (r result) all() string { return r.stdout + r.stderr }

// run runs a program and waits for it to exit.
func (s *stage) run(stdin, program string, args ...string) result {
	cmd := exec.CommandContext(s.ctx, program, args...)
	var stdout, stderr bytes.Buffer
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	r := result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
	shown := strings.ReplaceAll(strings.Join(args, " "), s.runner.installed.Dir, "…")
	fmt.Fprintf(&s.transcript, "$ %s %s   → exit %d\n%s%s", filepath.Base(program), shown, r.code, clip(r.stdout),
		clip(r.stderr))
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		s.fatal("%s: %v", program, err)
	}
	if err := s.ctx.Err(); err != nil {
		s.fatal("%s %s timed out: %v", filepath.Base(program), shown, err)
	}
	return r
}

// must runs a program that must succeed.
func (s *stage) must(stdin, program string, args ...string) result {
	r := s.run(stdin, program, args...)
	if r.code != 0 {
		s.fatal("%s: expected exit code 0, got %d: %s", filepath.Base(program), r.code, clip(r.all()))
	}
	return r
}

// clip truncates long output.
func clip(text string) string {
	const maxLen = 4000
	if len(text) > maxLen {
		return text[:maxLen/2] + "\n…\n" + text[len(text)-maxLen/2:]
	}
	return text
}

// franz returns a franz-go client for scenario setup and verification.
func (s *stage) franz(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(s.runner.kafka), kgo.ClientID("conformance")},
		opts...)...)
	s.check(err, "franz-go")
	s.atEnd(client.Close)
	return client
}

// admin returns an admin client for scenario setup and verification.
func (s *stage) admin() *kadm.Client { return kadm.NewClient(s.franz()) }

// newTopic creates a topic and waits until its partitions have leaders. Apache Kafka responds before they do.
func (s *stage) newTopic(name string, partitions int32) string {
	topic := s.own(name)
	admin := s.admin()
	forever := "-1" // the samples are older than the default retention, and one scenario triggers a retention pass
	_, err := admin.CreateTopic(s.ctx, partitions, 1, map[string]*string{"retention.ms": &forever}, topic)
	s.check(err, "create %s", topic)
	s.until(topic+" has leaders", func() bool {
		seen, err := admin.ListTopics(s.ctx, topic)
		s.check(err, "look for %s", topic)
		led := 0
		for _, p := range seen[topic].Partitions {
			if p.Err == nil && p.Leader >= 0 {
				led++
			}
		}
		return led == int(partitions)
	})
	return topic
}

// until polls a condition until it is true.
func (s *stage) until(description string, holds func() bool) {
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for !holds() {
		select {
		case <-again.C:
		case <-s.ctx.Done():
			s.fatal("waiting until %s: %v", description, s.ctx.Err())
		}
	}
}

// duolog runs a duolog command that must succeed.
func (s *stage) duolog(args ...string) string {
	return s.must("", s.runner.binary, append(args, "--bootstrap", s.runner.kafka)...).stdout
}
