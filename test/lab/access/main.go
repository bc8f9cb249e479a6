package access

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/test/harness/clients"
)

const (
	folder    = "test/lab/access/"
	originals = folder + "originals.txt"
	timeout   = 45 * time.Minute
)

// lab holds the state of one run against one broker.
type lab struct {
	dir       string // temporary directory
	installed *clients.Installation
	secrets   *secrets
	listeners map[string]string // addresses of the broker's listeners, by name
	stops     []func() error    // cleanup functions
}

// Run runs all attempts.
func Run(ctx context.Context, args []string) (err error) {
	f := flag.NewFlagSet("access", flag.ExitOnError)
	binary := f.String("binary", "bin/duolog", "path to the duolog binary")
	cache := f.String("cache", ".cache/conformance", "directory in which the clients are installed")
	peer := f.String("peer", "", "record the results of this Apache broker in "+originals+": kafka or rocketmq")
	only := f.String("only", "", "comma-separated list of clients to run")
	_ = f.Parse(args) // exits on error
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	text, err := os.ReadFile(originals)
	if err != nil {
		return err
	}
	l := &lab{listeners: map[string]string{}}
	defer func() {
		for _, stop := range slices.Backward(l.stops) {
			err = errors.Join(err, stop())
		}
	}()
	if err := l.start(ctx, *peer, *binary, *cache); err != nil {
		return err
	}
	tries, got, err := l.tryAll(ctx, *only)
	if err != nil {
		return err
	}
	want := parseTable(string(text))
	if *peer != "" {
		maps.Copy(want, got)
		return os.WriteFile(originals, want.text(), 0o644)
	}
	return errors.Join(compare(tries, got, want), l.checkStored(ctx, tries))
}

func (l *lab) start(ctx context.Context, peer, binary, cache string) (err error) {
	scope := clients.Clients
	if peer == "rocketmq" {
		scope = clients.Servers
	}
	if l.installed, err = clients.Install(ctx, scope, cache, os.Stdout); err != nil {
		return err
	}
	if l.dir, err = os.MkdirTemp("", "duolog-access-"); err != nil {
		return err
	}
	l.stops = append(l.stops, func() error { return os.RemoveAll(l.dir) })
	if l.secrets, err = newSecrets(l.dir); err != nil {
		return err
	}
	switch peer {
	case "":
		return l.startNode(ctx, binary)
	case "kafka":
		return l.startKafka(ctx)
	case "rocketmq":
		return l.startRocketMQ(ctx)
	}
	return fmt.Errorf("invalid -peer %s: must be kafka or rocketmq", peer)
}

func (l *lab) tryAll(ctx context.Context, only string) (all []attempt, got table, err error) {
	got = table{}
	for _, c := range l.clients() {
		var tries []attempt
		for _, w := range c.methods {
			if address, ok := l.listeners[w.listener]; ok {
				tries = append(tries, attemptsOf(c.name, w.listener, w.mechanism, address, l.secrets)...)
			}
		}
		if len(tries) == 0 || only != "" && !slices.Contains(strings.Split(only, ","), c.name) {
			continue
		}
		began := time.Now()
		codes, err := c.write(ctx, tries)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", c.name, err)
		}
		for i, t := range tries {
			got.set(t.row(), t.topic, c.outcome(codes[i]))
		}
		all = append(all, tries...)
		fmt.Printf("%-20s %4d attempts %7d ms\n", c.name, len(tries), time.Since(began).Milliseconds())
	}
	if len(all) == 0 {
		return nil, nil, errors.New("no client matches -only")
	}
	return all, got, nil
}

func compare(tries []attempt, got, want table) error {
	var failures []error
	same := 0
	for _, t := range tries {
		switch ours, original := got[t.row()][t.topic], want[t.row()][t.topic]; {
		case ours != t.expected(original):
			failures = append(failures,
				fmt.Errorf("%s, topic %s: got %s, Apache result is %q", t.row(), t.topic, ours, original))
		case ours == original:
			same++
		}
	}
	fmt.Printf("%d attempts: %d match Apache, %d differ intentionally, %d failed\n", len(tries), same,
		len(tries)-same-len(failures), len(failures))
	return errors.Join(failures...)
}
