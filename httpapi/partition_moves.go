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
		ConfirmRocketMQ bool    `json:"confirmRocketMQ,omitempty"`
	}
}

func movePartitions(c *call, k *admin.Client, in partitionMove) ([]admin.PartitionPlacement, error) {
	return k.MovePartitions(c.ctx, in.Topic, in.Body.Partitions,
		admin.MoveTarget{Shard: in.Body.Shard, Node: in.Body.Node, ConfirmRocketMQ: in.Body.ConfirmRocketMQ})
}

type cancelledMove struct {
	ofTopic
	Partition *int32 `query:"partition"`
}

func cancelPartitionMoves(c *call, k *admin.Client, in cancelledMove) ([]admin.PartitionPlacement, error) {
	if in.Partition == nil {
		return k.CancelMoves(c.ctx, in.Topic)
	}
	return k.CancelMoves(c.ctx, in.Topic, *in.Partition)
}
