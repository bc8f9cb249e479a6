package placement

import (
	"cmp"
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// dimension is a kind of load.
type dimension struct {
	reason image.MoveReason
	of     func(Load) int64
	// floor is the difference between two nodes that is too small to matter.
	floor int64
}

var dimensions = []dimension{
	{image.MoveForTraffic, func(l Load) int64 { return l.Rate }, 1 << 20},
	{image.MoveForBytes, func(l Load) int64 { return l.Bytes }, 1 << 30},
}

const (
	// overload is the multiple of the mean from which a node sheds load.
	overload = 1.25
	// minGain is the least improvement of imbalance for which data is copied. Loads fluctuate, and a smaller gain
	// might be reversed by the next measurement.
	minGain = 0.05
	// hopDiscount reduces the gain of an exchange that makes RocketMQ clients take an extra hop.
	hopDiscount = 0.5
	// Heaviest is the number of a node's partitions that are considered for each kind of load.
	Heaviest = 32
	// lightestNodes is the number of nodes that are considered as targets.
	lightestNodes = 4
)

// exchange moves a partition between two nodes, and another one back if the counts require that.
type exchange struct {
	from, to  *leader
	out, back candidate
	gain      float64
}

// levelLoad plans one exchange that relieves an overloaded node. Traffic and bytes share one measure of imbalance,
// which every exchange lowers, so balancing one cannot undo the other.
func (l *partitionLayout) levelLoad(yield func(PartitionMove) bool) {
	if len(l.leaders) < 2 {
		return
	}
	var mean Load
	for _, n := range l.leaders {
		mean.Bytes += n.load.Bytes / int64(len(l.leaders))
		mean.Rate += n.load.Rate / int64(len(l.leaders))
	}
	for _, d := range dimensions {
		nodes := slices.Clone(l.leaders)
		slices.SortStableFunc(nodes, func(a, b *leader) int { return cmp.Compare(d.of(a.load), d.of(b.load)) })
		for _, from := range slices.Backward(nodes) {
			if load := d.of(from.load); load < d.floor || float64(load) < overload*float64(d.of(mean)) {
				break
			}
			x := l.bestExchange(d, mean, from, nodes[:min(len(nodes), lightestNodes)])
			if x.gain < minGain {
				continue
			}
			if yield(place(x.out, x.from, x.to, d.reason)) && x.back.Partition != nil {
				yield(place(x.back, x.to, x.from, d.reason))
			}
			return
		}
	}
}

func (l *partitionLayout) bestExchange(d dimension, mean Load, from *leader, targets []*leader) (best exchange) {
	heavy := from.candidates(d)
	heavy = heavy[max(len(heavy)-Heaviest, 0):]
	for _, to := range targets {
		if d.of(from.load)-d.of(to.load) < d.floor {
			break
		}
		var backs []candidate
		if l.keepsCounts(from, to) {
			backs = append(backs, candidate{})
		}
		if light := to.candidates(d); len(light) > 0 && from.hostFor(light[0]) != nil {
			backs = append(backs, light[0])
		}
		for _, out := range heavy {
			for _, back := range backs {
				x := exchange{from: from, to: to, out: out, back: back}
				x.gain = x.improvement(mean)
				if x.addedHops() > 0 {
					x.gain *= hopDiscount
				}
				if x.gain > best.gain && to.hostFor(out) != nil {
					best = x
				}
			}
		}
	}
	return best
}

// candidates returns the partitions that load may move, the lightest first.
func (n *leader) candidates(d dimension) (all []candidate) {
	n.index()
	for _, share := range n.shares {
		for _, c := range share.movable {
			if !c.Recent {
				all = append(all, c)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(d.of(a.Load), d.of(b.Load)), cmp.Compare(a.Bytes, b.Bytes))
	})
	return all
}

// keepsCounts reports whether the counts stay within their tolerance if one partition moves between two nodes.
func (l *partitionLayout) keepsCounts(from, to *leader) bool {
	low, high := min(from.count-1, to.count+1), max(from.count-1, to.count+1)
	for _, n := range l.leaders {
		if n != from && n != to {
			low, high = min(low, n.count), max(high, n.count)
		}
	}
	return high-low <= l.countTolerance()
}

func (x *exchange) addedHops() int {
	hops := addedHops(x.out.Partition, x.from, x.to)
	if x.back.Partition != nil {
		hops += addedHops(x.back.Partition, x.to, x.from)
	}
	return hops
}

// improvement is the decrease in imbalance: the sum of the nodes' squared loads, each relative to the mean or, if that
// is larger, to the floor.
func (x *exchange) improvement(mean Load) (gain float64) {
	for _, d := range dimensions {
		shifted := float64(d.of(x.out.Load))
		if x.back.Partition != nil {
			shifted -= float64(d.of(x.back.Load))
		}
		scale := float64(max(d.of(mean), d.floor))
		gain += 2 * shifted * (float64(d.of(x.from.load)-d.of(x.to.load)) - shifted) / (scale * scale)
	}
	return gain
}
