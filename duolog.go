// Package duolog embeds a broker in a Go program, for example in a test or next to application code.
//
// The embedded broker is the same node that the duolog binary runs. It serves clients on real sockets on
// 127.0.0.1, so unmodified Kafka and RocketMQ clients can connect to it.
//
//	func TestOrders(t *testing.T) {
//		b := duolog.Start(t)
//		client, err := kgo.NewClient(kgo.SeedBrokers(b.Kafka()), ...)
//		...
//	}
//
// # Lifecycle
//
// [Start] and [Open] return once the broker serves clients, which takes a few milliseconds. [Broker.Close] completes
// in-flight requests and stops all goroutines. A broker created by Start is closed when the test ends. With a data
// directory, acknowledged data survives process restarts; without one, all data is held in memory and lost on exit.
//
// The package reads no configuration files or environment variables. Only the binary does.
package duolog

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/vfs"
)

// Options configures a broker. The zero value runs an in-memory broker on free ports with automatic topic creation.
type Options struct {
	// Dir is the data directory. It is created if missing. If Dir is empty, all data is kept in memory. A directory
	// of an older version keeps its feature level for 24 hours, or until `duolog upgrade finalize`.
	Dir string
	// Partitions is the partition count of topics that are created without one. Default 4.
	Partitions int
	// MaxMessageBytes is the maximum size of a batch or message. Default 4 MiB.
	MaxMessageBytes int
	// NoAutoCreate disables automatic topic creation.
	NoAutoCreate bool
	// Logger receives the broker's log. By default nothing is logged.
	Logger *slog.Logger
}

const (
	defaultPartitions = 4

	memorySegment = 16 << 20 // small in-memory segments keep an empty broker small
	drain         = 5 * time.Second
	startLimit    = time.Minute
)

// Broker is a running embedded broker.
type Broker struct {
	node *broker.Broker
}

// Open starts a broker and returns once it serves clients. It fails if the data directory is in use, is not writable or
// was written by a newer version, or if ctx is done.
func Open(ctx context.Context, o Options) (*Broker, error) {
	options := config.Options{
		DataDir: o.Dir, Listeners: config.DefaultListeners(), DrainTimeout: drain, Version: "embedded",
		Logger: o.Logger,
		Topics: config.TopicOptions{
			Partitions: int32(cmp.Or(o.Partitions, defaultPartitions)), MaxMessageBytes: o.MaxMessageBytes,
		},
		Kafka:    config.KafkaOptions{NoAutoCreate: o.NoAutoCreate},
		RocketMQ: config.RocketMQOptions{NoAutoCreate: o.NoAutoCreate},
	}
	for i := range options.Listeners {
		options.Listeners[i].Port = 0
	}
	options.Kafka.Groups.InitialRebalanceDelay = -1 // tests should not wait for more members
	if o.Dir == "" {
		options.FS, options.Storage.SegmentBytes = vfs.NewMemory(), max(memorySegment, int64(4*o.MaxMessageBytes))
	}
	if o.Logger == nil {
		options.Logger = slog.New(slog.DiscardHandler)
	}
	node, err := broker.Open(ctx, options, nil)
	if err != nil {
		return nil, err
	}
	return &Broker{node}, nil
}

// TB is the subset of testing.TB that Start uses.
type TB interface {
	Helper()
	Fatal(args ...any)
	Error(args ...any)
	Cleanup(f func())
}

// Start opens a broker for a test and closes it when the test ends. The test fails if the broker cannot start. Without
// options, the broker runs in memory.
func Start(t TB, o ...Options) *Broker {
	t.Helper()
	var options Options
	if len(o) > 0 {
		options = o[0]
	}
	ctx, cancel := context.WithTimeout(context.Background(), startLimit)
	defer cancel()
	b, err := Open(ctx, options)
	if err != nil {
		t.Fatal("duolog:", err)
		return nil
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error("duolog:", err)
		}
	})
	return b
}

// Kafka is the address for Kafka clients, host:port.
func (b *Broker) Kafka() string { return b.address(config.Kafka) }

// NameServer is the address for RocketMQ clients' name server setting, host:port.
func (b *Broker) NameServer() string { return b.address(config.NameServer) }

// RocketMQ is the broker address that the name server advertises to RocketMQ clients, host:port.
func (b *Broker) RocketMQ() string { return b.address(config.RocketMQ) }

// GRPC is the address for RocketMQ 5's gRPC clients, host:port.
func (b *Broker) GRPC() string { return b.address(config.GRPC) }

// SchemaRegistry is the URL of the schema registry, http://host:port.
func (b *Broker) SchemaRegistry() string { return "http://" + b.GRPC() }

// HTTP is the address of /healthz, /readyz and /metrics, host:port.
func (b *Broker) HTTP() string { return b.address(config.HTTP) }

func (b *Broker) address(p config.Protocol) string {
	for _, a := range b.node.Addresses() {
		if a.Protocol == p {
			return a.Advertised
		}
	}
	return ""
}

// Failed returns a channel that is closed when the broker fails fatally, for example after a failed write. Err returns
// the cause. The caller must still call Close.
func (b *Broker) Failed() <-chan struct{} { return b.node.Failed() }

// Err returns the error that closed Failed, or nil.
func (b *Broker) Err() error { return b.node.Err() }

// Close stops the broker after waiting up to five seconds for in-flight requests. Further calls do nothing.
func (b *Broker) Close() error { return b.node.Close() }
