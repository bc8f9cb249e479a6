package bench

import (
	"context"
	"flag"
	"net"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/duolog/duolog/test/harness/node"
)

// KfakeCommand is the name of the lab's command that runs Kfake.
const KfakeCommand = "kfake"

// Kfake serves as franz-go's broker until ctx ends.
func Kfake(ctx context.Context, args []string) error {
	f := flag.NewFlagSet(KfakeCommand, flag.ExitOnError)
	address := f.String("kafka", "127.0.0.1:9092", "address for Kafka's clients")
	dir := f.String("dir", "", "directory for its files; empty: it keeps all in memory")
	syncs := f.Bool("sync", false, "sync each batch before the answer")
	_ = f.Parse(args) // ends the program if it fails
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
