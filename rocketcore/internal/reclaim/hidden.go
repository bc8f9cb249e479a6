package reclaim

import (
	"math"

	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// probeHidden finds a live batch that a segment's runs do not show: a delayed batch, an undecided transactional
// message, or a delivered one whose bytes are in this segment. It picks the batch that is due last, so that the result
// stays valid for long.
func (r *Reclaimer) probeHidden(g index.Segment) (p probe, ok bool, err error) {
	leaves, err := r.cfg.Index.Leaf(g.Sequence)
	if err != nil {
		return probe{}, false, err
	}
	r.cfg.Guard.Lock()
	floor := r.cfg.State().Scheduled.Floor()
	r.cfg.Guard.Unlock()
	for _, l := range leaves {
		err := l.EachHidden(floor, func(row *index.Hidden) bool {
			if k, known := r.queueOf(row.Queue); known {
				if found := (probe{key: k, id: row.Queue, delayed: row.Key()}); r.lives(found) {
					p, ok = found, true
				}
			}
			return true
		})
		if err != nil || ok {
			return p, ok, err
		}
	}
	r.cfg.Guard.Lock()
	at, waits := r.cfg.State().Prepared.WaitsWithin(g.First, g.Last)
	r.cfg.Guard.Unlock()
	if waits {
		return probe{prepared: at}, true, nil
	}
	// Check delivered batches after waiting ones: a batch that is delivered in between has its index entry by then.
	err = r.eachReferred(g, func(ref *index.Ref, delivered probe) (bool, error) {
		p, ok = delivered, true
		return false, nil
	})
	return p, ok, err
}

// eachReferred visits the retained reference entries whose bytes are in segment g, from the newest segment back, until
// visit returns false.
func (r *Reclaimer) eachReferred(g index.Segment, visit func(*index.Ref, probe) (more bool, err error)) error {
	leaves := r.cfg.Index.Leaves()
	for i := len(leaves) - 1; i >= 0 && leaves[i].Sequence() >= g.Sequence; i-- {
		l := leaves[i]
		first, known := r.referred[l.Sequence()]
		if known && first > g.Last {
			continue
		}
		first = math.MaxUint64
		more, failed := true, error(nil)
		err := l.EachRef(func(ref *index.Ref) bool {
			body := message.Position(ref.Body).Index()
			first = min(first, body)
			if k, known := r.queueOf(ref.Queue); known && g.First <= body && body <= g.Last {
				if p := (probe{key: k, id: ref.Queue, end: ref.Base + int64(ref.Count)}); r.lives(p) {
					more, failed = visit(ref, p)
				}
			}
			return more && failed == nil
		})
		if !more || failed != nil {
			return failed
		}
		if err != nil && !index.IsGone(err) {
			return err
		}
		if err == nil && !l.InMemory() {
			r.referred[l.Sequence()] = first
		}
	}
	return nil
}
