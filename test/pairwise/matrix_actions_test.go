package pairwise

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// action is the entry of an operator's action.
type action struct {
	name string
	// covers lists the commands and HTTP routes that perform it; see TestMatrixCoversProduct.
	covers []string
	// run performs the action, checks its effect, and tells the ledger what it changes for the consumer.
	run func(*cell)

	timed         bool // the delay of messages is checked
	mirrored      bool // the topic starts as the copy of another cluster's topic
	authenticated bool // the consumer has a user
}

var actions = []action{
	{name: "add-partitions", run: addPartitions, covers: []string{"duolog topic alter", "PATCH /topics/{topic}"}},
	{name: "add-and-trim", run: addAndTrimPartitions},
	{
		name: "trim", run: trimTopic,
		covers: []string{"duolog topic trim", "duolog topic purge", "POST /topics/{topic}/purge"},
	},
	{
		name: "recreate", run: recreateTopic,
		covers: []string{"duolog topic delete", "duolog topic create", "DELETE /topics/{topic}", "POST /topics"},
	},
	{name: "alter-topic", run: alterTopic},
	{name: "alter-default", run: alterDefault, covers: []string{"duolog config set", "PATCH /settings"}},
	{
		name: "move", run: movePartition, timed: true,
		covers: []string{"duolog partition move", "POST /topics/{topic}/moves"},
	},
	{name: "cancel-move", run: cancelMove, covers: []string{"duolog partition cancel", "DELETE /topics/{topic}/moves"}},
	{
		name: "promote", run: switchMirror(mirrorapi.Promote), mirrored: true,
		covers: []string{"duolog mirror promote", "POST /mirrors/{mirror}/promote"},
	},
	{
		name: "failover", run: switchMirror(mirrorapi.Failover), mirrored: true,
		covers: []string{"duolog mirror failover", "POST /mirrors/{mirror}/failover"},
	},

	{
		name: "list", run: listGroup,
		covers: []string{"duolog group list", "duolog mqtt session list", "duolog mirror list"},
	},
	{
		name: "describe", run: describeGroup,
		covers: []string{
			"duolog group describe", "duolog group members", "duolog mqtt session describe", "duolog mirror status",
		},
	},
	{name: "alter-group", run: alterGroup, covers: []string{"duolog group alter", "PATCH /group/configs"}},
	{
		name: "pause", run: pauseGroup,
		covers: []string{
			"duolog group pause", "duolog group resume", "POST /group/pause", "POST /group/resume",
			"duolog mirror pause", "duolog mirror resume", "POST /mirrors/{mirror}/pause",
			"POST /mirrors/{mirror}/resume",
		},
	},
	{name: "reset", run: resetGroup, covers: []string{"duolog group reset", "POST /group/reset"}},
	{
		name: "delete", run: deleteGroup,
		covers: []string{
			"duolog group delete", "DELETE /group", "duolog mqtt session delete", "DELETE /mqtt/session",
			"duolog mirror delete", "DELETE /mirrors/{mirror}",
		},
	},
	{name: "move-coordinator", run: moveCoordinator, covers: []string{"duolog group move"}},
	{
		name: "remove-user", run: removeUser, authenticated: true,
		covers: []string{"duolog user remove", "duolog user add", "DELETE /users", "POST /users"},
	},
}

// longestMoveWait is how long a move may hold a message back.
const longestMoveWait = 5 * time.Second

func (c *cell) describeTopic() (t admin.Topic) {
	c.must(c.node, "GET /topics/$topic", &t)
	return t
}

// growTopic adds partitions. Producers write to them before the consumer can know of them.
func (c *cell) growTopic() {
	c.must(c.node, fmt.Sprintf(`PATCH /topics/$topic {"partitions":%d}`, keysPerRound), nil)
	bubble.Sleep(propagation)
	if n := len(c.describeTopic().Partitions); n != keysPerRound {
		c.fatalf("the topic has %d partitions, want %d", n, keysPerRound)
	}
	c.ok(c.producer.refresh())
	if !c.kind.orderedByName {
		c.keyEpoch++
	}
	if c.kind.localOffsets {
		// Without an entry in its file, the client asks for the end of the queue, and that request names no group.
		c.startsOver(func(e *entry) bool { return c.inAddedPartition(e.id) })
	}
}

// inAddedPartition reports whether a RocketMQ producer has sent a message to an added partition.
func (c *cell) inAddedPartition(id string) bool {
	return c.producer.(*remotingProducer).partitions[id] >= initialPartitions
}

func addPartitions(c *cell) {
	c.growTopic()
	c.write("added")
}

// addAndTrimPartitions deletes the first records of the added partitions, so that they do not start at offset 0.
func addAndTrimPartitions(c *cell) {
	c.growTopic()
	c.write("trimmed")
	for partition := initialPartitions; partition < keysPerRound; partition++ {
		if c.purge("?partition=" + itoa(partition)) {
			c.ledger.update(func(e *entry) { e.required = e.required && e.round != "trimmed" })
		}
	}
}

// purge deletes records, and reports whether it did. A compacted topic may reject that.
func (c *cell) purge(query string) bool {
	var reasons []string
	if c.topicKind.compacts {
		reasons = []string{"cleanup.policy=compact"}
	}
	return c.try(c.node, "POST /topics/$topic/purge"+query, reasons...)
}

