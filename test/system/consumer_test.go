//go:build !race

package system

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/node"
)

var (
	changes  = flag.Int("changes", 2, "number of times a RocketMQ consumer joins, leaves or is killed")
	messages = flag.Int("messages", 200, "number of messages that fail until they are dead-lettered")
)

// openForConsumers starts a broker with a long lock expiry. Members renew their locks every 300 ms, but may stall on a
// busy machine and must not lose their queues.
func openForConsumers(t *testing.T) *testBroker {
	return openTestBroker(t, config.Options{RocketMQ: config.RocketMQOptions{LockExpiry: 12 * time.Second}})
}

// role returns the configuration of the i-th member.
func (w *testBroker) role(i int) role {
	return role{NameServer: w.nameServer, Group: group, Topic: topic, Name: fmt.Sprint("member-", i)}
}

// delivery is a message that a member received.
type delivery struct {
	member *consumerProcess
	queue  int
	offset int64
	body   string
}

// consumerProcess controls a rocketmq-client-go consumer in a separate process. The consumer reports each message to
// the test and waits for a verdict, so no history is lost when it is killed.
type consumerProcess struct {
	name    string
	process *exec.Cmd
	done    chan struct{} // closed when the process has exited and its last message was handled

	mu    sync.Mutex // guards stdin
	stdin io.WriteCloser
}

// join starts a member. judge is called concurrently for each message.
func join(t *testing.T, r role, judge func(delivery) string) *consumerProcess {
	t.Helper()
	text, err := json.Marshal(r)
	must.OK(t, err)
	m := &consumerProcess{name: r.Name, process: exec.Command(os.Args[0]), done: make(chan struct{})}
	m.process.Env = append(os.Environ(), roleVariable+"="+string(text))
	m.process.Stderr = os.Stderr
	m.process.SysProcAttr = node.DieWithParent()
	if m.stdin, err = m.process.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	stdout, err := m.process.StdoutPipe()
	must.OK(t, err)
	must.OK(t, m.process.Start())
	go m.follow(stdout, judge)
	t.Cleanup(m.crash)
	return m
}

func (m *consumerProcess) follow(stdout io.Reader, judge func(delivery) string) {
	defer close(m.done)
	var queried sync.WaitGroup
	lines := bufio.NewScanner(stdout)
	for lines.Scan() {
		fields := strings.SplitN(lines.Text(), " ", 4)
		d := delivery{member: m}
		if len(fields) != 4 {
			continue // the client also logs to standard output
		}
		if _, err := fmt.Sscan(fields[1]+" "+fields[2], &d.queue, &d.offset); err != nil {
			continue
		}
		d.body = fields[3]
		queried.Go(func() { m.send(fields[0] + " " + judge(d)) })
	}
	queried.Wait()
	_ = m.process.Wait() // it may have been killed
}

func (m *consumerProcess) send(line string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, _ = io.WriteString(m.stdin, line+"\n") // it may have exited
}

// leave shuts the consumer down gracefully.
func (m *consumerProcess) leave() {
	m.send("leave")
	<-m.done
}

func (m *consumerProcess) crash() {
	_ = m.process.Process.Kill() // it may have exited
	<-m.done
}
