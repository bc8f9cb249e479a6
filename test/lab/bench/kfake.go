package bench

import (
	"context"
	"flag"
	"net"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/duolog/duolog/test/harness/node"
)

// KfakeCommand is the name of the subcommand of `bench` that runs Kfake.
const KfakeCommand = "kfake"

// Kfake runs franz-go's test broker until ctx is canceled.
func Kfake(ctx context.Context, args []string) error {
	f := flag.NewFlagSet(KfakeCommand, flag.ExitOnError)
	address := f.String("kafka", "127.0.0.1:9092", "Kafka listener address")
	dir := f.String("dir", "", "data directory; if empty, data is kept in memory")
	syncs := f.Bool("sync", false, "sync each batch before responding")
	_ = f.Parse(args) // exits on error
	options := []kfake.Opt{
		kfake.NumBrokers(1), kfake.DataDir(*dir),
		kfake.ListenFn(func(network, _ string) (net.Listener, error) { return net.Listen(network, *address) }),
	}
	if *syncs {
		options = append(options, kfake.SyncWrites())
	}
	cluster, err := kfake.NewCluster(options...)
	if err != nil {
		return err
	}
	defer cluster.Close()
	<-ctx.Done()
	return nil
}

func kfakeNode(flags ...string) starter {
	return func(ctx context.Context, s settings) (*server, error) {
		at, err := node.FreeAddresses(1)
		if err != nil {
			return nil, err
		}
		v := &server{name: KfakeCommand, kafka: at[0]}
		return v, v.startLab(ctx, v.kafka, append([]string{KfakeCommand, "-kafka", v.kafka, "-dir", s.dir}, flags...))
	}
}
