package txn

import "time"

// RecordSummary summarizes the latest transaction in a transactional id's record.
type RecordSummary struct {
	Ongoing bool
	Timeout time.Duration
	// Committed is the producer id and epoch of the committed transaction, if no other transaction used that epoch;
	// otherwise NoProducer.
	Committed Producer
}

// ReadRecord decodes a transactional id's record without a coordinator.
func ReadRecord(id string, record []byte) (RecordSummary, error) {
	t := &transaction{id: id}
	if err := t.decode(record); err != nil {
		return RecordSummary{}, err
	}
	s := RecordSummary{Ongoing: t.state == Ongoing, Timeout: t.timeout, Committed: NoProducer}
	if !t.bumped {
		return s, nil
	}
	switch t.state {
	case PrepareCommit:
		s.Committed = Producer{t.producer.ID, t.last}
	case CompleteCommit: // the producer id may have been replaced since
		s.Committed = Producer{t.previous, t.last}
	}
	return s, nil
}
