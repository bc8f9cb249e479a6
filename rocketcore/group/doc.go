// Package group is the group coordinator for both protocols. It serves Kafka's classic protocol (consumers with
// client-side assignment, Connect workers, Schema Registry nodes), Kafka's consumer protocol with server-side
// assignment (KIP-848), and RocketMQ consumers, which need only a member list.
//
// It owns group membership, generations and assignments, member sessions and rebalance deadlines, and the rules for
// committing and expiring offsets. The offsets themselves are shard state (rocketcore), shared with RocketMQ groups.
//
// A [Machine] is the state machine: every call takes the current time and returns effects (records to store, replies to
// send, the next deadline). It has no goroutine, clock or file, so its behavior is specified by the scripts in
// testdata, which are the best place to start reading. The rules follow Kafka's GroupMetadataManager and ClassicGroup:
// KIP-345 static members, KIP-394 known member ids, KIP-134 initial delay, KIP-211 offset retention, KIP-814 leaders
// that skip the assignment.
//
//	m := group.New(options)
//	effects := m.Join(now, call, &group.Join{Group: "billing", …})
//	// store effects.Writes; then send each effects.Replies[i] once its Write is durable
//	if at, ok := m.Next(); ok { // at that time:
//		effects = m.Tick(at)
//	}
//
// A [Host] runs the machine with a clock, a [Storage] (the shard), and goroutines that wait for both:
//
//	h, err := group.Open(group.Config{Storage: shard, Topic: names, Logger: log})
//	joined, ok := h.Join(&group.Join{…}).Wait(ctx, quit)
//	defer h.Close()
//
// State changes immediately, but a reply is sent only when all earlier decisions about its group are durable. If a
// write fails, the machine is discarded and reloaded from storage ([Machine.Load]), so nothing is ever rolled back. A
// generation is stored before any member learns its number, so a rebalance resumes after a crash and generations only
// increase.
//
// While this node leads the shard, it collects the RocketMQ clients of all nodes (gather.go). A [ClientList] numbers
// its changes, so that followers receive only new ones: the coordinator follows each node's list, and the nodes follow
// the coordinator's.
//
// The coordinator also stores the queue locks of orderly consumers for the nodes that grant them (queue_locks.go).
//
// KIP-848 consumer groups are in the consumer_*.go files: heartbeat handles joins, sessions and leaves; reconcile moves
// members from one assignment to the next; classic handles classic members of such groups; migrate converts groups
// between the protocols. Package assignor computes assignments. Share groups (KIP-932) use the same member logic with
// shared partitions; the partition's shard decides which records each member gets (rocketcore.Leases.Acquire).
//
// Wire formats, topics and authorization belong to the fronts. The one exception is the subscription and assignment
// encoding of classic consumers (consumer_protocol.go).
package group
