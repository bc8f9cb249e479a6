package reverse

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sort"

	"github.com/duolog/duolog/rocketcore/message"
)

// ledger is the replicated progress of one partition. Local offsets are those here, and remote offsets those at the
// source. See docs/format/coordinate.md.
type ledger struct {
	// The offsets below Base are equal on both sides. The records from Base to Next are at the source, in Spans.
	Base, Next int64
	Spans      []span
	// Scanned is the remote offset below which every record is accounted for.
	Scanned int64
	// Unmatched counts the messages below Scanned that a RocketMQ source has delivered after the promotion, and whose
	// local copies are at or beyond Next. None of them is below Late.
	Unmatched, Late int64
	// Pending lists the records of a write whose outcome is unknown. It is stored before the write begins.
	Pending []run
	// Producer numbers the pending or next Kafka batch. Its ID is -1 before the first.
	Producer message.Producer

	Lost, Foreign, Duplicates int64 // see mirrorapi.ReversedTopic
}

// run is a range of local offsets without gaps.
type run struct{ First, End int64 }

// span says that a local and a remote range hold the same records.
type span struct {
	Local, LocalEnd   int64
	Remote, RemoteEnd int64
	Kind              spanKind
}

type spanKind int64

// Kinds of spans, from the most to the least informative. Their numbers are stored.
const (
	linear  spanKind = iota // both ranges have a record at every offset, in the same order
	counted                 // the local range has gaps
	mixed                   // the remote range has other records too, or another order
)

// maxSpans bounds a ledger to about 1 KiB. Merging spans loses no precision, but makes a translation read records.
const maxSpans = 128

func newLedger(base int64) ledger {
	return ledger{Base: base, Next: base, Scanned: base, Producer: message.Producer{ID: -1}}
}

func (l *ledger) clone() ledger {
	c := *l
	c.Spans = slices.Clone(l.Spans)
	return c
}

// pendingEnd returns the local offset after the pending records.
func (l *ledger) pendingEnd() int64 { return l.Pending[len(l.Pending)-1].End }

// open reports whether the last span has remote records whose local copies are still to come.
func (l *ledger) open() bool {
	return l.Unmatched > 0 && len(l.Spans) > 0 && l.Late < l.Spans[len(l.Spans)-1].RemoteEnd
}

// note records that the records of a run are at a remote offset. Runs are noted in local order.
func (l *ledger) note(r run, remote int64) {
	s := span{Local: r.First, LocalEnd: r.End, Remote: remote, RemoteEnd: remote + r.End - r.First}
	l.Next = r.End
	n := len(l.Spans)
	switch {
	case l.open():
		last := &l.Spans[n-1]
		last.LocalEnd = s.LocalEnd
		last.RemoteEnd = max(last.RemoteEnd, s.RemoteEnd)
		last.Kind = mixed
		return
	case l.Unmatched > 0 && l.Late < remote:
		s.Remote, s.Kind = l.Late, mixed
	case n > 0 && merge(l.Spans[n-1], s).Kind == linear:
		l.Spans[n-1] = merge(l.Spans[n-1], s)
		return
	}
	l.Spans = append(l.Spans, s)
	if len(l.Spans) > maxSpans {
		l.thin()
	}
}

// merge returns the span that covers two neighbors.
func merge(a, b span) span {
	kind := max(a.Kind, b.Kind)
	if a.RemoteEnd != b.Remote {
		kind = mixed
	} else if a.LocalEnd != b.Local {
		kind = max(kind, counted)
	}
	return span{Local: a.Local, LocalEnd: b.LocalEnd, Remote: a.Remote, RemoteEnd: b.RemoteEnd, Kind: kind}
}

// thin merges the two neighbors that are smallest for their age, so that the cost of a translation stays a fraction of
// the group's lag.
func (l *ledger) thin() {
	best, lowest := 0, math.Inf(1)
	for i := range len(l.Spans) - 2 {
		a, b := &l.Spans[i], &l.Spans[i+1]
		if cost := float64(b.LocalEnd-a.Local) / float64(l.Next-b.LocalEnd); cost < lowest {
			best, lowest = i, cost
		}
	}
	l.Spans[best] = merge(l.Spans[best], l.Spans[best+1])
	l.Spans = slices.Delete(l.Spans, best+1, best+2)
}

