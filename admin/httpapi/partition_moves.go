package httpapi

import "github.com/duolog/duolog/admin"

func getPartitionPlacements(c *call, k *admin.Client, in ofTopic) ([]admin.PartitionPlacement, error) {
	return k.PartitionPlacements(c.ctx, in.Topic)
}

type partitionMove struct {
	ofTopic
	Body struct {
		Partitions      []int32 `json:"partitions"`
		Shard           string  `json:"shard,omitempty"`
		Node            *int32  `json:"node,omitempty"`
		Unpinned        bool    `json:"unpinned,omitempty"`
		ConfirmRocketMQ bool    `json:"confirmRocketMQ,omitempty"`
	}
}

func movePartitions(c *call, k *admin.Client, in partitionMove) ([]admin.PartitionPlacement, error) {
	return k.MovePartitions(c.ctx, in.Topic, in.Body.Partitions, admin.MoveTarget{
		Shard: in.Body.Shard, Node: in.Body.Node, Unpinned: in.Body.Unpinned, ConfirmRocketMQ: in.Body.ConfirmRocketMQ,
	})
}

// ofPartitions selects one partition of a topic, or all.
type ofPartitions struct {
	ofTopic
	Partition *int32 `query:"partition"`
}

func cancelPartitionMoves(c *call, k *admin.Client, in ofPartitions) ([]admin.PartitionPlacement, error) {
	if in.Partition == nil {
		return k.CancelMoves(c.ctx, in.Topic)
	}
	return k.CancelMoves(c.ctx, in.Topic, *in.Partition)
}

func unpinPartitions(c *call, k *admin.Client, in ofPartitions) ([]admin.PartitionPlacement, error) {
	if in.Partition == nil {
		return k.UnpinPartitions(c.ctx, in.Topic)
	}
	return k.UnpinPartitions(c.ctx, in.Topic, *in.Partition)
}
