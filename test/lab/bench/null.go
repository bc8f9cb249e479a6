package bench

import (
	"context"
	"path/filepath"

	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/lab/nullbroker"
)

// The null broker runs alongside the real brokers. It gives an upper bound on any broker's advantage over the Apache
// brokers with this client and machine. The bare broker gives that bound for a broker that only stores messages in a
// file.
var (
	bareAsync   = contender{"bare broker", bareBroker()}
	bareSync    = contender{"bare broker that syncs", bareBroker("-sync")}
	null        = contender{nullName, nullBroker}
	securedNull = contender{nullName, securedNullBroker}
)

const nullName = "null broker"

// limit returns the column that compares the null broker, a part's last server, with its first server.
func limit(index int) pair { return pair{"limit: " + nullName, index, 0} }

// limits returns the columns that compare a part's last three servers, starting at index, with its first server.
func limits(index int) []pair {
	return []pair{{bareAsync.name, index, 0}, {bareSync.name, index + 1, 0}, limit(index + 2)}
}

// supports reports whether a server can run a load. The null broker has no disk and does not deliver produced records
// to consumers.
func (v *server) supports(l *load) bool {
	switch v.name {
	case nullName:
		return !l.cold && l.args[0] != "latency" && l.args[0] != "delay"
	case bareAsync.name:
		return l.bare
	case bareSync.name:
		return l.bare && l.args[0] != "consume"
	}
	return true
}

func bareBroker(flags ...string) starter {
	return func(ctx context.Context, s settings) (*server, error) {
		return startNull(ctx, append(flags, "-log", filepath.Join(s.dir, "log"))...)
	}
}

func nullBroker(ctx context.Context, _ settings) (*server, error) { return startNull(ctx) }

func securedNullBroker(ctx context.Context, s settings) (*server, error) {
	l, err := newSecuredListener(s.dir)
	if err != nil {
		return nil, err
	}
	v, err := startNull(ctx, "-pem", filepath.Join(s.dir, "node.pem"))
	if err == nil {
		v.flags = l.flags
	}
	return v, err
}

func startNull(ctx context.Context, flags ...string) (*server, error) {
	at, err := node.FreeAddresses(2)
	if err != nil {
		return nil, err
	}
	v := &server{name: nullName, stub: true, kafka: at[0], nameServer: at[1]}
	return v, v.startLab(ctx, v.nameServer,
		append([]string{nullbroker.Command, "-kafka", v.kafka, "-rocketmq", v.nameServer}, flags...))
}
