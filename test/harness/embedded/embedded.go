// Package embedded runs a broker inside the test process, for tests that do not need the binary. It accepts all options
// of package broker, whereas package duolog only exposes those for application tests.
//
//	b := embedded.Open(t, broker.Options{Partitions: 4})
//	… b.Kafka, b.NameServer …
//	b.Restart()
package embedded

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

const (
	// timeout aborts a hung startup. It is generous for busy machines.
	timeout = 5 * time.Minute

	memorySegment = 16 << 20 // in-memory files are allocated in full on creation
)

// protocols lists the protocols in port order. For old clients, a broker also binds the RocketMQ port minus two, or one
// of the following ports; spare ports prevent collisions with other brokers.
var protocols = []config.Protocol{config.Kafka, config.NameServer, config.HTTP, config.GRPC, config.RocketMQ}

const spare = 6

// Broker is an embedded broker that runs until its test ends.
type Broker struct {
	Kafka, RocketMQ, NameServer, GRPC, HTTP string // bound addresses, stable across restarts

	t       testing.TB
	options config.Options
	node    *broker.Broker
}

// Open runs a broker with all protocols on free ports of 127.0.0.1. Without a directory or file system it stores data
// in memory, and without a logger it discards logs. o.Listeners are additional listeners; Address returns their
// addresses.
func Open(t testing.TB, o config.Options) *Broker {
	t.Helper()
	if o.FS == nil && o.DataDir == "" {
		o.FS = vfs.NewMemory()
		if o.Storage.SegmentBytes == 0 {
			o.Storage.SegmentBytes = memorySegment
		}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	free, err := loopback.FreeAddresses(len(protocols) + spare)
	must.OK(t, err)
	b := &Broker{Kafka: free[0], NameServer: free[1], HTTP: free[2], GRPC: free[3], RocketMQ: free[4], t: t, options: o}
	b.options.Listeners = nil
	for i, protocol := range protocols {
		at, err := netip.ParseAddrPort(free[i])
		must.OK(t, err)
		b.options.Listeners = append(b.options.Listeners,
			config.Listener{Name: string(protocol), Protocol: protocol, Host: at.Addr().String(), Port: int(at.Port())})
	}
	b.options.Listeners = append(b.options.Listeners, o.Listeners...)
	b.open()
	t.Cleanup(b.close)
	return b
}

// Address returns the bound address of a listener.
func (b *Broker) Address(listener string) string {
	for _, a := range b.node.Addresses() {
		if a.Name == listener {
			return a.Bound
		}
	}
	b.t.Fatalf("there is no listener %s", listener)
	return ""
}

func (b *Broker) open() {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var err error
	if b.node, err = broker.Open(ctx, b.options, nil); err != nil {
		b.t.Fatal(err)
	}
}

func (b *Broker) close() {
	if err := b.node.Close(); err != nil {
		b.t.Error(err)
	}
}

// Restart shuts the broker down gracefully and reopens it with its stored data.
func (b *Broker) Restart() {
	b.t.Helper()
	b.close()
	b.open()
}