// locate translates a local offset, or returns the span whose records decide the result.
func (l *ledger) locate(offset int64) (remote int64, within *span) {
	if offset <= l.Base {
		return offset, nil
	}
	i := sort.Search(len(l.Spans), func(i int) bool { return l.Spans[i].Local >= offset }) - 1
	if i < 0 {
		return l.Base, nil
	}
	complete := i < len(l.Spans)-1 || !l.open()
	switch s := &l.Spans[i]; {
	case offset >= s.LocalEnd && complete:
		return s.RemoteEnd, nil
	case s.Kind == linear:
		return s.Remote + offset - s.Local, nil
	default:
		return 0, s
	}
}

// truncate forgets the remote offsets from end on. If a span that is not linear contains end, it forgets the whole span
// and returns it.
func (l *ledger) truncate(end int64) (cut *span) {
	l.Spans = slices.DeleteFunc(l.Spans, func(s span) bool { return s.Remote >= end })
	if n := len(l.Spans); n > 0 && l.Spans[n-1].RemoteEnd > end {
		last := &l.Spans[n-1]
		if last.Kind == linear {
			last.LocalEnd, last.RemoteEnd = last.Local+end-last.Remote, end
		} else {
			cut = new(*last)
			end = last.Remote
			l.Spans = l.Spans[:n-1]
		}
	}
	l.Next = l.Base
	if n := len(l.Spans); n > 0 {
		l.Next = l.Spans[n-1].LocalEnd
	}
	if l.Late >= end {
		l.Unmatched = 0
	}
	l.Scanned, l.Pending = end, nil
	return cut
}

const ledgerVersion = 1

// encode returns a sequence of varints. Offsets in lists are relative to their predecessors.
func (l *ledger) encode() (b []byte) {
	put := func(values ...int64) {
		for _, v := range values {
			b = binary.AppendVarint(b, v)
		}
	}
	put(ledgerVersion, l.Base, l.Next, l.Scanned, l.Unmatched, l.Late, l.Lost, l.Foreign, l.Duplicates, l.Producer.ID,
		int64(l.Producer.Epoch), int64(l.Producer.Sequence), int64(len(l.Spans)))
	var before span
	for _, s := range l.Spans {
		put(s.Local-before.LocalEnd, s.LocalEnd-s.Local, s.Remote-before.RemoteEnd, s.RemoteEnd-s.Remote, int64(s.Kind))
		before = s
	}
	put(int64(len(l.Pending)))
	end := l.Next
	for _, r := range l.Pending {
		put(r.First-end, r.End-r.First)
		end = r.End
	}
	return b
}

var errBadLedger = errors.New("the stored progress cannot be decoded")

func decodeLedger(b []byte) (l ledger, _ error) {
	failed := false
	get := func() int64 {
		v, n := binary.Varint(b)
		if n <= 0 {
			failed = true
			return 0
		}
		b = b[n:]
		return v
	}
	if get() != ledgerVersion {
		return l, errBadLedger
	}
	for _, field := range []*int64{
		&l.Base, &l.Next, &l.Scanned, &l.Unmatched, &l.Late, &l.Lost, &l.Foreign, &l.Duplicates, &l.Producer.ID,
	} {
		*field = get()
	}
	l.Producer.Epoch = int16(get())
	l.Producer.Sequence = int32(get())
	var s span
	for n := get(); n > 0 && !failed; n-- {
		s.Local = s.LocalEnd + get()
		s.LocalEnd = s.Local + get()
		s.Remote = s.RemoteEnd + get()
		s.RemoteEnd = s.Remote + get()
		s.Kind = spanKind(get())
		l.Spans = append(l.Spans, s)
	}
	r := run{End: l.Next}
	for n := get(); n > 0 && !failed; n-- {
		r.First = r.End + get()
		r.End = r.First + get()
		l.Pending = append(l.Pending, r)
	}
	if failed || len(b) > 0 {
		return l, errBadLedger
	}
	return l, nil
}
