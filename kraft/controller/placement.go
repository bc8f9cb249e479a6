package controller

import (
	"encoding/binary"
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// placement distributes queues over the shards round-robin. A topic's queue ids on a broker stay dense.
type placement struct {
	img    *image.Image
	shards []image.ShardID
	turn   int                     // index in shards of the next queue's shard
	have   map[image.ShardID]int32 // queues of this topic with their home on each shard
	even   bool                    // prefer shards with fewer queues
}

// placeNew starts a new topic at a shard derived from its id, so that single-queue topics do not all land on the first
// shard. It returns nil if there are no shards.
func placeNew(img *image.Image, id image.UUID) *placement {
	p := newPlacement(img)
	if p != nil {
		p.turn = int(binary.BigEndian.Uint32(id[:4]) % uint32(len(p.shards)))
	}
	return p
}

// placeMore continues after a topic's last queue.
func placeMore(img *image.Image, t *image.Topic) *placement {
	p := newPlacement(img)
	if p == nil {
		return nil
	}
	for _, placed := range t.Queues {
		p.have[placed.Home()]++
	}
	if len(t.Queues) > 0 {
		last := t.Queues[len(t.Queues)-1].Home()
		p.turn = (slices.Index(p.shards, last) + 1) % len(p.shards)
	}
	return p
}

func newPlacement(img *image.Image) *placement {
	p := &placement{img: img, have: map[image.ShardID]int32{}, even: img.FeatureLevel() >= movesLevel}
	for s := range img.OpenShards() {
		p.shards = append(p.shards, s.ID)
	}
	if len(p.shards) == 0 {
		return nil
	}
	return p
}

// only restricts further queues to one broker, unless broker is "".
func (p *placement) only(img *image.Image, topic, broker string) error {
	if broker == "" {
		return nil
	}
	s, ok := img.ShardByName(broker)
	if !ok {
		return reject(ErrUnknownShard, "topic %q: unknown broker %s", topic, quoted(broker))
	}
	if img.Closing(s.ID) {
		return reject(ErrInvalidRequest, "topic %q: broker %q is being retired", topic, broker)
	}
	p.shards, p.turn = []image.ShardID{s.ID}, 0
	return nil
}

// next appends the placements of count more queues.
func (p *placement) next(placements []image.Placement, count int) []image.Placement {
	placements = slices.Grow(placements, count)
	for range count {
		if p.even {
			p.turn = p.leastLoaded()
		}
		placements = append(placements, p.addQueue(p.shards[p.turn]))
		p.turn = (p.turn + 1) % len(p.shards)
	}
	return placements
}

// addQueue returns the placement of one more queue on a shard.
func (p *placement) addQueue(shard image.ShardID) image.Placement {
	placed := image.Placement{Shard: shard, LocalID: p.have[shard], EpochBase: epochBase(p.img, shard)}
	p.have[shard]++
	return placed
}

// leastLoaded returns the shard with the fewest queues of the topic. Shards may have been added since the topic was
// created.
func (p *placement) leastLoaded() int {
	best := p.turn
	for i := range p.shards {
		if at := (p.turn + i) % len(p.shards); p.have[p.shards[at]] < p.have[p.shards[best]] {
			best = at
		}
	}
	return best
}
