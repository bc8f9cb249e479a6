package rocketcore

// Queues manages the queues of the shard.
type Queues struct{ store *Store }

// Queues returns the queues of the shard.
func (s *Store) Queues() *Queues { return s.subjects.queues }

// Leases manages the records that group members have acquired.
type Leases struct{ store *Store }

// Leases returns the records that group members have acquired.
func (s *Store) Leases() *Leases { return s.subjects.leases }

// Timers manages the delayed batches.
type Timers struct{ store *Store }

// Timers returns the delayed batches.
func (s *Store) Timers() *Timers { return s.subjects.timers }

// HalfMessages manages the transactional messages of RocketMQ producers.
type HalfMessages struct{ store *Store }

// HalfMessages returns the transactional messages of RocketMQ producers.
func (s *Store) HalfMessages() *HalfMessages { return s.subjects.halfMessages }

// Transactions manages the transactions of Kafka producers.
type Transactions struct{ store *Store }

// Transactions returns the transactions of Kafka producers.
func (s *Store) Transactions() *Transactions { return s.subjects.transactions }

// Offsets manages the committed offsets of groups.
type Offsets struct{ store *Store }

// Offsets returns the committed offsets of groups.
func (s *Store) Offsets() *Offsets { return s.subjects.offsets }

// Records manages the records of coordinators.
type Records struct{ store *Store }

// Records returns the records of coordinators.
func (s *Store) Records() *Records { return s.subjects.records }

// Slots manages the coordinator slots.
type Slots struct{ store *Store }

// Slots returns the coordinator slots.
func (s *Store) Slots() *Slots { return s.subjects.slots }

// Moves manages the moves of queues between shards.
type Moves struct{ store *Store }

// Moves returns the moves of queues between shards.
func (s *Store) Moves() *Moves { return s.subjects.moves }

// Mirrors manages the queues that copy another log.
type Mirrors struct{ store *Store }

// Mirrors returns the queues that copy another log.
func (s *Store) Mirrors() *Mirrors { return s.subjects.mirrors }

// Space manages the disk space of the replica.
type Space struct{ store *Store }

// Space returns the disk space of the replica.
func (s *Store) Space() *Space { return s.subjects.space }

// Stats manages the append and delivery statistics.
type Stats struct{ store *Store }

// Stats returns the append and delivery statistics.
func (s *Store) Stats() *Stats { return s.subjects.stats }

type subjects struct {
	queues       *Queues
	leases       *Leases
	timers       *Timers
	halfMessages *HalfMessages
	transactions *Transactions
	offsets      *Offsets
	records      *Records
	slots        *Slots
	moves        *Moves
	mirrors      *Mirrors
	space        *Space
	stats        *Stats
}

func newSubjects(s *Store) subjects {
	return subjects{
		queues:       &Queues{s},
		leases:       &Leases{s},
		timers:       &Timers{s},
		halfMessages: &HalfMessages{s},
		transactions: &Transactions{s},
		offsets:      &Offsets{s},
		records:      &Records{s},
		slots:        &Slots{s},
		moves:        &Moves{s},
		mirrors:      &Mirrors{s},
		space:        &Space{s},
		stats:        &Stats{s},
	}
}
