package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/duolog/duolog/cmd/duolog/workload"
	"github.com/duolog/duolog/test/harness/node"
)

// A server is one that is measured.
type server struct {
	name                    string
	kafka, nameServer, grpc string   // addresses, as far as it has them
	open                    string   // where kafka is secured: an address of Kafka's protocol that is not
	flags                   []string // that the generator needs to connect
	jvm                     bool
	restless                bool   // it takes a tenth of a processor when idle
	dir                     string // its files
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

// resident is the memory that its nodes have.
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

// alone runs one server's turn while the restless ones among the others stand still.
func (v *server) alone(all []*server, run func() (measured, error)) (m measured, err error) {
	for _, other := range all {
		if other == v || !other.restless {
			continue
		}
		if err := syscall.Kill(other.pids[0], syscall.SIGSTOP); err != nil {
			return m, err
		}
		defer func() { err = errors.Join(err, syscall.Kill(other.pids[0], syscall.SIGCONT)) }()
	}
	return run()
}

const ours = "duolog"

// serverOf is running nodes of ours.
func serverOf(nodes ...*node.Node) *server {
	first := nodes[0]
	v := &server{name: ours, kafka: first.Kafka, nameServer: first.NameServer, grpc: first.GRPC, stop: func() error { return node.StopAll(nodes) }}
	for _, n := range nodes {
		v.pids = append(v.pids, n.PID())
	}
	return v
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
	rss       int64         // afterwards
}

func (m *measured) cpuPerMillion() float64 { return m.cpu.Seconds() / float64(max(m.Records, 1)) * 1e6 }

// bench runs the generator against a server, which finds the disk idle: who does not wait for it leaves a gigabyte to be written in the
// next one's turn.
func (s settings) bench(ctx context.Context, v *server, args ...string) (measured, error) {
	syscall.Sync()
	before, err := v.cpu()
	if err != nil {
		return measured{}, err
	}
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, cmp.Or(s.generator, s.binary), v.command(args)...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = &stdout, &stderr, node.DieWithParent()
	if err := cmd.Run(); err != nil {
		return measured{}, fmt.Errorf("%s: %v: %w: %s", v.name, args, err, &stderr)
	}
	var m measured
	if err := json.Unmarshal(stdout.Bytes(), &m.Result); err != nil {
		return measured{}, fmt.Errorf("%s: %v: %w: %s", v.name, args, err, &stdout)
	}
	after, err := v.cpu()
	if err != nil {
		return measured{}, err
	}
	m.cpu, m.clientCPU = after-before, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()
	m.rss, err = v.resident()
	return m, err
}
