package state

// The hidden batches of a moving queue are copied by two commands that are encoded like those that stored them at the
// source. Both are rejected with ErrStaleMove unless the queue is arriving.

// CopyScheduled stores a delayed batch of the source. It is never delivered by this command, and its producer is not
// checked. Its result is nil or an error.
type CopyScheduled struct{ Schedule }

// Kind returns the command's kind.
func (*CopyScheduled) Kind() uint8 { return KindCopyScheduled }

// stores postpones an overdue batch, because a pending batch must be due after its entry's log time.
func (c *CopyScheduled) stores(r *entryReader) error {
	for i := range c.Parts {
		c.Parts[i].Due = max(c.Parts[i].Due, r.time+1)
	}
	return c.Schedule.stores(r)
}

func (c *CopyScheduled) apply(s *applyContext) any {
	if err := c.stores(&s.entryReader); err != nil {
		return err
	}
	row := s.Queues.row(s.batches[0].Queue)
	if row == nil {
		return ErrUnknownQueue
	}
	if !s.Moves.Of(row.key).Arriving() {
		s.reject(&s.batches[0])
		return ErrStaleMove
	}
	for i := range s.batches {
		s.hide(row, &s.batches[i])
	}
	return nil
}

// CopyPrepared stores an undecided transactional message of the source. Its result is that of Prepare.
type CopyPrepared struct{ Prepare }

// Kind returns the command's kind.
func (*CopyPrepared) Kind() uint8 { return KindCopyPrepared }

func (c *CopyPrepared) apply(s *applyContext) any {
	if s.Moves.Of(c.Append.Queue).Phase != Installing {
		return c.store(s, ErrStaleMove)
	}
	return c.store(s, nil)
}
