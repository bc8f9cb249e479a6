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

// Run serves until ctx ends.
func Run(ctx context.Context, args []string) error {
	f := flag.NewFlagSet(Command, flag.ExitOnError)
	kafka := f.String("kafka", "127.0.0.1:9092", "address for Kafka's clients")
	rocketMQ := f.String("rocketmq", "127.0.0.1:9876", "address for RocketMQ's clients, as name server and as broker")
	pem := f.String("pem", "", "file with a certificate and its key: Kafka's clients speak TLS")
	file := f.String("log", "", "file to make and to keep the messages in, as the bare broker")
	syncs := f.Bool("sync", false, "sync that file before every answer")
	_ = f.Parse(args) // ends the program if it fails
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

// logBytes is more than any load reads.
const logBytes = 1280 << 20

// Broker is a null broker that listens.
type Broker struct {
	Kafka, RocketMQ *wire.Listener
	log             *Log
}

// pacedBytes keeps the requests of many producers in the processors' caches, as a node does.
const pacedBytes = 24 << 20

// Listen binds both addresses. With a PEM file, Kafka's clients speak TLS. With a log, messages are kept.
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

// Serve answers clients until ctx ends.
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
			_ = l.Close(ctx) // it says that it has cut connections, as it shall
			return nil
		})
	}
	return g.Wait()
}
