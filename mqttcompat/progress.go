package mqttcompat

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
)

// progress is the stored delivery state of a session.
type progress struct {
	// Offsets has the first offset of each partition that is neither delivered nor in flight.
	Offsets  cluster.Positions `json:"offsets,omitzero"`
	InFlight []inFlight        `json:"inFlight,omitzero"`
	Retained []retainedRange   `json:"retained,omitzero"`
	LastID   uint16            `json:"lastId,omitzero"`
	Time     int64             `json:"time"` // ms
}

// saves schedules the saves of a durable session. They are numbered, and one is in progress at a time.
type saves struct {
	requested, started, committed uint64

	subscriptions bool // they have changed since the last save
	soon          bool // the timer is set to saveDelay
	timer         *time.Timer
	offsets       uint64 // hash of those of the last save
	time          int64  // of the loaded progress, until the session is restored
	done          notify.Broadcast
}

const (
	// saveDelay bounds the QoS 1 messages that are delivered again after a node has failed.
	saveDelay = time.Second
	// idleSaveDelay bounds the records that an idle session scans again after a node has failed.
	idleSaveDelay = 5 * time.Minute
)

func (v *saves) stop() {
	if v.timer != nil {
		v.timer.Stop()
	}
}

// requestSave returns the number of the save that will include the current state, or 0 if the session is not durable.
// The next startSave begins it.
func (s *session) requestSave() uint64 {
	if s.durable {
		s.saves.requested = s.saves.started + 1
	}
	return s.saves.requested
}

func (s *session) saveSoon() {
	if s.durable && !s.saves.soon {
		s.saves.soon = true
		s.scheduleSave(saveDelay)
	}
}

func (s *session) scheduleSave(delay time.Duration) {
	if s.closed {
		return
	}
	if s.saves.timer != nil {
		s.saves.timer.Reset(delay)
		return
	}
	s.saves.timer = time.AfterFunc(delay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.saves.soon || hashOf(s.offsets()) != s.saves.offsets {
			s.requestSave()
			s.startSave()
		} else {
			s.scheduleSave(idleSaveDelay)
		}
	})
}

var offsetsSeed = maphash.MakeSeed()

func hashOf(offsets cluster.Positions) (sum uint64) {
	for _, at := range offsets {
		sum += maphash.Comparable(offsetsSeed, at)
	}
	return sum
}

func (s *session) startSave() {
	v := &s.saves
	due, inProgress := v.requested > v.started, v.started > v.committed
	if !due || inProgress || s.closed {
		return
	}
	update := &cluster.Update{}
	s.snapshot(update)
	v.started, v.soon = v.requested, false
	s.scheduleSave(idleSaveDelay)
	op := cluster.Op{Kind: cluster.Save, Stream: s.connection.Number, Owner: s.owner, Update: update}
	s.front.cluster.Submit(s.front.cluster.ShardOf(s.id), &cluster.Call{Op: op, Done: s.saved})
}

