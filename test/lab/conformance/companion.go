package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"time"

	"github.com/duolog/duolog/test/harness/node"
)

// A companion is a background process that runs until it is killed or the scenario ends.
type companion struct {
	s       *stage
	name    string
	log     string // path of the output file
	command *exec.Cmd
	exited  chan struct{} // closed when the process exits
}

// waitTimeout limits each wait for a companion. On an idle machine, no step takes a fifth of it.
const waitTimeout = 3 * time.Minute

// launch starts a command as a companion. Its output is appended to a log file shared by all companions of that name.
func (s *stage) launch(name string, command *exec.Cmd) *companion {
	c := &companion{
		s: s, name: name, log: filepath.Join(s.dir, name+".log"), command: command, exited: make(chan struct{}),
	}
	log, err := os.OpenFile(c.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	s.check(err, "a log for %s", name)
	command.Stdout, command.Stderr = log, log
	if command.SysProcAttr == nil {
		command.SysProcAttr = node.DieWithParent()
	}
	err = command.Start()
	_ = log.Close() // the child process has its own descriptor
	s.check(err, "start %s", name)
	fmt.Fprintf(&s.transcript, "$ %s … &   → pid %d\n", filepath.Base(command.Path), command.Process.Pid)
	go func() {
		_ = command.Wait() // most are killed
		close(c.exited)
	}()
	s.atEnd(c.kill)
	return c
}

// launchJVM starts a class from the ecosystem jars.
func (s *stage) launchJVM(name, class string, args ...string) *companion {
	return s.launch(name, exec.Command("java", s.launcher(s.runner.installed.Ecosystem+"/*", class, args...)...))
}

// launcher returns the java arguments that run class with args, using the flags of s.jvm and a heap large enough for a
// server.
func (s *stage) launcher(classes, class string, args ...string) []string {
	return append([]string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx400m", "-Dfile.encoding=UTF-8",
		"-Dlog4j2.level=WARN",
		"-cp", classes, class}, args...)
}

// kill sends SIGKILL and waits for the process to exit.
func (c *companion) kill() {
	_ = c.command.Process.Kill() // fails only if the process has already exited
	<-c.exited
}

// expect polls look until it returns want, and fails if the companion exits first. look returns an error while the
// value is not yet available.
func (c *companion) expect(description string, want any, look func() (any, error)) {
	if problem := c.s.await(description, want, look, c.exited); problem != "" {
		said, _ := os.ReadFile(c.log) // used only in the failure message
		c.s.fatal("%s; output of %s:\n%s", problem, c.name, clip(string(said)))
	}
}

// eventually is like expect, without a companion.
func (s *stage) eventually(description string, want any, look func() (any, error)) {
	if problem := s.await(description, want, look, nil); problem != "" {
		s.fatal("%s", problem)
	}
}

// await polls look until it returns want. It returns a failure message if it gives up.
func (s *stage) await(description string, want any, look func() (any, error), ended <-chan struct{}) string {
	again, late := time.NewTicker(100*time.Millisecond), time.NewTimer(waitTimeout)
	defer again.Stop()
	defer late.Stop()
	for {
		got, err := look()
		if err == nil && reflect.DeepEqual(got, want) {
			return ""
		}
		if err != nil {
			got = err
		}
		reason := ""
		select {
		case <-again.C:
			continue
		case <-ended:
			reason = "the program exited"
		case <-late.C:
			reason = fmt.Sprint("timed out after ", waitTimeout)
		case <-s.ctx.Done():
			reason = s.ctx.Err().Error()
		}
		return fmt.Sprintf("%s: expected\n%v\ngot\n%v\n%s", description, want, got, reason)
	}
}
