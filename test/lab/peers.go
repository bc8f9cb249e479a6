package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/peers"
)

// runPeers starts Apache Kafka and Apache RocketMQ, prints their addresses, and stops them when ctx is canceled.
func runPeers(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("peers", flag.ExitOnError)
	cache := f.String("cache", ".cache/conformance", "installation directory")
	dir := f.String("dir", "", "data directory (default: a temporary directory that is removed on exit)")
	kafka := f.Int("kafka", 19292, "port of Apache Kafka; 0 is any free one")
	rocketmq := f.Int("rocketmq", 19876, "port of RocketMQ's name server; 0 is any free one")
	_ = f.Parse(args) // exits on error
	return servePeers(ctx, *cache, *dir, *kafka, *rocketmq)
}

func servePeers(ctx context.Context, cache, dir string, kafkaPort, rocketmqPort int) (err error) {
	home, err := clients.Install(ctx, clients.Servers, cache, os.Stdout)
	if err != nil {
		return err
	}
	if dir == "" {
		if dir, err = os.MkdirTemp("", "duolog-peers-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	kafka, err := peers.StartKafka(ctx, home, dir, kafkaPort)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, kafka.Stop()) }()
	fmt.Printf("Apache Kafka     %s   log %s\n", kafka.Address, kafka.Log)
	rocketmq, err := peers.StartRocketMQ(ctx, home, dir, rocketmqPort)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rocketmq.Stop()) }()
	fmt.Printf("Apache RocketMQ  %s (name server)   %s (broker)   log %s\n", rocketmq.NameServer.Address,
		rocketmq.Broker.Address, rocketmq.Broker.Log)
	fmt.Println("ready; Ctrl-C stops them")
	<-ctx.Done()
	return nil
}
