package records

import "github.com/duolog/duolog/rocketcore/message"

// Record is a coordinator record.
type Record struct {
	Key   string
	Value []byte
}

// Move holds the records that a partition takes to another shard.
type Move struct {
	// Records are stored in the target, in order.
	Records []Record
	// Leaving are the keys that the source deletes when the partition has left.
	Leaving []string

	queue     message.Queue
	queueText string
	groups    map[string]bool // the shared subscriptions that read the partition
}

// Scan yields a shard's records whose keys begin with prefix, in order, until yield returns an error.
type Scan func(prefix string, yield func(key string, value []byte) error) error

// Attached selects the records that move with a partition. They must not change meanwhile. Malformed records stay.
func Attached(scan Scan, q message.Queue) (*Move, error) {
	m := &Move{queue: q, queueText: string(QueueText(q)), groups: map[string]bool{}}
	for _, kind := range Kinds {
		if kind.Scope != Partition {
			continue
		}
		err := scan(kind.Prefix, func(key string, value []byte) error {
			kind.attach(m, Record{key, value})
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return m, nil
}

// give stores a record in the target, and leaves the source as it is.
func (m *Move) give(r Record) { m.Records = append(m.Records, r) }

// take stores a record in the target, and deletes it in the source.
func (m *Move) take(r Record) {
	m.give(r)
	m.Leaving = append(m.Leaving, r.Key)
}
