package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

// mqttLoads are the rows of the MQTT table. The generator's defaults are 1,000 clients, QoS 1 and 128 bytes.
var mqttLoads = []struct{ id, name, args string }{
	{"pairs", "1,000 pairs", "pairs"},
	{"subscriptions-10k", "1,000 pairs, 10,000 subscriptions", "pairs --topics 10000"},
	{"subscriptions-100k", "1,000 pairs, 100,000 subscriptions", "pairs --topics 100000"},
	{"pipelined", "1,000 pairs, 16 messages in flight each", "pairs --in-flight 16"},
	{"persistent", "1,000 pairs, persistent sessions", "pairs --persistent"},
	{"qos0", "1,000 pairs, QoS 0", "pairs --qos 0"},
	{"qos2", "1,000 pairs, QoS 2, persistent sessions", "pairs --qos 2 --persistent"},
	{"fanout", "Fan-out to 1,000 subscribers", "fanout"},
	{"fanin", "Fan-in from 1,000 publishers to 10 shared subscribers", "fanin"},
	{"latency", "1,000 pairs at 5,000 messages/s", "pairs --rate 5000"},
}

const (
	mqttMark = "<!-- mqtt: written by make bench SUITE=mqtt -->\n"
	// mqttListeners is the number of listeners per server. Each has its own range of client ports.
	mqttListeners = 4
	// spareDescriptors are left to a server for its files and listeners.
	spareDescriptors = 3000
	// idleHold lets the memory of the connection setup be reused or released.
	idleHold = 5 * time.Second
)

// MQTT compares duolog with Mosquitto in alternating runs.
func MQTT(ctx context.Context, args []string) (err error) {
	var ids []string
	for _, l := range mqttLoads {
		ids = append(ids, l.id)
	}
	ids = append(ids, "idle")
	var s settings
	f := s.flags("mqtt")
	f.StringVar(&s.cache, "cache", ".cache/conformance", "where Mosquitto is installed")
	f.StringVar(&s.document, "document", "docs/benchmarks.md",
		"the page whose MQTT table a run without -only replaces; empty: only print")
	f.DurationVar(&s.duration, "time", 2*time.Second, "how long each load lasts")
	f.IntVar(&s.rounds, "rounds", 3, "number of rounds per load")
	f.StringVar(&s.only, "only", "", "only these loads, comma separated: "+strings.Join(ids, ", "))
	f.StringVar(&s.args, "args", "", "additional node flags, space separated")
	f.StringVar(&s.profile, "profile", "", "directory for a profile of the node under each load")
	connections := f.Int("connections", 50_000, "idle connections; reduced to fit the descriptor limit")
	_ = f.Parse(args) // exits on error
	if !slices.ContainsFunc(ids, s.wants) {
		return fmt.Errorf("-only %s: the loads are %s", s.only, strings.Join(ids, ", "))
	}
	limit, err := raiseDescriptorLimit()
	if err != nil {
		return err
	}
	if s.installed, err = clients.Install(ctx, clients.Mosquitto, s.cache, progress{}); err != nil {
		return err
	}
	if s.dir, err = os.MkdirTemp(s.dir, "duolog-mqtt-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(s.dir)) }()
	text, err := s.mqttRates(ctx)
	if err != nil {
		return err
	}
	if s.wants("idle") {
		idle, err := s.mqttIdle(ctx, *connections, limit)
		if err != nil {
			return err
		}
		text += idle
	}
	text += fmt.Sprintf("\n%d rounds of %v on %s, with %s.\n", s.rounds, s.duration, time.Now().Format("2006-01-02"),
		machine())
	fmt.Printf("\n%s%s\n", text, ownVersion(s.binary))
	if s.document == "" || s.only != "" {
		return nil
	}
	return replaceSection(s.document, mqttMark, text)
}

// raiseDescriptorLimit makes child processes inherit the hard limit, and returns it.
func raiseDescriptorLimit() (int, error) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0, err
	}
	limit.Cur = min(limit.Max, 1<<20)
	return int(limit.Cur), syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
}

// withMQTTServers runs f with a new Mosquitto and a new duolog node, in that order.
func (s settings) withMQTTServers(ctx context.Context, f func(servers []*server) error) error {
	servers, stop, err := s.startServers(ctx, &table{part: part{servers: []contender{
		{"Mosquitto", startMosquitto}, {ours, startMQTTNode},
	}}})
	if err != nil {
		return err
	}
	return errors.Join(f(servers), stop())
}

func startMosquitto(ctx context.Context, s settings) (*server, error) {
	addresses, err := node.FreeAddresses(mqttListeners)
	if err != nil {
		return nil, err
	}
	p, err := peers.StartMosquitto(ctx, s.installed, s.dir, addresses...)
	if err != nil {
		return nil, err
	}
	return &server{flags: []string{"--addresses", strings.Join(addresses, ",")}, pids: []int{p.PID()}, stop: p.Stop}, nil
}

func startMQTTNode(ctx context.Context, s settings) (*server, error) {
	addresses, err := node.FreeAddresses(mqttListeners)
	if err != nil {
		return nil, err
	}
	o := s.node(s.dir)
	if o.Listeners, err = node.FreeListeners(); err != nil {
		return nil, err
	}
	var protocols []string
	for i, address := range addresses {
		o.Listeners += fmt.Sprintf(",DEVICES%d://%s", i, address)
		protocols = append(protocols, fmt.Sprintf("DEVICES%d:MQTT", i))
	}
	o.Args = append(o.Args, "--listener-security-protocol-map", strings.Join(protocols, ","),
		"--max-connections=1000000")
	n, err := node.Start(ctx, o)
	if err != nil {
		return nil, err
	}
	v := serverOf(n)
	v.flags = []string{"--addresses", strings.Join(addresses, ",")}
	return v, nil
}

