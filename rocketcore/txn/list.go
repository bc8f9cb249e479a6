package txn

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// Filter selects transactions. Every field that is set must match.
type Filter struct {
	States    []State // the states to list, if Limited is set
	Limited   bool
	Producers []int64
	Longer    time.Duration // minimum duration; negative: any
	Pattern   *regexp.Regexp
}

// Listed is one entry of a transaction listing.
type Listed struct {
	ID       string
	Producer Producer
	State    State
}

// Described is the full description of a transactional id.
type Described struct {
	Listed
	Timeout time.Duration
	Started int64 // ms; -1: not started
	Members []Member
}

// List returns the transactions that match a filter, ordered by id.
func (m *Machine) List(now time.Time, f *Filter) []Listed {
	var out []Listed
	for id, t := range m.all {
		switch {
		case f.Limited && !slices.Contains(f.States, t.state),
			len(f.Producers) > 0 && !slices.Contains(f.Producers, t.producer.ID),
			f.Longer >= 0 && now.UnixMilli()-t.started <= f.Longer.Milliseconds(),
			f.Pattern != nil && !f.Pattern.MatchString(id):
		default:
			out = append(out, Listed{id, t.producer, t.state})
		}
	}
	slices.SortFunc(out, func(a, b Listed) int { return strings.Compare(a.ID, b.ID) })
	return out
}

// Describe describes a transactional id. The errors are ErrNoID and ErrUnknownID.
func (m *Machine) Describe(id string) (Described, error) {
	t := m.all[id]
	switch {
	case id == "":
		return Described{}, ErrNoID
	case t == nil:
		return Described{}, ErrUnknownID
	}
	return Described{Listed{id, t.producer, t.state}, t.timeout, t.started, t.sorted()}, nil
}
