package conformance

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A shell is one JVM that runs mqadmin commands against one cluster (programs/mqadmin).
type shell struct {
	in   io.Writer
	out  *bufio.Reader
	vars map[string]string // values of the $name variables in steps
	log  io.Writer         // receives all commands and their output
}

// monitorLog is a logback config that prints the reports of startMonitoring.
const monitorLog = `<configuration>
<appender name="out" class="org.apache.rocketmq.logging.ch.qos.logback.core.ConsoleAppender"><encoder><pattern>%m%n</pattern></encoder></appender>
<logger name="org.apache.rocketmq.tools.monitor" level="INFO"><appender-ref ref="out"/></logger>
<root level="OFF"/>
</configuration>`

// startShell starts a shell in the directory $dir for the name server $namesrv. It is killed when ctx is done.
func startShell(ctx context.Context, classPath string, vars map[string]string, log io.Writer) (*shell, error) {
	dir := vars["dir"]
	for name, content := range map[string]string{
		"log.xml": monitorLog, "topics.json": `[{"topicName":"listed","readQueueNums":2,"writeQueueNums":2}]`,
		"groups.json": `[{"groupName":"audit","retryMaxTimes":7}]`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			return nil, err
		}
	}
	cmd := exec.CommandContext(ctx, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m",
		"-Duser.home="+dir, "-Djava.io.tmpdir="+dir, "-Drocketmq.home.dir="+dir,
		"-Drmq.logback.configurationFile="+filepath.Join(dir, "log.xml"), "-Drocketmq.namesrv.addr="+
			vars["namesrv"], "-cp", classPath, "Shell")
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = cmd.Wait() }) // it was killed
	return &shell{in, bufio.NewReader(out), vars, log}, nil
}

func (s *shell) expand(text string) string {
	return os.Expand(text, func(name string) string { return s.vars[name] })
}

// run returns a command's output. "cat FILE" prints a file.
func (s *shell) run(line string) (output string, err error) {
	defer func() { fmt.Fprintf(s.log, "$ %s\n%s\n", s.expand(line), output) }()
	if name, ok := strings.CutPrefix(line, "cat "); ok {
		content, err := os.ReadFile(s.expand(name))
		return string(content), err
	}
	if _, err := fmt.Fprintln(s.in, s.expand(strings.ReplaceAll(line, " ", "\t"))); err != nil {
		return "", err
	}
	output, err = s.out.ReadString(0)
	return strings.TrimSuffix(output, "\x00"), err
}

// A step is a command and patterns for its output. A pattern that begins with ! must not match. Named groups become
// variables.
type step struct {
	line  string
	want  []string
	await bool // the command is read-only and is retried until its output matches
}

func do(line string, want ...string) step  { return step{line, want, false} }
func see(line string, want ...string) step { return step{line, want, true} }

// awaitLimit allows for JVM startup on a busy machine and for the clients' 30 s heartbeat interval.
const awaitLimit = 3 * time.Minute

// play runs steps until one fails and returns the last output.
func (s *shell) play(steps []step) (output string, err error) {
	for _, st := range steps {
		for began := time.Now(); ; <-time.After(time.Second) {
			if output, err = s.run(st.line); err != nil {
				return output, fmt.Errorf("%s: %w", st.line, err)
			}
			if err = s.verify(st, output); err == nil {
				break
			}
			if !st.await || time.Since(began) > awaitLimit {
				return output, err
			}
		}
	}
	return output, nil
}

// verify checks a step's output. mqadmin has no exit status and prints exceptions instead.
func (s *shell) verify(st step, output string) error {
	want := st.want
	if !slices.Contains(want, "Exception") {
		want = slices.Concat(want, []string{`!Exception(:|$)`})
	}
	for _, pattern := range want {
		text, absent := strings.CutPrefix(s.expand(pattern), "!")
		re := regexp.MustCompile("(?m)" + text)
		match := re.FindStringSubmatch(output)
		if (match == nil) != absent {
			return fmt.Errorf("%s: output does not match %s", st.line, pattern)
		}
		for i, value := range match {
			s.vars[re.SubexpNames()[i]] = value
		}
	}
	return nil
}
