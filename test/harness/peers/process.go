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
	Address string // client address
	Second  string // the address that {second} stands for in Kafka's settings
	Log     string // path of the output file

	command *exec.Cmd
	env     []string
	exited  chan struct{} // closed when the process has exited and exit is set
	exit    error
}

// startTimeout limits the wait for a server to accept connections, stopTimeout the wait for it to exit.
const (
	startTimeout = 4 * time.Minute
	stopTimeout  = 30 * time.Second
)

// start runs a JVM in dir and waits until address accepts connections.
func start(ctx context.Context, name, address, dir string, env, args []string) (*Process, error) {
	return startCommand(ctx, name, address, dir, env, append([]string{"java"}, args...))
}

// startCommand is start for any program.
func startCommand(ctx context.Context, name, address, dir string, env, argv []string) (*Process, error) {
	p := &Process{
		Name: name, Address: address, Log: filepath.Join(dir, name+".out"), env: env, exited: make(chan struct{}),
	}
	log, err := os.Create(p.Log)
	if err != nil {
		return nil, err
	}
	p.command = exec.Command(argv[0], argv[1:]...)
	p.command.Dir, p.command.Env = dir, append(os.Environ(), env...)
	p.command.Stdout, p.command.Stderr = log, log
	p.command.SysProcAttr = node.DieWithParent()
	err = p.command.Start()
	_ = log.Close() // the process has its own descriptor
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
		_ = p.command.Process.Kill() // it may have exited
		<-p.exited
		return nil, err
	}
	return p, nil
}

// Again restarts a stopped server with the same configuration.
func (p *Process) Again(ctx context.Context) (*Process, error) {
	return startCommand(ctx, p.Name, p.Address, p.command.Dir, p.env, p.command.Args)
}

// PID is the process id.
func (p *Process) PID() int { return p.command.Process.Pid }

// accepts waits until the address accepts a connection.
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
			return fmt.Errorf("%s exited before accepting connections: %w; output: %s", p.Name, p.exit, p.tail())
		case <-ctx.Done():
			return fmt.Errorf("%s does not accept connections: %w; output: %s", p.Name, ctx.Err(), p.tail())
		}
	}
}

// tail returns the end of the server's output.
func (p *Process) tail() []byte {
	text, _ := os.ReadFile(p.Log) // best effort, for an error message
	return bytes.TrimSpace(text[max(0, len(text)-4000):])
}

// Stop stops the server gracefully, and kills it after stopTimeout.
func (p *Process) Stop() error {
	_ = p.command.Process.Signal(syscall.SIGTERM) // it may have exited
	select {
	case <-p.exited:
		return nil
	case <-time.After(stopTimeout):
		_ = p.command.Process.Kill()
		<-p.exited
		return fmt.Errorf("%s did not stop within %v", p.Name, stopTimeout)
	}
}

// Kill ends the server without a shutdown.
func (p *Process) Kill() {
	_ = p.command.Process.Kill() // it may have exited
	<-p.exited
}

// StopAll stops servers concurrently and skips nil entries.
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

// port returns wanted, or a free port if wanted is 0.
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
