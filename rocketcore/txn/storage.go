package txn

import "context"

// Storage is a Host's view of the shard that stores its transactions. All methods are safe for concurrent use.
type Storage interface {
	// Leadership returns the term in which this node leads the shard, or false if it is not the leader.
	Leadership() (term uint64, leads bool)
	// Lead calls f for each term in which this node leads the shard, with a context that is canceled when that
	// leadership ends. It returns when ctx is done.
	Lead(ctx context.Context, f func(ctx context.Context, term uint64))
	// Barrier returns when all committed entries have been applied locally.
	Barrier(ctx context.Context) error
	// Records yields the records of transactional ids.
	Records(yield func(id string, record []byte) error) error
	// WaitCapacity returns when the shard accepts more proposals, or after a timeout.
	WaitCapacity(ctx context.Context)
	// Store proposes writes to be stored atomically, and returns immediately. Nothing is stored if the shard's term has
	// changed. Within a term, proposals are stored in call order, including those of EndLocally and other callers. An
	// error means that the shard has not accepted the proposal.
	Store(term uint64, writes []Write) (PendingWrite, error)
	// EndLocally ends a transaction in the shard's own queues, after the decision in the same log. It returns
	// immediately. The returned function waits and returns the members that have the marker, in order; it is nil if the
	// shard has none of the queues.
	EndLocally(term uint64, e *End) (settled func(ctx context.Context) []Member)
}

// PendingWrite is a batch of in-flight writes.
type PendingWrite interface {
	// Done is closed when the outcome is known. Calling Done flushes the writes; otherwise they are flushed with later
	// ones, or after a short delay.
	Done() <-chan struct{}
	// Err returns the outcome after Done is closed. It is ErrNotCoordinator if the term has changed.
	Err() error
}
