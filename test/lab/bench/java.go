package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/node"
)

// javaPrograms runs Apache RocketMQ's benchmark programs against Apache RocketMQ, duolog and the null broker in turn.
func (s settings) javaPrograms(ctx context.Context) (text string, err error) {
	contenders := []contender{{"RocketMQ, ASYNC_FLUSH", rocketMQ("ASYNC_FLUSH")}, ourAsync, ourSync, bareSync, null}
	t := table{part: part{
		title: "RocketMQ benchmark programs", servers: contenders,
		pairs: slices.Concat(defaults, []pair{{bareSync.name, 3, 0}, limit(4)}),
		method: "Each program runs until JIT compilation settles and is then measured for ten seconds. Apache " +
			"RocketMQ gets a warm-up run.",
	}}
	servers, stop, err := s.startServers(ctx, &t)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, stop()) }()
	for _, p := range programs {
		for i := 0; p.backlog && i < len(servers); i++ {
			if !servers[i].supports(&p.load) {
				continue
			}
			if err := preload(ctx, servers[i].nameServer); err != nil {
				return "", fmt.Errorf("%s: %w", servers[i].name, err)
			}
		}
		runs, err := s.drive(ctx, servers, &p)
		if err != nil {
			return "", err
		}
		t.loads, t.runs = append(t.loads, p.load), append(t.runs, runs)
	}
	return t.markdown(), nil
}

// A program is a class in org.apache.rocketmq.example.benchmark, named by the first argument of its load.
type program struct {
	load
	backlog bool           // consumes the preloaded backlog, with a new group each run
	rate    *regexp.Regexp // matches the rate in its output
	line    int            // the output line to measure; earlier lines cover JIT warm-up
}

var programs = []program{
	{
		load{name: "send 1000 B, 64 synchronous threads", args: words("Producer -t bench -w 64 -s 1000"), bare: true},
		false, sendRate, 4,
	},
	{
		load{name: "push consumer, 100 B sent in batches of 32", args: words("Consumer -t backlog -p false")}, true,
		consumeRate, 3,
	},
}

// warmUp returns how long a program runs before the measured ten seconds.
func (p *program) warmUp() time.Duration { return time.Duration(p.line-1) * 10 * time.Second }

// Every ten seconds the programs print the rate of acknowledged or consumed messages over the last nine, excluding
// failures.
var (
	sendRate    = regexp.MustCompile(`Send TPS: (\d+) `)
	consumeRate = regexp.MustCompile(`Consume TPS: (\d+) `)
)

// drive runs a program against each server in turn and returns the runs by server and round. The first server is Apache
// RocketMQ, which gets an extra warm-up run.
func (s settings) drive(ctx context.Context, servers []*server, p *program) (runs [][]measured, err error) {
	runs, apache := make([][]measured, len(servers)), servers[0]
	defer func() { err = errors.Join(err, resumeAll(ctx, servers)) }()
	for turn := -1; turn < s.rounds*len(servers); turn++ {
		i := max(turn, 0) % len(servers)
		v := servers[i]
		if !v.supports(&p.load) {
			continue
		}
		syscall.Sync()
		if err = v.isolate(ctx, servers); err == nil && v == apache && p.backlog {
			err = startAtBacklog(ctx, apache.nameServer, groupOf(turn+1))
		}
		if err != nil {
			return nil, err
		}
		m, err := p.run(ctx, v, s.javaArgs(p, v, turn+1))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.name, err)
		}
		m.log(p.name, v)
		if turn >= 0 {
			runs[i] = append(runs[i], m)
		}
	}
	return runs, nil
}

// javaArgs returns the arguments that start a program. Each consumer run uses its own group.
func (s settings) javaArgs(p *program, v *server, turn int) []string {
	args := slices.Concat([]string{"-Xms512m", "-Xmx512m", "-XX:+UseG1GC", "-Duser.home=" + s.dir, "-cp",
		s.installed.RocketMQ + "/*",
		"org.apache.rocketmq.example.benchmark." + p.args[0], "-n", v.nameServer}, p.args[1:])
	if p.backlog {
		args = append(args, "-g", groupOf(turn))
	}
	return args
}

