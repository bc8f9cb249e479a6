package txn

import (
	"iter"
	"maps"
	"slices"
	"time"
)

// maxMemberBytes limits the size of a transaction's members in its record, which is rewritten on every addition.
const maxMemberBytes = 8 << 20

// Add adds queues and groups to a producer's transaction, starting it if necessary. It serves AddPartitionsToTxn and
// AddOffsetsToTxn and, in transaction version 2, Produce and TxnOffsetCommit.
func (m *Machine) Add(now time.Time, id string, p Producer, members []Member) (Effects, error) {
	t, err := m.find(id, p)
	switch {
	case err != nil:
		return m.take(t), err
	case t.state.ending():
		return m.take(t), ErrConcurrent
	case t.state == Ongoing && t.lacks(members) == 0:
		return m.take(t), nil
	case t.state == Ongoing && bytesOf(maps.Keys(t.members))+bytesOf(slices.Values(members)) > maxMemberBytes,
		bytesOf(slices.Values(members)) > maxMemberBytes:
		return m.take(t), ErrTooLarge
	}
	if t.state != Ongoing {
		t.state = Ongoing
		t.started = now.UnixMilli()
		t.members = map[Member]struct{}{}
	}
	for _, member := range members {
		t.members[member] = struct{}{}
	}
	t.updated = now.UnixMilli()
	m.store(t)
	return m.take(t), nil
}

func bytesOf(members iter.Seq[Member]) (n int) {
	for member := range members {
		n += queueBytes + len(member.Group)
	}
	return n
}

func (t *transaction) lacks(members []Member) (n int) {
	for _, member := range members {
		if _, has := t.members[member]; !has {
			n++
		}
	}
	return n
}

// Verify reports for each member whether it belongs to the producer's transaction.
func (m *Machine) Verify(id string, p Producer, members []Member) (has []bool, e Effects, err error) {
	if m.opts.InjectedFaults.VerifyAnything {
		return slices.Repeat([]bool{true}, len(members)), m.take(nil), nil
	}
	t, err := m.find(id, p)
	if err == nil && t.state.ending() {
		err = ErrConcurrent
	}
	if err != nil {
		return nil, m.take(t), err
	}
	has = make([]bool, len(members))
	for i, member := range members {
		if _, in := t.members[member]; in {
			has[i] = t.state == Ongoing
		}
	}
	return has, m.take(t), nil
}
