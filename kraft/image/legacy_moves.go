package image

import (
	"fmt"
	"strings"
)

// Below PermanentAddressesLevel, a moved partition gets the next queue id of its target, and the last queue of its
// source takes over the id that it leaves. Such moves are in old metadata logs, and nodes of version 0.2 start them.
//
//   - Move.Confirmed means that the operator has accepted the change of addresses.
//   - Move.Withdrawn is the log time since which routes hide the partition's queue id, and all higher ones of its
//     broker, from consumers. 0 means that they do not.
//   - Departure.LocalID is the partition's queue id on the source, and Departure.Vacated the highest id, which the
//     source has lost. Departure.Renumbered is the partition that had the highest id.

// RocketMQMoves is the topic config that stands for Move.Confirmed.
const RocketMQMoves = "rocketmq.partition.moves.enable"

// NeedsConfirmation reports whether a move requires the operator's confirmation. Retry and dead-letter topics need
// none, because no key selects their queues and broadcast consumers do not use them.
func (t *Topic) NeedsConfirmation() bool {
	return t.RocketMQ && !t.Internal && !strings.EqualFold(t.Configs[RocketMQMoves], "true")
}

// hiddenQueuesObstacle is the MoveObstacle of a topic whose configs refer to queue ids, or "".
func hiddenQueuesObstacle(t *Topic) string {
	for name, value := range t.Configs {
		if value != "-1" && (strings.HasPrefix(name, ReadQueues) || strings.HasPrefix(name, WriteQueues)) {
			return fmt.Sprintf("it hides queues from RocketMQ clients by their id (%s, %s)", ReadQueues, WriteQueues)
		}
	}
	return ""
}
