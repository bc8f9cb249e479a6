// Package kraft is one node's view of the metadata quorum: a raftlog whose state machine is the controller, the image
// that the state machine publishes, the identity of the node's data directory, and the node's registration.
//
// # Lifecycle
//
// Open reads or creates the directory's identity, opens the metadata log and waits until all committed entries are
// applied. A new directory bootstraps a new cluster: one command creates its id, its first shards and its coordinator
// slots. Register records this incarnation of the node with its listener addresses. Show unfences the node so that
// clients see it, and Hide fences it before a clean stop. Close stops everything. The caller holds the lock of the data
// directory throughout.
//
//	node, err := kraft.Open(ctx, kraft.Config{FS: vfs.Disk{}, Dir: "data", NodeID: 1, Logger: logger})
//	err = node.Register(ctx, listeners)
//	… open the shards listed in the image …
//	err = node.Show(ctx)
//	topic, ok := node.Image().Topic("orders")
//	result, err := controller.Propose(ctx, node, &controller.CreateTopics{…})
//	<-node.Changed(node.Image().Version())
//	err = node.Close()
//
// # Metadata changes
//
// A proposal is a controller.Command. It is appended to the log. Once it is committed, the state machine decides its
// outcome (decide at apply), applies the resulting records to its image, publishes the image and returns the result. A
// caller that has the result therefore finds the change in Image. A node that does not lead the quorum forwards
// proposals to the leader.
//
// The package opens no shards or listeners and implements no client protocol.
package kraft