// mqttRates measures the loads that publish, and returns their table.
func (s settings) mqttRates(ctx context.Context) (string, error) {
	var b strings.Builder
	b.WriteString("| Workload | Mosquitto | duolog | Ratio (range) | CPU per message, µs | p50, ms | p99, ms |\n" +
		"|---|---:|---:|---:|---:|---:|---:|\n")
	err := s.withMQTTServers(ctx, func(servers []*server) error {
		for _, l := range mqttLoads {
			if !s.wants(l.id) {
				continue
			}
			args, runs := timed(words(l.args), s.duration), make([][]measured, len(servers))
			for round := range s.rounds {
				for turn := range servers {
					i := (turn + round) % len(servers)
					m, err := s.benchMQTT(ctx, servers[i], args)
					if err != nil {
						return err
					}
					m.log(l.id, servers[i])
					runs[i] = append(runs[i], m)
				}
			}
			b.WriteString(mqttRow(l.name, runs[0], runs[1]))
			if err := s.profileMQTT(ctx, servers[1], l.id, words(l.args)); err != nil {
				return err
			}
		}
		return nil
	})
	return b.String(), err
}

func mqttRow(name string, other, own []measured) string {
	of := func(runs []measured, value func(*measured) float64) float64 {
		var all []float64
		for i := range runs {
			all = append(all, value(&runs[i]))
		}
		return median(all)
	}
	both := func(value func(*measured) float64) string {
		return fmt.Sprintf("%.1f / %.1f", of(other, value), of(own, value))
	}
	var ratios []float64
	for i := range own {
		ratios = append(ratios, own[i].PerSecond/other[i].PerSecond)
	}
	rate := func(m *measured) float64 { return m.PerSecond }
	return fmt.Sprintf("| %s | %s | %s | %.2f (%.2f to %.2f) | %s | %s | %s |\n", name, short(of(other, rate)),
		short(of(own, rate)), median(ratios), slices.Min(ratios), slices.Max(ratios), both((*measured).cpuPerMillion),
		both(func(m *measured) float64 { return m.Latency.P50 }),
		both(func(m *measured) float64 { return m.Latency.P99 }))
}

// mqttIdle measures the growth of resident memory per idle connection, on new servers.
func (s settings) mqttIdle(ctx context.Context, wanted, descriptors int) (string, error) {
	count := min(wanted, descriptors-spareDescriptors)
	text := fmt.Sprintf("\n| %d idle connections, one subscription each | Connections/s | Memory per connection, KB |\n"+
		"|---|---:|---:|\n", count)
	err := s.withMQTTServers(ctx, func(servers []*server) error {
		for _, v := range servers {
			before, err := v.resident()
			if err != nil {
				return err
			}
			m, err := s.benchMQTT(ctx, v, timed([]string{"idle", "--clients", fmt.Sprint(count)}, idleHold))
			if err != nil {
				return err
			}
			text += fmt.Sprintf("| %s | %s | %.1f |\n", v.name, short(m.PerSecond),
				float64(m.rss-before)/float64(count)/1000)
		}
		return nil
	})
	if count < wanted {
		text += fmt.Sprintf("\nThe machine's limit of %d descriptors per process does not allow %d connections.\n",
			descriptors, wanted)
	}
	return text, err
}

// usage is a sample of a server's cumulative CPU time and its resident memory.
type usage struct {
	at  time.Time
	cpu time.Duration
	rss int64
}

// benchMQTT is bench without the cost of connecting, subscribing and disconnecting. It samples the server, and keeps
// the interval that the generator reports.
func (s settings) benchMQTT(ctx context.Context, v *server, args []string) (measured, error) {
	var samples []usage
	var sampler errgroup.Group
	done := make(chan struct{})
	sampler.Go(func() error {
		ticker := time.NewTicker(10 * time.Millisecond)
		defer ticker.Stop()
		for last := false; ; {
			cpu, err := v.cpu()
			rss, failed := v.resident()
			samples = append(samples, usage{time.Now(), cpu, rss})
			if last || err != nil || failed != nil {
				return errors.Join(err, failed)
			}
			select {
			case <-ticker.C:
			case <-done:
				last = true
			}
		}
	})
	m, err := s.bench(ctx, v, args...)
	close(done)
	if err = errors.Join(err, sampler.Wait()); err != nil {
		return m, err
	}
	before := func(t time.Time) usage {
		i, _ := slices.BinarySearchFunc(samples, t, func(u usage, t time.Time) int { return u.at.Compare(t) })
		return samples[max(i-1, 0)]
	}
	m.cpu = before(m.Ended).cpu - before(m.Started).cpu
	m.rss = before(m.Ended).rss
	return m, nil
}

// profileMQTT saves a CPU profile of the node in an additional run, if profiles are wanted.
func (s settings) profileMQTT(ctx context.Context, v *server, name string, args []string) error {
	if s.profile == "" {
		return nil
	}
	const setup = 2 * time.Second
	var profiling errgroup.Group
	profiling.Go(func() error {
		time.Sleep(setup)
		return s.saveProfile(ctx, &node.Node{HTTP: v.http[0]}, name)
	})
	_, err := s.bench(ctx, v, timed(args, setup+s.duration)...)
	return errors.Join(err, profiling.Wait())
}
