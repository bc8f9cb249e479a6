package fetchsession

import (
	"iter"
	"math"
	"sync"
	"time"
)

// Topic identifies a topic by name or, since Fetch version 13, by id.
type Topic struct {
	Name string
	ID   [16]byte
}

// Params are a client's fetch parameters for one partition.
type Params struct {
	Offset    int64
	MaxBytes  int32
	Epoch     int32 // the client's current leader epoch
	LastEpoch int32 // epoch of the client's last fetched batch
}

// State is a partition's state in a response, apart from its records.
type State struct {
	High, Start int64 // high watermark, log start offset
	Records     bool  // the response has records
	Must        bool  // must be included for another reason, such as an error or a divergence
	Error       int16 // error code; 0 if none
}

// Member is a partition of a session.
type Member struct {
	Topic  *MemberTopic
	Number int32
	Params Params // guarded by the session's mu
	// the last error code reported, until the client requests the partition again; guarded by the session's mu
	Error int16

	reported   bool // high and start have been reported
	high       int64
	start      int64
	prev, next *Member // links in session order; nil after removal
}

// MemberTopic is a topic with partitions in a session.
type MemberTopic struct {
	Topic
	Known string // the caller may record here the name that the topic id resolved to; guarded by the session's mu
	parts map[int32]*Member
}

// Session is one client's set of partitions.
type Session struct {
	id   int32
	byID bool // topics are identified by id
	born time.Time
	used time.Time // guarded by cache.mu
	size int       // partition count, which may lag during a fetch; guarded by cache.mu

	mu     sync.Mutex // guards the fields below; never acquire cache.mu while holding it
	epoch  int32      // expected epoch of the next fetch
	topics map[Topic]*MemberTopic
	order  Member // ring sentinel; order.next is the first member
	count  int
}

func newSession(id int32, byID bool, now time.Time) *Session {
	s := &Session{id: id, byID: byID, born: now, used: now, epoch: 1, topics: map[Topic]*MemberTopic{}}
	s.order.prev, s.order.next = &s.order, &s.order
	return s
}

// ID returns the session id, which is positive.
func (s *Session) ID() int32 { return s.id }

// Epoch returns the expected epoch of the next fetch.
func (s *Session) Epoch() int32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.epoch
}

func nextEpoch(epoch int32) int32 {
	if epoch == math.MaxInt32 {
		return 1
	}
	return epoch + 1
}

// add adds a partition or updates its parameters. The caller holds mu.
func (s *Session) add(t Topic, number int32, params Params) {
	topic := s.topics[t]
	if topic == nil {
		t.Name = string([]byte(t.Name)) // copy: the caller's string points into a request frame
		topic = &MemberTopic{Topic: t, parts: map[int32]*Member{}}
		s.topics[t] = topic
	}
	m := topic.parts[number]
	if m == nil {
		m = &Member{Topic: topic, Number: number}
		topic.parts[number] = m
		s.append(m)
		s.count++
	}
	m.Params, m.Error = params, 0
}

// remove removes a partition. The caller holds mu.
func (s *Session) remove(t Topic, number int32) {
	topic := s.topics[t]
	if topic == nil {
		return
	}
	m := topic.parts[number]
	if m == nil {
		return
	}
	m.unlink()
	s.count--
	delete(topic.parts, number)
	if len(topic.parts) == 0 {
		delete(s.topics, t)
	}
}

func (s *Session) append(m *Member) {
	m.prev, m.next = s.order.prev, &s.order
	m.prev.next, m.next.prev = m, m
}

func (m *Member) unlink() {
	m.prev.next, m.next.prev = m.next, m.prev
	m.prev, m.next = nil, nil
}

// Members yields the partitions in read order. Partitions that returned records move to the end, so that size-limited
// responses do not starve the others. The session is locked during the iteration.
func (s *Session) Members() iter.Seq[*Member] {
	return func(yield func(*Member) bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for m := s.order.next; m != &s.order; m = m.next {
			if !yield(m) {
				return
			}
		}
	}
}

// Len returns the number of partitions.
func (s *Session) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.count
}

// ResponseBuilder selects the partitions of one response. The session is locked until End.
type ResponseBuilder struct {
	s       *Session
	full    bool
	current bool // no later fetch has started
}

// BeginResponse starts the response to a fetch. epoch is the value that Cache.Open returned for it. With full, the
// response includes all partitions.
func (s *Session) BeginResponse(epoch int32, full bool) ResponseBuilder {
	s.mu.Lock()
	return ResponseBuilder{s, full, s.epoch == epoch}
}

// Include reports whether the response must include the partition, and records the reported state. A failing partition
// is always included, and once more after its error clears (CachedPartition.maybeUpdateResponseData).
func (t ResponseBuilder) Include(m *Member, state State) bool {
	include := t.full || state.Records || state.Must || !m.reported || m.high != state.High || m.start != state.Start
	if !t.current || m.next == nil { // superseded by a later fetch or a retry, whose response updates the session
		return include
	}
	m.Error = state.Error
	m.reported = !state.Must
	if include {
		m.high, m.start = state.High, state.Start
	}
	if state.Records {
		m.unlink()
		t.s.append(m)
	}
	return include
}

// End unlocks the session.
func (t ResponseBuilder) End() { t.s.mu.Unlock() }
