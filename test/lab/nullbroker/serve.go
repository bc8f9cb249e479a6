package nullbroker

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"log/slog"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

// Command is the name of the lab's command that runs Run.
const Command = "null-broker"

// Run serves until ctx is canceled.
func Run(ctx context.Context, args []string) error {
	f := flag.NewFlagSet(Command, flag.ExitOnError)
	kafka := f.String("kafka", "127.0.0.1:9092", "Kafka listener address")
	rocketMQ := f.String("rocketmq", "127.0.0.1:9876", "RocketMQ listener address, for both name server and broker")
	pem := f.String("pem", "", "PEM file with a certificate and key; enables TLS for Kafka clients")
	file := f.String("log", "", "file to create for storing messages; enables the bare broker")
	syncs := f.Bool("sync", false, "sync the file before every response")
	_ = f.Parse(args) // exits on error
	var log *Log
	if *file != "" {
		var err error
		if log, err = NewLog(*file, logBytes, *syncs); err != nil {
			return err
		}
	}
	b, err := Listen(*kafka, *rocketMQ, *pem, log)
	if err != nil {
		return err
	}
	return b.Serve(ctx)
}

// logBytes exceeds the amount that any load reads.
const logBytes = 1280 << 20

// Broker is a listening null broker.
type Broker struct {
	Kafka, RocketMQ *wire.Listener
	log             *Log
}

// pacedBytes limits buffered requests so that they stay in the CPU caches, as in a duolog node.
const pacedBytes = 24 << 20

// Listen binds both addresses. A PEM file enables TLS for Kafka clients, and a log enables message storage.
func Listen(kafka, rocketMQ, pem string, log *Log) (*Broker, error) {
	quiet := slog.New(slog.DiscardHandler)
	o := wire.Options{Name: "KAFKA", PacedBytes: pacedBytes, Logger: quiet}
	if pem != "" {
		certificate, err := tls.LoadX509KeyPair(pem, pem)
		if err != nil {
			return nil, err
		}
		o.TLS = &wire.TLSOptions{Config: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return &tls.Config{Certificates: []tls.Certificate{certificate}}, nil
		}}
	}
	k, err := wire.Listen(kafka, o)
	if err != nil {
		return nil, err
	}
	r, err := wire.Listen(rocketMQ, remoting.ListenerOptions(wire.Options{Name: "ROCKETMQ", Logger: quiet}))
	if err != nil {
		return nil, errors.Join(err, k.Close(context.Background()))
	}
	return &Broker{k, r, log}, nil
}

// Serve serves clients until ctx is canceled.
func (b *Broker) Serve(ctx context.Context) error {
	kafka, err := newKafka(b.log)
	if err != nil {
		return err
	}
	rocketMQ, err := remoting.NewServer(newRocketMQ(b.log), remoting.DefaultOptions())
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	if b.log != nil {
		g.Go(func() error { return b.log.run(ctx) })
	}
	for l, serve := range map[*wire.Listener]wire.Handler{b.Kafka: kafka.Serve, b.RocketMQ: rocketMQ.Serve} {
		g.Go(func() error { return l.Serve(serve) })
		g.Go(func() error {
			<-ctx.Done()
			_ = l.Close(ctx) // it reports the closed connections, which is expected
			return nil
		})
	}
	return g.Wait()
}
