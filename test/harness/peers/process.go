package peers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/duolog/duolog/test/harness/node"
)

// Process is a running server.
type Process struct {
	Name    string
	Address string // where clients reach it
	Log     string // the file with what it said

	command *exec.Cmd
	env     []string
	exited  chan struct{} // closed when it is gone and exit is set
	exit    error
}

// startTimeout is how long a server may take to answer connections, stopTimeout how long to end.
const (
	startTimeout = 4 * time.Minute
	stopTimeout  = 30 * time.Second
)

// start runs a JVM in dir and waits until something accepts connections at address.
func start(ctx context.Context, name, address, dir string, env, args []string) (*Process, error) {
	p := &Process{Name: name, Address: address, Log: filepath.Join(dir, name+".out"), env: env, exited: make(chan struct{})}
	log, err := os.Create(p.Log)
	if err != nil {
		return nil, err
	}
	p.command = exec.Command("java", args...)
	p.command.Dir, p.command.Env = dir, append(os.Environ(), env...)
	p.command.Stdout, p.command.Stderr = log, log
	p.command.SysProcAttr = node.DieWithParent()
	err = p.command.Start()
	_ = log.Close() // the process has its own
	if err != nil {
		return nil, err
	}
	go func() {
		p.exit = p.command.Wait()
		close(p.exited)
	}()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := p.accepts(ctx); err != nil {
		_ = p.command.Process.Kill() // it may be gone
		<-p.exited
		return nil, err
	}
	return p, nil
}

// Again starts a server that has stopped, as it was.
func (p *Process) Again(ctx context.Context) (*Process, error) {
	return start(ctx, p.Name, p.Address, p.command.Dir, p.env, p.command.Args[1:])
}

// PID is the process id.
func (p *Process) PID() int { return p.command.Process.Pid }

// accepts waits until the address takes a connection.
func (p *Process) accepts(ctx context.Context) error {
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	for {
		conn, err := net.Dial("tcp", p.Address)
		if err == nil {
			return conn.Close()
		}
		select {
		case <-again.C:
		case <-p.exited:
			return fmt.Errorf("%s ended before it took connections: %w; it said: %s", p.Name, p.exit, p.tail())
		case <-ctx.Done():
			return fmt.Errorf("%s does not take connections: %w; it said: %s", p.Name, ctx.Err(), p.tail())
		}
	}
}

// tail is the end of what the server said.
func (p *Process) tail() []byte {
	text, _ := os.ReadFile(p.Log) // only ever part of another error
	return bytes.TrimSpace(text[max(0, len(text)-4000):])
}

// Stop ends the server as a supervisor does, and by force when it takes too long.
func (p *Process) Stop() error {
	_ = p.command.Process.Signal(syscall.SIGTERM) // it may be gone
	select {
	case <-p.exited:
		return nil
	case <-time.After(stopTimeout):
		_ = p.command.Process.Kill()
		<-p.exited
		return fmt.Errorf("%s did not stop within %v", p.Name, stopTimeout)
	}
}

// StopAll ends servers at once; those that are nil never ran.
func StopAll(all []*Process) error {
	errs := make([]error, len(all))
	var stopping sync.WaitGroup
	for i, p := range all {
		if p != nil {
			stopping.Go(func() { errs[i] = p.Stop() })
		}
	}
	stopping.Wait()
	return errors.Join(errs...)
}

// port is the wanted one, or, if that is 0, one that nobody listens on now.
func port(wanted int) (int, error) {
	if wanted != 0 {
		return wanted, nil
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	return l.Addr().(*net.TCPAddr).Port, l.Close()
}
