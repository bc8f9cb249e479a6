package placement

import (
	"fmt"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
)

func TestPlanSlots(t *testing.T) {
	for name, tt := range map[string]struct {
		slots           []int // by shard
		perNode         int
		leavingFrom     image.ShardID
		want            string
		moves, required int
	}{
		"balanced":               {[]int{22, 21, 21}, 1, 9, "[22 21 21]", 0, 0},
		"one node to six":        {[]int{64, 0, 0, 0, 0, 0}, 1, 9, "[11 11 11 11 10 10]", 53, 0},
		"six nodes to three":     {[]int{11, 11, 11, 11, 10, 10}, 1, 3, "[22 21 21 0 0 0]", 31, 31},
		"more shards than slots": {[]int{2, 0, 0, 0}, 2, 9, "[1 0 1 0]", 1, 0},
		"every shard leaves":     {[]int{64}, 1, 0, "[64]", 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var records []image.Record
			count := int32(0)
			for id, slots := range tt.slots {
				records = append(records,
					&image.Shard{ID: image.ShardID(id),
						Replicas: []image.Replica{{Node: image.NodeID(id / tt.perNode)}}})
				for range slots {
					records, count = append(records, &image.Slot{Number: count, Shard: image.ShardID(id)}), count+1
				}
			}
			img, err := new(image.Image).Apply(append([]image.Record{&image.Cluster{Slots: count}}, records...)...)
			must.OK(t, err)
			moves, required := PlanSlots(img, func(s *image.Shard) bool { return s.ID >= tt.leavingFrom }), 0
			for _, m := range moves {
				tt.slots[m.Slot.Shard]--
				tt.slots[m.To]++
				if m.Required {
					required++
				}
			}
			if got := fmt.Sprint(tt.slots); got != tt.want || len(moves) != tt.moves || required != tt.required {
				t.Errorf("%d moves, %d of them required, give %s", len(moves), required, got)
			}
		})
	}
}
