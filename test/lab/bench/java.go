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

// javaPrograms lets Apache RocketMQ's own benchmark programs drive it, us and the null broker in turns.
func (s settings) javaPrograms(ctx context.Context) (text string, err error) {
	contenders := []contender{{"RocketMQ, ASYNC_FLUSH", rocketMQ("ASYNC_FLUSH")}, ourAsync, ourSync, bareSync, null}
	t := table{part: part{
		title: "RocketMQ's own benchmark programs", servers: contenders, pairs: slices.Concat(defaults, []pair{{bareSync.name, 3, 0}, limit(4)}),
		method: "Each program runs until it has compiled itself, and ten seconds more, which count. Apache RocketMQ has a turn beforehand to warm up.",
	}}
	servers, stop, err := s.enterAll(ctx, &t)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, stop()) }()
	for _, p := range programs {
		for i := 0; p.backlog && i < len(servers); i++ {
			if !servers[i].takes(&p.load) {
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

// A program is one of org.apache.rocketmq.example.benchmark; its load's first argument names it.
type program struct {
	load
	backlog bool           // it reads what preload has written, each time as a new group
	rate    *regexp.Regexp // in what it prints
	line    int            // the one that counts: before it the program compiles itself
}

var programs = []program{
	{load{name: "send 1000 B, 64 threads that wait", args: words("Producer -t bench -w 64 -s 1000"), bare: true}, false, sendRate, 4},
	{load{name: "push consumer, 100 B sent in batches of 32", args: words("Consumer -t backlog -p false")}, true, consumeRate, 3},
}

// compiling is how long a program runs before the ten seconds that count.
func (p *program) compiling() time.Duration { return time.Duration(p.line-1) * 10 * time.Second }

// What the programs print every ten seconds, of the nine before: what was acknowledged or consumed, and not what failed.
var (
	sendRate    = regexp.MustCompile(`Send TPS: (\d+) `)
	consumeRate = regexp.MustCompile(`Consume TPS: (\d+) `)
)

// drive lets a program drive the servers in turns, and returns the runs by server and round. The first server is Apache RocketMQ, which
// has one more turn to warm up.
func (s settings) drive(ctx context.Context, servers []*server, p *program) (runs [][]measured, err error) {
	runs, apache := make([][]measured, len(servers)), servers[0]
	defer func() { err = errors.Join(err, resumeAll(ctx, servers)) }()
	for turn := -1; turn < s.rounds*len(servers); turn++ {
		i := max(turn, 0) % len(servers)
		v := servers[i]
		if !v.takes(&p.load) {
			continue
		}
		syscall.Sync()
		if err = v.aloneOf(ctx, servers); err == nil && v == apache && p.backlog {
			err = startAtBacklog(ctx, apache.nameServer, groupOf(turn+1))
		}
		if err != nil {
			return nil, err
		}
		m, err := p.run(ctx, v, s.javaArgs(p, v, turn+1))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.name, err)
		}
		if m.log(p.name, v); turn >= 0 {
			runs[i] = append(runs[i], m)
		}
	}
	return runs, nil
}

// javaArgs start a program. Each turn of a consumer has a group of its own.
func (s settings) javaArgs(p *program, v *server, turn int) []string {
	args := slices.Concat([]string{"-Xms512m", "-Xmx512m", "-XX:+UseG1GC", "-Duser.home=" + s.dir, "-cp", s.home.RocketMQ + "/*",
		"org.apache.rocketmq.example.benchmark." + p.args[0], "-n", v.nameServer}, p.args[1:])
	if p.backlog {
		args = append(args, "-g", groupOf(turn))
	}
	return args
}

func groupOf(turn int) string { return fmt.Sprint("bench", turn) }

// startAtBacklog has a new group begin with the backlog's first message. Apache RocketMQ starts it there by itself only while that is in the page
// cache, and else at the end (ConsumerManageProcessor.queryConsumerOffset).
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

// run starts the program and returns the rate in its line. CPU is counted between that and the line before.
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
		_ = cmd.Process.Kill() // it would go on for ever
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
		if at++; at < p.line-1 {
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
			return m, fmt.Errorf("the program gets nothing done, so there is no ratio; it said: %s", &said)
		}
		m.What, m.Records = p.args[0], int64(m.PerSecond*time.Since(began).Seconds())
		m.rss, err = v.resident()
		return m, err
	}
	return measured{}, fmt.Errorf("the program ended; it said: %s", &said)
}

// backlog is how many messages the consumers find: more than they read in half a minute. They are sent in batches, since each by
// itself would take minutes.
const (
	backlog = 10_240_000
	batch   = 32
)

func preload(ctx context.Context, nameServer string) error {
	p, err := rocketmq.NewProducer(producer.WithGroupName("preload"), producer.WithNameServer(primitive.NamesrvAddr{nameServer}),
		producer.WithInstanceName("preload "+nameServer), producer.WithCompressMsgBodyOverHowmuch(4<<20), producer.WithSendMsgTimeout(20*time.Second))
	if err != nil {
		return err
	}
	if err := p.Start(); err != nil {
		return err
	}
	defer func() { _ = p.Shutdown() }() // everything has its answer
	var senders errgroup.Group
	const at = 16 // a time
	for range at {
		senders.Go(func() error {
			for range backlog / batch / at {
				messages := make([]*primitive.Message, batch)
				for i := range messages {
					messages[i] = primitive.NewMessage("backlog", make([]byte, 100))
					messages[i].WithProperty(primitive.PropertyUniqueClientMessageIdKeyIndex, primitive.CreateUniqID()) // as Java clients do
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
