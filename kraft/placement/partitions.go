package placement

import (
	"cmp"
	"iter"
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// The partition policy runs when whole shards are balanced. It looks at the partitions that each node leads, through
// the shards of which it is the preferred leader. In order of priority, it empties a surplus shard, evens out the
// number of partitions, and evens out traffic and bytes without making the numbers uneven again.

// Partitions is the input of the partition policy.
type Partitions struct {
	Shards []PartitionShard // by id
	// Surplus is the shard to empty, or image.NoShard.
	Surplus image.ShardID
}

// PartitionShard is a shard and its partitions.
type PartitionShard struct {
	ID         image.ShardID
	Nodes      []image.NodeID // the preferred leader first
	Pinned     bool           // it neither gives nor takes partitions, unless it is surplus
	Closing    bool
	Free       int64 // bytes that all of its nodes have available, or Unlimited
	Partitions []Partition
	Addresses  int // see ShardReport
}

// Partition is a partition and its load.
type Partition struct {
	Topic  *image.Topic
	Number int32
	Load
	// Home is the shard of its RocketMQ address.
	Home image.ShardID
	// Blocked partitions cannot move. They are left out of the counts, so that they do not crowd the other topics onto
	// the remaining nodes. The same holds for internal topics.
	Blocked bool
	Pinned  bool
	Recent  bool // it has moved recently, so its load does not move it again
}

// Load is the size and the write traffic of a partition or a shard.
type Load struct {
	Bytes int64 `json:"bytes"`
	Rate  int64 `json:"rate"` // bytes per second
}

// PartitionMove gives a partition another shard.
type PartitionMove struct {
	*Partition
	From, To image.ShardID
	Reason   image.MoveReason
}

func (p *Partition) counted() bool { return !p.Blocked && !p.Topic.OnEveryShard() }

// PartitionsFromImage describes the partitions of an image as they will be after the moves in progress. Loads are
// unknown, and no shard is surplus; the caller may set those fields.
func PartitionsFromImage(img *image.Image) Partitions {
	c, at := Partitions{Surplus: image.NoShard}, map[image.ShardID]int{}
	for s := range img.Shards() {
		at[s.ID] = len(c.Shards)
		c.Shards = append(c.Shards, PartitionShard{
			ID: s.ID, Nodes: s.Nodes(), Pinned: s.Pinned, Closing: img.Closing(s.ID), Free: Unlimited,
			Partitions: make([]Partition, 0, img.QueuesOn(s.ID)),
		})
	}
	for t := range img.Topics() {
		if t.Name == image.OffsetsTopic {
			continue
		}
		blocked := !img.KeepsAddresses() && t.UsesQueueIDs() || img.MoveObstacle(t) != ""
		for number, placed := range t.Queues {
			p := Partition{
				Topic: t, Number: int32(number), Home: placed.Home(), Blocked: blocked, Pinned: placed.Pinned,
			}
			if t.AnchorsHomes() {
				c.Shards[at[p.Home]].Addresses++
			}
			if m, moving := t.MoveOf(p.Number); moving {
				placed.Shard, p.Pinned = m.To, true
			}
			s := &c.Shards[at[placed.Shard]]
			s.Partitions = append(s.Partitions, p)
		}
	}
	return c
}

// leader is a node and the partitions that it leads, while they are being planned.
type leader struct {
	id     image.NodeID
	led    []*host
	shards []*host // those of led that take partitions
	count  int     // of counted partitions
	load   Load

	// Built by index, because a balanced cluster needs neither.
	shares []topicShare
	topics map[*image.Topic]int // index in shares
	turn   int                  // index of the share that mostUneven considers next
}

// host is a shard while it is being planned.
type host struct {
	*PartitionShard
	partitions int
	free       int64
}

// topicShare is the part of a topic that a node leads.
type topicShare struct {
	topic   *image.Topic
	count   int
	movable []candidate // the smallest last
}

type candidate struct {
	*Partition
	from *host
}

type partitionLayout struct {
	leaders []*leader // the nodes that can take partitions, by id
	surplus *host
}

func newPartitionLayout(c Partitions) *partitionLayout {
	l, byID := &partitionLayout{}, map[image.NodeID]*leader{}
	for i := range c.Shards {
		h := &host{&c.Shards[i], len(c.Shards[i].Partitions), c.Shards[i].Free}
		if h.ID == c.Surplus {
			l.surplus = h
			continue
		}
		n := byID[h.Nodes[0]]
		if n == nil {
			n = &leader{id: h.Nodes[0]}
			byID[n.id] = n
		}
		n.led = append(n.led, h)
		if !h.Pinned && !h.Closing {
			n.shards = append(n.shards, h)
			if len(n.shards) == 1 {
				l.leaders = append(l.leaders, n)
			}
		}
		for j := range h.Partitions {
			n.add(&h.Partitions[j], 1)
		}
	}
	slices.SortFunc(l.leaders, func(a, b *leader) int { return cmp.Compare(a.id, b.id) })
	return l
}

// add adds a partition to the node's load, or subtracts it.
func (n *leader) add(p *Partition, sign int) {
	n.load.Bytes, n.load.Rate = n.load.Bytes+int64(sign)*p.Bytes, n.load.Rate+int64(sign)*p.Rate
	if p.counted() {
		n.count += sign
	}
}

// index groups the node's partitions by topic, once. In a large cluster most topics have one partition per node, so the
// memory is allocated for that case.
func (n *leader) index() {
	if n.topics != nil {
		return
	}
	total := 0
	for _, h := range n.led {
		total += len(h.Partitions)
	}
	n.shares, n.topics = make([]topicShare, 0, total), make(map[*image.Topic]int, total)
	firsts := make([]candidate, total)
	for _, h := range n.led {
		for j := range h.Partitions {
			p := &h.Partitions[j]
			share := n.shareOf(p.Topic)
			share.count++
			if share.count == 1 {
				share.movable, firsts = firsts[:0:1], firsts[1:]
			}
			if p.counted() && !p.Pinned && !h.Pinned {
				share.movable = append(share.movable, candidate{p, h})
			}
		}
	}
	for _, share := range n.shares {
		slices.SortStableFunc(share.movable, func(a, b candidate) int { return cmp.Compare(b.Bytes, a.Bytes) })
	}
}

// shareOf returns the node's share of a topic. It is valid until the next call.
func (n *leader) shareOf(t *image.Topic) *topicShare {
	n.index()
	i, ok := n.topics[t]
	if !ok {
		i = len(n.shares)
		n.topics[t], n.shares = i, append(n.shares, topicShare{topic: t})
	}
	return &n.shares[i]
}

func (n *leader) countOf(t *image.Topic) int {
	n.index()
	if i, ok := n.topics[t]; ok {
		return n.shares[i].count
	}
	return 0
}

// hostFor returns the node's shard for a partition, or nil if none has enough replicas and disk space. It prefers the
// partition's home.
func (n *leader) hostFor(c candidate) (best *host) {
	for _, h := range n.shards {
		switch {
		case len(h.Nodes) < len(c.from.Nodes) || h.free <= c.Bytes:
		case h.ID == c.Home:
			return h
		case best == nil || h.partitions < best.partitions:
			best = h
		}
	}
	return best
}

// leadsHome reports whether RocketMQ clients reach a partition on this node without being forwarded.
func (n *leader) leadsHome(p *Partition) bool {
	return slices.ContainsFunc(n.led, func(h *host) bool { return h.ID == p.Home })
}

// addedHops is how a move between two nodes changes the path of a partition's RocketMQ clients: by -1, 0 or 1 hops.
func addedHops(p *Partition, from, to *leader) int {
	switch {
	case !p.Topic.RocketMQ:
		return 0
	case to.leadsHome(p):
		return -1
	case from.leadsHome(p):
		return 1
	}
	return 0
}

// next returns the index in movable of the partition to give to another node: the smallest of those that add the fewest
// hops.
func (s *topicShare) next(from, to *leader) (index, hops int) {
	index = len(s.movable) - 1
	hops = addedHops(s.movable[index].Partition, from, to)
	if !s.topic.RocketMQ || s.topic.MoveEpoch == 0 { // all are equal
		return index, hops
	}
	for i, c := range slices.Backward(s.movable) {
		if added := addedHops(c.Partition, from, to); added < hops {
			index, hops = i, added
		}
	}
	return index, hops
}

// place plans a move to a node that has a shard for it. from is nil for a partition of the surplus shard.
func place(c candidate, from, to *leader, reason image.MoveReason) PartitionMove {
	h := to.hostFor(c)
	h.partitions++
	h.free -= c.Bytes
	c.from.partitions--
	to.add(c.Partition, 1)
	to.shareOf(c.Topic).count++
	if from != nil {
		from.add(c.Partition, -1)
		from.shareOf(c.Topic).count--
	}
	return PartitionMove{c.Partition, c.from.ID, h.ID, reason}
}

// PlanPartitions yields the partition moves of the first criterion that needs any. No partition moves twice, so the
// moves may run concurrently. Its time is linear in the partitions, plus those of one node for each move.
func PlanPartitions(c Partitions) iter.Seq[PartitionMove] {
	return func(yield func(PartitionMove) bool) {
		l, planned := newPartitionLayout(c), false
		emit := func(m PartitionMove) bool {
			planned = true
			return yield(m)
		}
		for _, plan := range []func(func(PartitionMove) bool){l.evacuate, l.levelCounts, l.levelLoad} {
			plan(emit)
			if planned {
				return
			}
		}
	}
}

// evacuate empties the surplus shard. Internal topics leave only when it is closing, because the other partitions need
// their retry and dead-letter queues on the same shard.
func (l *partitionLayout) evacuate(yield func(PartitionMove) bool) {
	if l.surplus == nil {
		return
	}
	for i := range slices.Backward(l.surplus.Partitions) {
		c := candidate{&l.surplus.Partitions[i], l.surplus}
		if c.Blocked || c.Topic.OnEveryShard() && !l.surplus.Closing {
			continue
		}
		var to *leader
		for _, n := range l.leaders {
			if n.hostFor(c) != nil && (to == nil || cmp.Or(cmp.Compare(n.count, to.count),
				cmp.Compare(n.countOf(c.Topic), to.countOf(c.Topic))) < 0) {
				to = n
			}
		}
		if to != nil && !yield(place(c, nil, to, image.MoveToRetire)) {
			return
		}
	}
}

// countTolerance is the difference between the nodes' partition counts that causes no move: 2, or a tenth of the mean.
// A move copies data, so small differences are not worth it.
func (l *partitionLayout) countTolerance() int {
	total := 0
	for _, n := range l.leaders {
		total += n.count
	}
	return max(2, total/max(len(l.leaders), 1)/10)
}

// levelCounts starts beyond the tolerance, and then continues until the counts differ by one. Each move lowers the sum
// of the squared counts, so it terminates.
func (l *partitionLayout) levelCounts(yield func(PartitionMove) bool) {
	nodes := slices.SortedFunc(slices.Values(l.leaders), byCount)
	for gap := l.countTolerance() + 1; ; gap = 2 {
		if m, ok := countStep(nodes, gap); !ok || !yield(m) {
			return
		}
	}
}

func byCount(a, b *leader) int {
	if a.count != b.count {
		return a.count - b.count
	}
	return int(a.id - b.id)
}

// reposition restores the order by count after the count of nodes[i] has changed.
func reposition(nodes []*leader, i int) {
	n := nodes[i]
	others := slices.Delete(nodes, i, i+1)
	at, _ := slices.BinarySearchFunc(others, n, byCount)
	_ = slices.Insert(others, at, n) // within the capacity of nodes
}

// countStep moves a partition between two nodes, sorted by count, that differ by at least gap, and keeps
// them sorted.
func countStep(nodes []*leader, gap int) (PartitionMove, bool) {
	for i, from := range slices.Backward(nodes) {
		for j, to := range nodes {
			if from.count-to.count < gap {
				break
			}
			if share := from.mostUneven(to); share != nil {
				at, _ := share.next(from, to)
				c := share.movable[at]
				share.movable = slices.Delete(share.movable, at, at+1)
				m := place(c, from, to, image.MoveForCount)
				reposition(nodes[j+1:], i-j-1) // from still has at least as many as to had
				reposition(nodes, j)
				return m, true
			}
		}
	}
	return PartitionMove{}, false
}

// comparedTopics limits the topics among which one move chooses. Comparing all would make a plan quadratic in the
// number of topics.
const comparedTopics = 32

// preference ranks the topics from which a partition can move to another node.
type preference struct {
	lead  int // how many more partitions of the topic the source has than the target
	hops  int
	bytes int64
}

// exceeds avoids hops as long as that concentrates no topic on the target.
func (p preference) exceeds(q preference) bool {
	return cmp.Or(
		cmp.Compare(min(p.lead, 1), min(q.lead, 1)),
		cmp.Compare(q.hops, p.hops),
		cmp.Compare(p.lead, q.lead),
		cmp.Compare(q.bytes, p.bytes),
	) > 0
}

// mostUneven returns the topic from which to give a partition to another node, so that each topic spreads too.
// Successive calls take turns through the node's topics. It is nil if no partition can move there.
func (n *leader) mostUneven(to *leader) (best *topicShare) {
	n.index()
	highest, compared := preference{}, 0
	for range n.shares {
		if compared >= comparedTopics && best != nil {
			break
		}
		share := &n.shares[n.turn]
		n.turn = (n.turn + 1) % len(n.shares)
		if len(share.movable) == 0 {
			continue
		}
		compared++
		at, hops := share.next(n, to)
		c := share.movable[at]
		p := preference{lead: share.count - to.countOf(share.topic), hops: hops, bytes: c.Bytes}
		if (best == nil || p.exceeds(highest)) && to.hostFor(c) != nil {
			best, highest = share, p
		}
	}
	return best
}

// PartitionSkew is the difference between the most and the fewest partitions that a node leads, as far as the policy
// counts them.
func PartitionSkew(c Partitions) int {
	nodes := newPartitionLayout(c).leaders
	if len(nodes) == 0 {
		return 0
	}
	return slices.MaxFunc(nodes, byCount).count - slices.MinFunc(nodes, byCount).count
}
