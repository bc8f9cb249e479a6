package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/cmd/duolog/workload"
	"github.com/duolog/duolog/test/harness/node"
)

// A server is a running broker under test.
type server struct {
	name                    string
	kafka, nameServer, grpc string   // addresses; empty if not supported
	http                    []string // of the duolog nodes
	open                    string   // an unsecured Kafka address, if kafka is secured
	flags                   []string // generator flags needed to connect
	clientBy                []string // command prefix that pins the generator
	jvm                     bool
	busyWhenIdle            bool // uses a tenth of a CPU when idle, so it is suspended while other servers run
	stopped                 bool
	stub                    bool   // the null broker or the bare broker
	dir                     string // data directory
	pids                    []int  // of its nodes
	stop                    func() error
}

// cpu is the processor time that its nodes have used.
func (v *server) cpu() (sum time.Duration, err error) {
	for _, pid := range v.pids {
		used, err := node.CPUOf(pid)
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// resident returns the total resident memory of the server's nodes.
func (v *server) resident() (sum int64, err error) {
	for _, pid := range v.pids {
		now, _, err := node.MemoryOf(pid)
		if err != nil {
			return 0, err
		}
		sum += now
	}
	return sum, nil
}

const ours = "duolog"

// serverOf wraps running duolog nodes as a server.
func serverOf(nodes ...*node.Node) *server {
	first := nodes[0]
	v := &server{name: ours, kafka: first.Kafka, nameServer: first.NameServer, grpc: first.GRPC, stop: func() error {
		return node.StopAll(nodes)
	}}
	for _, n := range nodes {
		v.pids, v.http = append(v.pids, n.PID()), append(v.http, n.HTTP)
	}
	return v
}

// startLab runs the server in a new process of this program, so that its CPU time is measured separately. It waits for
// the address that is bound last.
func (v *server) startLab(ctx context.Context, last string, args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self, append([]string{"bench"}, args...)...)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, node.DieWithParent()
	cmd.Env = append(os.Environ(), "GOGC=400") // same as a node with a small heap
	if err := cmd.Start(); err != nil {
		return err
	}
	v.pids = []int{cmd.Process.Pid}
	v.stop = func() error {
		err := cmd.Process.Kill()
		_ = cmd.Wait() // reports the kill signal
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		if conn, err := net.Dial("tcp", last); err == nil {
			return conn.Close()
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			_ = v.stop() // it may have exited
			return fmt.Errorf("%s is not accepting connections: %w", v.name, ctx.Err())
		}
	}
}

// command is the generator's command line for a load on this server.
func (v *server) command(args []string) []string {
	address := v.kafka
	if slices.Contains(args, "rocketmq") {
		address = v.nameServer
	}
	args = slices.Concat([]string{"bench"}, args, v.flags, []string{"--bootstrap", address, "--quiet", "-o", "json"})
	if i := slices.Index(args, grpcAddress); i >= 0 {
		args[i] = v.grpc
	}
	return args
}

// measured is one run of a load against a server.
type measured struct {
	workload.Result
	cpu       time.Duration // of the server
	clientCPU time.Duration // of the generator
	pinned    bool          // the generator had one CPU
	rss       int64         // afterwards
}

func (m *measured) cpuPerMillion() float64 { return m.cpu.Seconds() / float64(max(m.Records, 1)) * 1e6 }

// bench runs the generator against a server.
func (s settings) bench(ctx context.Context, v *server, args ...string) (measured, error) {
	return v.measure(1, func() (measured, error) { return s.generate(ctx, v, args) })
}

// runLoad runs a load's clients against a server.
func (s settings) runLoad(ctx context.Context, v *server, l *load, args []string) (measured, error) {
	client := func() (measured, error) { return s.generate(ctx, v, args) }
	if l.tool != nil {
		topic := args[slices.Index(args, "--topic")+1]
		if args[0] == "produce" { // the generator creates the topic
			if _, err := s.generate(ctx, v, words("produce --records 1 --topic "+topic)); err != nil {
				return measured{}, err
			}
		}
		client = func() (measured, error) { return l.tool.run(ctx, s, v, topic) }
	}
	return v.measure(max(l.readers, 1), client)
}

// measure runs clients side by side and adds up their results. It syncs the disk first, because a server without fsync
// leaves a gigabyte of writeback for the next server's run.
func (v *server) measure(clients int, client func() (measured, error)) (measured, error) {
	syscall.Sync()
	before, err := v.cpu()
	if err != nil {
		return measured{}, err
	}
	runs := make([]measured, clients)
	var all errgroup.Group
	for i := range runs {
		all.Go(func() (err error) {
			runs[i], err = client()
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return measured{}, err
	}
	m := runs[0]
	for _, other := range runs[1:] {
		m.Records += other.Records
		m.Bytes += other.Bytes
		m.clientCPU += other.clientCPU
		m.Seconds = max(m.Seconds, other.Seconds)
		m.PerSecond = float64(m.Records) / m.Seconds
	}
	after, err := v.cpu()
	if err != nil {
		return measured{}, err
	}
	m.cpu = after - before
	m.rss, err = v.resident()
	return m, err
}

// generate runs the generator once.
func (s settings) generate(ctx context.Context, v *server, args []string) (measured, error) {
	var stdout, stderr bytes.Buffer
	line := slices.Concat(v.clientBy, []string{cmp.Or(s.generator, s.binary)}, v.command(args))
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.SysProcAttr = node.DieWithParent()
	if err := cmd.Run(); err != nil {
		return measured{}, fmt.Errorf("%s: %v: %w: %s", v.name, args, err, &stderr)
	}
	m := measured{pinned: v.clientBy != nil, clientCPU: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}
	if err := json.Unmarshal(stdout.Bytes(), &m.Result); err != nil {
		return measured{}, fmt.Errorf("%s: %v: %w: %s", v.name, args, err, &stdout)
	}
	return m, nil
}