func trimTopic(c *cell) {
	if !c.purge("") {
		return
	}
	c.ledger.truncate()
	c.ledger.excuseAll()
	for _, p := range c.describeTopic().Partitions {
		if p.Start != p.End {
			c.fatalf("partition %d still has offsets %d to %d", p.Number, p.Start, p.End)
		}
	}
}

// recreateTopic deletes the topic, which deletes the groups' offsets in it, and creates another with its name.
func recreateTopic(c *cell) {
	before := c.describeTopic()
	c.ledger.truncate()
	c.ledger.excuseAll()
	c.must(c.node, "DELETE /topics/$topic", nil)
	bubble.Sleep(propagation)
	c.createTopic(c.node)
	after := c.describeTopic()
	hasRecords := slices.ContainsFunc(after.Partitions, func(p admin.Partition) bool { return p.End != 0 })
	if after.ID == before.ID || hasRecords {
		c.fatalf("the recreated topic is %+v", after)
	}
	c.produceAt(c.node)
	switch {
	case c.kind.resource == mirrorResource:
		c.afterReturn = append(c.afterReturn, c.copyAgain)
	case !c.kind.followsName:
		c.startsOver(func(*entry) bool { return true })
	}
}

func alterTopic(c *cell) {
	c.must(c.node, `PATCH /topics/$topic {"set":{"max.message.bytes":"20000"}}`, nil)
	c.checkSizeLimit(20000)
}

// alterDefault changes a setting of all nodes. Its value does not matter to the other cells.
func alterDefault(c *cell) {
	c.must(c.node, `PATCH /settings?allNodes=true {"set":{"message.max.bytes":"40000"}}`, nil)
	c.checkSizeLimit(40000)
}

func (c *cell) checkSizeLimit(limit int) {
	bubble.Sleep(propagation)
	request := fmt.Sprintf(`POST /topics/$topic/messages {"messages":[{"key":"k","body":%q}]}`,
		strings.Repeat("x", limit+1))
	if c.try(c.node, request, "limit") {
		c.fatalf("the topic accepts a message of more than %d bytes", limit)
	}
}

func (c *cell) placements() (all []admin.PartitionPlacement) {
	c.must(c.node, "GET /topics/$topic/placement", &all)
	return all
}

// startMove starts to move the first partition of the shard that has two, and returns its placement and its target.
func (c *cell) startMove() (from admin.PartitionPlacement, to string) {
	all := c.placements()
	from = all[0]
	for i, p := range all {
		if slices.ContainsFunc(all[i+1:], func(other admin.PartitionPlacement) bool { return other.Shard == p.Shard }) {
			from = p
			break
		}
	}
	others := slices.DeleteFunc([]string{"broker-0", "broker-1", "broker-2"},
		func(shard string) bool { return shard == from.Shard })
	to = others[c.random.IntN(len(others))]
	c.must(c.node, fmt.Sprintf(`POST /topics/$topic/moves {"partitions":[%d],"shard":%q}`,
		from.Partition, to), nil)
	c.logf("partition %d moves from %s to %s", from.Partition, from.Shard, to)
	return from, to
}

// awaitMove writes until a partition is no longer moving, and checks its shard.
func (c *cell) awaitMove(partition int32, shard string) {
	c.eventually(5*time.Minute, func() error {
		c.write("moving")
		if p := c.placements()[partition]; p.Move != nil || p.Shard != shard {
			return fmt.Errorf("partition %d is on %s with the move %+v, want it on %s", partition, p.Shard, p.Move, shard)
		}
		return nil
	})
}

func movePartition(c *cell) {
	began := time.Now()
	from, to := c.startMove()
	c.awaitMove(from.Partition, to)
	if !c.active() || c.topicKind.pending != nil { // pending messages wait for their own reasons
		return
	}
	c.afterReturn = append(c.afterReturn, func() {
		c.awaitDelivery()
		held := c.ledger.ids(func(e *entry) bool {
			return !e.written.Before(began) && e.received.Sub(e.written) > longestMoveWait
		})
		if len(held) > 0 {
			c.fatalf("the move held messages back for more than %v: %s", longestMoveWait, abridge(held))
		}
	})
}

// cancelMove races with the handover, so both outcomes are correct if the response tells which one it is.
func cancelMove(c *cell) {
	from, to := c.startMove()
	if c.try(c.node, "DELETE /topics/$topic/moves", "is moving", "not moving", "handover") {
		to = from.Shard
	}
	c.awaitMove(from.Partition, to)
}

// switchMirror makes the copy that the consumer reads writable, and moves the producer to it.
func switchMirror(operation string) func(*cell) {
	return func(c *cell) {
		if operation == mirrorapi.Failover {
			bubble.Sleep(5 * time.Second) // a failover loses the records that are not copied yet
		}
		c.must(c.node, "POST /mirrors/$topic/"+operation, nil)
		c.eventually(time.Minute, func() error {
			var status mirrorapi.Status
			c.must(c.node, "GET /mirrors/$topic", &status)
			if status.TopicStates[mirrorapi.Promoted] != 1 {
				return fmt.Errorf("the topic is not promoted: %+v", status)
			}
			return nil
		})
		bubble.Sleep(propagation)
		c.produceAt(c.node)
		if _, byQueue := c.producer.(*remotingProducer); byQueue {
			c.keyEpoch++ // the two clusters have different lists of queues
		}
	}
}