func groupOf(turn int) string { return fmt.Sprint("bench", turn) }

// startAtBacklog positions a new group at the first message of the backlog. By default Apache RocketMQ starts there
// only while that message is in the page cache, and otherwise at the end (ConsumerManageProcessor.queryConsumerOffset).
func startAtBacklog(ctx context.Context, nameServer, group string) error {
	c, err := client.Dial(ctx, nameServer)
	if err != nil {
		return err
	}
	queues, err := c.Queues(ctx, "backlog")
	for _, q := range queues {
		err = errors.Join(err, c.StartGroup(ctx, q, group, 0))
	}
	return errors.Join(err, c.Close())
}

// run starts the program and returns the rate from the measured output line. CPU time is counted from the previous line
// to that one.
func (p *program) run(ctx context.Context, v *server, args []string) (measured, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "java", args...)
	cmd.SysProcAttr = node.DieWithParent()
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return measured{}, err
	}
	if err := cmd.Start(); err != nil {
		return measured{}, err
	}
	defer func() {
		_ = cmd.Process.Kill() // it never exits by itself
		_ = cmd.Wait()
	}()
	var said strings.Builder
	var began time.Time
	var before [2]time.Duration
	at := 0
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		said.WriteString(lines.Text() + "\n")
		found := p.rate.FindStringSubmatch(lines.Text())
		if found == nil {
			continue
		}
		at++
		if at < p.line-1 {
			continue
		}
		var now [2]time.Duration
		for i, pid := range []int{v.pids[0], cmd.Process.Pid} {
			if now[i], err = node.CPUOf(pid); err != nil {
				return measured{}, err
			}
		}
		if began.IsZero() {
			began, before = time.Now(), now
			continue
		}
		m := measured{cpu: now[0] - before[0], clientCPU: now[1] - before[1]}
		if m.PerSecond, err = strconv.ParseFloat(found[1], 64); err != nil {
			return m, err
		}
		if m.PerSecond == 0 {
			return m, fmt.Errorf("the program made no progress; output: %s", &said)
		}
		m.Description, m.Records = p.args[0], int64(m.PerSecond*time.Since(began).Seconds())
		m.rss, err = v.resident()
		return m, err
	}
	return measured{}, fmt.Errorf("the program exited; output: %s", &said)
}

// backlog is the number of preloaded messages, more than the consumers read in 30 seconds. They are sent in batches,
// because single sends would take minutes.
const (
	backlog = 10_240_000
	batch   = 32
)

func preload(ctx context.Context, nameServer string) error {
	p, err := rocketmq.NewProducer(producer.WithGroupName("preload"),
		producer.WithNameServer(primitive.NamesrvAddr{nameServer}),
		producer.WithInstanceName("preload "+nameServer), producer.WithCompressMsgBodyOverHowmuch(4<<20),
		producer.WithSendMsgTimeout(20*time.Second))
	if err != nil {
		return err
	}
	if err := p.Start(); err != nil {
		return err
	}
	defer func() { _ = p.Shutdown() }() // all sends have completed
	var senders errgroup.Group
	const at = 16 // concurrent senders
	for range at {
		senders.Go(func() error {
			for range backlog / batch / at {
				messages := make([]*primitive.Message, batch)
				for i := range messages {
					messages[i] = primitive.NewMessage("backlog", make([]byte, 100))
					// as Java clients do
					messages[i].WithProperty(primitive.PropertyUniqueClientMessageIdKeyIndex, primitive.CreateUniqID())
				}
				if _, err := p.SendSync(ctx, messages...); err != nil {
					return fmt.Errorf("the backlog: %w", err)
				}
			}
			return nil
		})
	}
	return senders.Wait()
}
