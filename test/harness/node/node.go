package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Options configures a node.
type Options struct {
	Binary    string   // default: the binary that Main compiled
	Within    []string // wrapper command that execs the node, such as "ip netns exec NAME"; default none
	DataDir   string
	Listeners string    // default: all protocols on free ports of 127.0.0.1
	Args      []string  // additional flags of `duolog start`
	Env       []string  // added to the environment
	Log       io.Writer // receives a copy of the node's standard error; may be nil
	Older     bool      // the binary is an older build, which may lack gRPC
	MQTT      bool      // adds an MQTT listener on a free port, unless Listeners has one
}

// shardPorts is the number of ports reserved after a ROCKETMQ listener, one per shard.
const shardPorts = 6

// shortForwarding keeps tests from waiting for RocketMQ clients to refresh their routes whenever they stop a node.
const shortForwarding = "DUOLOG_ROCKETMQ_SHUTDOWN_FORWARD_MS=500"

// FreeListeners returns listeners for all client protocols on FreeAddresses.
func FreeListeners() (string, error) {
	a, err := FreeAddresses(5 + shardPorts)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("PLAINTEXT://%s,NAMESRV://%s,HTTP://%s,GRPC://%s,ROCKETMQ://%s", a[0], a[1], a[2], a[3], a[4]),
		nil
}

// Node is a running process of the binary.
type Node struct {
	Kafka, RocketMQ, NameServer, GRPC, MQTT, HTTP string        // bound addresses
	Ready                                         time.Duration // time from process start to the ready line

	options Options
	process *exec.Cmd
	log     *tail
	exited  chan struct{} // closed when the process has exited and exit is set
	exit    error
}

// Start runs a node and waits for its ready line. If ctx is done or the node exits first, the error includes the node's
// standard error.
func Start(ctx context.Context, o Options) (*Node, error) {
	if o.Listeners == "" {
		var err error
		if o.Listeners, err = FreeListeners(); err != nil {
			return nil, err
		}
	}
	if o.MQTT && !strings.Contains(o.Listeners, "MQTT://") {
		free, err := FreeAddresses(1)
		if err != nil {
			return nil, err
		}
		host, _, _ := strings.Cut(o.Listeners[strings.Index(o.Listeners, "//")+2:], ":") // that of the first listener
		o.Listeners += ",MQTT://" + strings.Replace(free[0], "127.0.0.1", host, 1)
	}
	if o.Binary == "" {
		o.Binary = Binary
	}
	if o.Older {
		o.Listeners = strings.Join(slices.DeleteFunc(strings.Split(o.Listeners, ","), func(l string) bool {
			return strings.HasPrefix(l, "GRPC://")
		}), ",")
	}
	argv := o.argv()
	n := &Node{
		options: o, process: exec.Command(argv[0], argv[1:]...), log: &tail{also: o.Log}, exited: make(chan struct{}),
	}
	// Older binaries reject the variable.
	n.process.Env = append(slices.DeleteFunc(os.Environ(), func(e string) bool { return e == noProfile }), o.Env...)
	if o.Binary == Binary && strings.Contains(o.Listeners, "CONTROLLER://") {
		n.process.Env = append(n.process.Env, shortForwarding)
	}
	n.process.Stderr = n.log
	n.process.SysProcAttr = DieWithParent()
	stdout, err := n.process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := n.process.Start(); err != nil {
		return nil, err
	}
	ready := make(chan string, 1)
	go n.follow(stdout, ready)
	select {
	case line := <-ready:
		n.Ready = time.Since(began)
		return n, n.readAddresses(line)
	case <-n.exited:
		return nil, fmt.Errorf("node exited before it was ready: %w; stderr: %s", n.exit, n.Log())
	case <-ctx.Done():
		n.Kill()
		return nil, fmt.Errorf("node was not ready in time: %w; stderr: %s", ctx.Err(), n.Log())
	}
}

// follow reads standard output until the process exits.
func (n *Node) follow(stdout io.Reader, ready chan<- string) {
	lines := bufio.NewScanner(stdout)
	for lines.Scan() {
		if line := lines.Text(); strings.HasPrefix(line, "ready ") {
			ready <- line
			break
		}
	}
	_, _ = io.Copy(io.Discard, stdout) // returns when the process exits
	n.exit = n.process.Wait()
	close(n.exited)
}

// readAddresses parses the addresses from "ready in 84 ms PLAINTEXT=127.0.0.1:9092 …".
func (n *Node) readAddresses(line string) error {
	var listeners []string
	for _, field := range strings.Fields(line) {
		name, address, ok := strings.Cut(field, "=")
		if !ok {
			continue
		}
		listeners = append(listeners, name+"://"+address)
		switch name {
		case "PLAINTEXT":
			n.Kafka = address
		case "ROCKETMQ":
			n.RocketMQ = address
		case "NAMESRV":
			n.NameServer = address
		case "GRPC":
			n.GRPC = address
		case "MQTT":
			n.MQTT = address
		case "HTTP":
			n.HTTP = address
		}
	}
	if len(listeners) == 0 {
		return fmt.Errorf("ready line contains no address: %q", line)
	}
	n.options.Listeners = strings.Join(listeners, ",")
	return nil
}

// Again returns the options that restart the node on the same ports.
func (n *Node) Again() Options { return n.options }

// PID is the process id.
func (n *Node) PID() int { return n.process.Process.Pid }

// Exited returns a channel that is closed when the process has exited.
func (n *Node) Exited() <-chan struct{} { return n.exited }

// Log returns the tail of the node's standard error.
func (n *Node) Log() string { return n.log.String() }

// Kill sends SIGKILL and waits for the process to exit.
func (n *Node) Kill() {
	_ = n.process.Process.Kill() // fails only if the process has exited
	<-n.exited
}

// Pause sends SIGSTOP to simulate a hung machine.
func (n *Node) Pause() error { return n.process.Process.Signal(syscall.SIGSTOP) }

// Resume continues a paused process.
func (n *Node) Resume() error { return n.process.Process.Signal(syscall.SIGCONT) }

// stopTimeout is how long Stop lets a node forward requests and drain before it kills it.
const stopTimeout = 70 * time.Second

// Stop sends SIGTERM and waits for the process to exit. An unclean exit is an error.
func (n *Node) Stop() error {
	if err := n.process.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-n.exited:
	case <-time.After(stopTimeout):
		n.Kill()
		return fmt.Errorf("node did not stop within %v; stderr: %s", stopTimeout, n.Log())
	}
	if n.exit != nil {
		return fmt.Errorf("node exited: %w; stderr: %s", n.exit, n.Log())
	}
	return nil
}

// tailBytes is how much of a node's standard error is kept.
const tailBytes = 64 << 10

// tail is a writer that retains the last tailBytes bytes.
type tail struct {
	mu   sync.Mutex // guards kept
	kept []byte
	also io.Writer
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	t.kept = append(t.kept, p...)
	if over := len(t.kept) - tailBytes; over > 0 {
		t.kept = append(t.kept[:0], t.kept[over:]...)
	}
	t.mu.Unlock()
	if t.also != nil {
		return t.also.Write(p)
	}
	return len(p), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.kept)
}
