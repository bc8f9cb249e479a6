package readme

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/test/harness/node"
)

// terminal runs a long-lived command.
type terminal struct {
	command *exec.Cmd
	output  *screen
	ended   chan error
}

// screen collects output and signals when the node reports that it is ready.
type screen struct {
	mu    sync.Mutex // guards text
	text  bytes.Buffer
	ready chan struct{}
	once  sync.Once
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text.Write(p)
	if strings.Contains(s.text.String(), "\nready in ") {
		s.once.Do(func() { close(s.ready) })
	}
	return len(p), nil
}

func (s *screen) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// commandTimeout allows for commands that compile before they run.
const commandTimeout = 10 * time.Minute

// open starts a long-lived command and waits until it is ready.
func open(command *exec.Cmd) (*terminal, error) {
	t := &terminal{command: command, output: &screen{ready: make(chan struct{})}, ended: make(chan error, 1)}
	line := command.Args[len(command.Args)-1]
	command.SysProcAttr = node.DieWithParent()
	setProcessGroup(command)
	command.Stdout, command.Stderr = t.output, t.output
	if err := t.command.Start(); err != nil {
		return nil, err
	}
	go func() { t.ended <- t.command.Wait() }()
	select {
	case <-t.output.ready:
		fmt.Printf("            $ %s   (goes on)\n", line)
		return t, nil
	case err := <-t.ended:
		return nil, fmt.Errorf("$ %s\n%sexited: %w", line, t.output, err)
	case <-time.After(commandTimeout):
		return nil, errors.Join(fmt.Errorf("$ %s\n%sis not ready", line, t.output), t.command.Process.Kill())
	}
}

// stop sends Ctrl-C.
func (t *terminal) stop() error {
	if t == nil {
		return nil
	}
	if err := interrupt(t.command); err != nil {
		return nil // already stopped
	}
	select {
	case err := <-t.ended:
		if err != nil && err.Error() != "signal: interrupt" { // make waits for the node and then exits with the signal
			return fmt.Errorf("the node exited with an error: %w\n%s", err, t.output)
		}
		return nil
	case <-time.After(commandTimeout):
		return errors.Join(errors.New("timed out waiting for the node to exit"), t.command.Process.Kill())
	}
}
