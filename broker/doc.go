// Package broker assembles one node: data directory, metadata quorum, shards, fronts, listeners and HTTP server. It is
// the only package that imports all components, and it leaves to them every decision that they can make themselves.
//
// # Lifecycle
//
// [Open] locks the data directory, binds every listener (so that a port conflict is detected before anything is
// written), serves HTTP (so that /readyz can report recovery progress), opens the metadata log, registers the node with
// its addresses, opens the log of every shard that has a local replica, opens the queues listed in the image, and
// starts accepting connections. [Broker.Close] reverses these steps: it stops accepting, completes in-flight requests,
// closes the logs and releases the lock.
//
//	b, err := broker.Open(ctx, config.Options{DataDir: "data"}, nil)
//	if err != nil {
//		return err
//	}
//	fmt.Println(b.Addresses())
//	<-ctx.Done()
//	return b.Close()
//
// # Components
//
// Each package below this one gets the parts of the node that it needs in a Config, and none imports this package:
//
//   - config defines the options, and settings overlays them with the dynamic settings.
//   - logdirs manages the log directories, and scrub verifies their files.
//   - listeners binds the ports. httpserver serves the HTTP listeners, and login authenticates clients.
//   - peers connects the node to the others, and fitness decides which replicas may lead.
//   - shards keeps the local replicas in sync with the metadata image.
//   - tiering manages the object store, and backups copies the logs.
//   - health holds the state of the probes, and stats collects statistics.
//
// The package implements no protocol, reads no configuration file and has no main function.
package broker
