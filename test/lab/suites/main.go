package suites

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

// timeout is how long one suite may take.
const timeout = 20 * time.Minute

type options struct{ binary, cache, only, run, peer string }

// Run runs the suites.
func Run(ctx context.Context, args []string) error {
	var o options
	f := flag.NewFlagSet("suites", flag.ExitOnError)
	f.StringVar(&o.binary, "binary", "bin/duolog", "the nodes' binary")
	f.StringVar(&o.cache, "cache", ".cache/suites", "where the suites are built and their logs are kept")
	f.StringVar(&o.only, "only", "", "run only suites whose names start with this: "+strings.Join(names(), ", "))
	f.StringVar(&o.run, "run", "", "run only the tests that match this regular expression")
	f.StringVar(&o.peer, "peer", "", "start and test this Apache broker instead: kafka")
	_ = f.Parse(args) // exits on error
	return runAll(ctx, o)
}

func names() []string {
	var all []string
	for _, s := range suites {
		all = append(all, s.name)
	}
	return all
}

func runAll(ctx context.Context, o options) (failed error) {
	cache, err := filepath.Abs(o.cache)
	if err != nil {
		return err
	}
	o.cache = cache
	if o.peer != "" && o.peer != "kafka" {
		return fmt.Errorf("-peer %s: only kafka is supported", o.peer)
	}
	found := false
	for i := range suites {
		if !strings.HasPrefix(suites[i].name, o.only) {
			continue
		}
		found = true
		if err := suites[i].check(ctx, o); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", suites[i].name, err))
		}
	}
	if !found {
		return fmt.Errorf("unknown suite %q", o.only)
	}
	return failed
}

// check runs one suite against fresh nodes.
func (s *suite) check(ctx context.Context, o options) (err error) {
	at := folders{cache: o.cache, own: filepath.Join(o.cache, s.name)}
	if err := os.MkdirAll(at.own, 0o755); err != nil {
		return err
	}
	version, err := s.tests.build(ctx, at)
	if err != nil {
		return err
	}
	data, err := os.MkdirTemp("", "duolog-suites-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(data)) }()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	prepare := s.startDuolog
	if o.peer != "" {
		prepare = s.startKafka
	}
	r, stop, err := prepare(ctx, o, at, data)
	defer func() { err = errors.Join(err, stop()) }()
	if err != nil {
		return err
	}
	r.only, r.log = o.run, filepath.Join(at.own, "log")
	results, err := s.tests.run(ctx, at, r)
	if err != nil {
		return fmt.Errorf("%w; see %s", err, r.log)
	}
	fmt.Printf("%s %s   log %s\n", s.name, version, r.log)
	return s.report(results, o.run != "")
}

// startDuolog starts a cluster and its proxy, and returns the run configuration for the tests. The caller must call
// stop, even on error.
func (s *suite) startDuolog(
	ctx context.Context, o options, at folders, data string,
) (_ run, stop func() error, err error) {
	stop = func() error { return nil }
	var front *proxy
	var reported []string
	if s.proxied {
		if front, err = newProxy(ctx, o.cache, s.nodes); err != nil {
			return run{}, stop, err
		}
		reported = front.listens
	}
	nodes, err := startCluster(ctx, node.Options{Binary: o.binary, DataDir: data, Args: s.settings}, s.nodes, reported,
		s.logins)
	if err != nil {
		return run{}, stop, err
	}
	stop = nodes.stop
	if !s.proxied {
		return s.newRun(nodes.addresses(), nodes.logins, ""), stop, nil
	}
	docker, err := serveDocker(ctx, at.own, nodes)
	if err != nil {
		return run{}, stop, err
	}
	if err := front.start(ctx, nodes.addresses()); err != nil {
		return run{}, stop, err
	}
	stop = func() error {
		front.stop()
		return nodes.stop()
	}
	r := s.newRun(nodes.addresses(), nodes.logins, front.api)
	r.env = append(r.env, docker, "PATH="+at.own+string(os.PathListSeparator)+os.Getenv("PATH"))
	return r, stop, nil
}

// startKafka does the same for Apache Kafka, which uses the same setting names.
func (s *suite) startKafka(
	ctx context.Context, o options, _ folders, data string,
) (_ run, stop func() error, err error) {
	stop = func() error { return nil }
	if s.proxied {
		return run{}, stop, errors.New("the suite stops nodes, which is supported only for duolog")
	}
	home, err := clients.Install(ctx, clients.Kafka, filepath.Join(o.cache, "clients"), os.Stdout)
	if err != nil {
		return run{}, stop, err
	}
	var settings []string
	for _, flag := range s.settings {
		settings = append(settings, strings.ReplaceAll(strings.TrimPrefix(flag, "--"), "-", "."))
	}
	nodes, err := peers.StartKafkaCluster(ctx, home, data, s.nodes, settings...)
	if err != nil {
		return run{}, stop, err
	}
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.Address)
	}
	return s.newRun(addresses, nil, ""), func() error { return peers.StopAll(nodes) }, nil
}

// newRun returns a run for the given nodes, SASL listeners and toxiproxy address.
func (s *suite) newRun(nodes, logins []string, proxy string) run {
	r := run{brokers: strings.Join(nodes, ","), env: os.Environ()}
	for variable, value := range s.env {
		r.env = append(r.env, variable+"="+strings.NewReplacer("ADDRESSES", r.brokers, "PROXY", proxy, "LOGINS",
			strings.Join(logins, ",")).Replace(value))
	}
	return r
}