func (s *session) saved(r *cluster.Result) {
	if err := r.Err(); err != nil {
		s.Close(err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saves.committed = s.saves.started
	s.saves.done.Notify()
	s.startSave()
	if len(s.inFlight) > 0 {
		s.flush()
	}
}

// save stores the session's state, if it is durable, and waits for the commit.
func (s *session) save() error {
	s.mu.Lock()
	number := s.requestSave()
	s.startSave()
	for s.saves.committed < number {
		done := s.saves.done.Next()
		s.mu.Unlock()
		select {
		case <-done:
		case <-s.ctx.Done():
			return context.Cause(s.ctx)
		}
		s.mu.Lock()
	}
	s.mu.Unlock()
	return nil
}

// offsets returns the first offset of each partition that is neither delivered nor in flight, in a fixed order.
func (s *session) offsets() cluster.Positions {
	next := make(map[cluster.Queue]message.Offset, len(s.cursors))
	for q, c := range s.cursors {
		next[q] = c.position()
	}
	for _, d := range s.queue {
		fromCursor := d.retained == nil && d.lease == nil
		if at, ok := next[d.Queue]; ok && fromCursor && d.Offset < at {
			next[d.Queue] = d.Offset
		}
	}
	all := make(cluster.Positions, 0, len(next))
	for q, offset := range next {
		all = append(all, cluster.Position{Queue: q, Offset: offset})
	}
	slices.SortFunc(all, func(a, b cluster.Position) int {
		return cmp.Or(bytes.Compare(a.Queue.Topic[:], b.Queue.Topic[:]), cmp.Compare(a.Queue.Number, b.Queue.Number))
	})
	return all
}

// snapshot puts the session's state into an update. Messages of shared subscriptions return to their group instead.
func (s *session) snapshot(u *cluster.Update) {
	p := progress{Offsets: s.offsets(), LastID: s.lastID, Time: cmp.Or(s.saves.time, s.front.nowMs())}
	for _, d := range s.inFlight {
		if d.lease == nil {
			p.InFlight = append(p.InFlight, d.inFlight)
		}
	}
	for _, r := range s.retained {
		p.Retained = append(p.Retained, r.retainedRange)
	}
	s.saves.offsets = hashOf(p.Offsets)
	u.Progress, _ = json.Marshal(&p) // all fields can be encoded
	// The final update repeats the subscriptions of a save that may have failed.
	interruptedSave := s.closed && s.saves.started > s.saves.committed
	if s.saves.subscriptions || interruptedSave {
		u.Subscriptions, _ = json.Marshal(s.storedSubscriptions(p.Offsets))
		s.saves.subscriptions = false
	}
}

// storedSubscriptions returns the subscriptions without the start offsets that the session has passed.
func (s *session) storedSubscriptions(offsets cluster.Positions) []storedSubscription {
	next := make(map[cluster.Queue]message.Offset, len(offsets))
	for _, at := range offsets {
		next[at.Queue] = at.Offset
	}
	all := make([]storedSubscription, 0, len(s.subs))
	for _, name := range slices.Sorted(maps.Keys(s.subs)) {
		sub := s.subs[name].storedSubscription
		sub.Starts = slices.DeleteFunc(slices.Clone(sub.Starts), func(at cluster.Position) bool {
			return at.Offset <= next[at.Queue]
		})
		all = append(all, sub)
	}
	return all
}

func decodeState(u *cluster.Update) (subs []storedSubscription, p progress, err error) {
	if len(u.Subscriptions) > 0 {
		err = json.Unmarshal(u.Subscriptions, &subs)
	}
	if len(u.Progress) > 0 && err == nil {
		err = json.Unmarshal(u.Progress, &p)
	}
	if err != nil {
		err = fmt.Errorf("invalid stored session; connect with a clean session: %w", err)
	}
	return subs, p, err
}

// load sets the state of a resumed session, which restore then connects to the log.
func (s *session) load(u *cluster.Update) error {
	subs, p, err := decodeState(u)
	if err != nil {
		return err
	}
	for _, stored := range subs {
		s.addSubscription(s.newSubscription(stored))
	}
	for _, at := range p.Offsets {
		s.addCursor(at)
	}
	for _, d := range p.InFlight {
		s.inFlight = append(s.inFlight, &outgoing{inFlight: d, dup: true})
	}
	for _, r := range p.Retained {
		s.retained = append(s.retained, &retainedScan{retainedRange: r, fetched: r.After})
	}
	s.lastID = p.LastID
	if len(subs) > 0 {
		s.saves.time = p.Time
	}
	return nil
}

// restore attaches the cursors of a resumed session, reads its in-flight messages, and starts the delivery.
func (s *session) restore() error {
	if err := s.refresh(); err != nil {
		return err
	}
	s.mu.Lock()
	pending := slices.DeleteFunc(slices.Clone(s.inFlight), func(d *outgoing) bool { return d.Released })
	s.mu.Unlock()
	for _, d := range pending {
		m, err := s.front.reread(s.ctx, d.Position)
		if err != nil {
			return err
		}
		s.mu.Lock()
		if i := slices.Index(s.inFlight, d); i >= 0 && !d.Released { // not acknowledged meanwhile
			s.restoreInFlight(i, m)
		}
		s.mu.Unlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.restored = true
	s.paused = false
	s.stopped = true
	s.saves.time = 0
	s.flush()
	return nil
}

// restoreInFlight gives an in-flight delivery its message, which is nil if the log no longer has it.
func (s *session) restoreInFlight(i int, m *publication) {
	d, dropped := s.inFlight[i], dropRetention
	if m != nil {
		d.publication = m
		s.account(m, 1)
		dropped = s.checkDelivery(d)
	}
	if dropped == "" {
		return
	}
	s.front.count.dropped.With(dropped).Inc()
	s.settle(d, leaseAccepted)
	if d.QoS == 2 { // the client may hold the identifier
		d.Released = true
	} else {
		s.inFlight = slices.Delete(s.inFlight, i, i+1)
	}
}

// reread returns the message at a position, or nil if it was removed.
func (f *Front) reread(ctx context.Context, at cluster.Position) (m *publication, err error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.OpTimeout)
	defer cancel()
	for {
		l := f.layout()
		topic := l.topicOf(at.Queue)
		if topic == "" {
			return nil, nil
		}
		_, err = f.cluster.Read(ctx, cluster.ReadRequest{Position: at, Single: true},
			func(_ message.Offset, r *message.Record) bool {
				if name, ok := l.mapping.Name(topic, r.Key); ok {
					m = publicationOf(at, topic, name, r)
				}
				return false
			})
		if err == nil {
			return m, nil
		}
		if !cluster.Sleep(ctx, cluster.RetryDelay) {
			return nil, fault.New(fault.Unavailable, "cannot read an in-flight message: %v", err)
		}
	}
}
