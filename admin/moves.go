package admin

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// movesTimeout bounds addMoves, whose requests wait for the metadata quorum.
const movesTimeout = 2 * time.Second

// addMoves finds the partitions that accept writes although most of their replicas are out of sync: metadata list only
// the target replicas of a reassignment, which do not vote until they have caught up. It sends no request if there is
// no such candidate, and changes nothing if a request fails.
func (c *Client) addMoves(ctx context.Context, topics ...Topic) {
	type key struct {
		topic     string
		partition int32
	}
	candidates := map[key]*Partition{}
	for _, t := range topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.Leader >= 0 && !p.Writable() {
				candidates[key{t.Name, p.Number}] = p
			}
		}
	}
	if len(candidates) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, movesTimeout)
	defer cancel()
	moving, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, c.Cluster)
	if err != nil {
		return
	}
	live, err := c.Members(ctx)
	if err != nil {
		return
	}
	for _, t := range moving.Topics {
		for _, move := range t.Partitions {
			p := candidates[key{t.Topic, move.Partition}]
			if p == nil {
				continue
			}
			available := 0
			for _, b := range live.Brokers {
				stays := slices.Contains(p.InSync, b.ID) && !slices.Contains(move.AddingReplicas, b.ID)
				if stays || slices.Contains(move.RemovingReplicas, b.ID) {
					available++
				}
			}
			p.movingWithMajority = available > (len(move.Replicas)-len(move.AddingReplicas))/2
		}
	}
}
