package state

import (
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
)

// InstallState gives an installing queue a part of its source's state. It is rejected with ErrStaleMove in any other
// attempt. Its result is nil or an error.
type InstallState struct {
	Queue     message.Queue
	Attempt   uint64
	Producers []MovedProducer // those with an open transaction by its first offset
	Groups    []MovedGroup
	Records   []records.Record
}

// MovedProducer is an idempotent producer's state, in its checkpoint encoding.
type MovedProducer struct {
	ID    int64
	State []byte
}

// MovedGroup is a group's lease state, with some of its leases in offset order.
type MovedGroup struct {
	Name            string
	Next            message.Offset
	Acquired        int64
	Attempt, Holder uint64
	Leases          []MovedLease
}

// MovedLease is the lease of a record.
type MovedLease struct {
	Offset message.Offset
	Lease
}

// Kind returns the command's kind.
func (*InstallState) Kind() uint8 { return KindInstallState }

// Each producer takes a position, which orders it among the shard's idle producers.
func (c *InstallState) records() int { return len(c.Producers) }

func (c *InstallState) stores(r *entryReader) error {
	_, err := r.number(len(c.Producers))
	return err
}

func (c *InstallState) fields(f *fields.Codec) {
	c.Queue.Fields(f)
	fields.Int64(f, &c.Attempt)
	fields.List(f, &c.Producers, 8+4, func(p *MovedProducer) {
		fields.Int64(f, &p.ID)
		f.Bytes(&p.State)
		if f.Decoding() {
			_, err := p.decode()
			f.Require(err == nil)
		}
	})
	fields.List(f, &c.Groups, 2+4*8+4, func(g *MovedGroup) {
		f.Text(&g.Name)
		fields.Int64(f, &g.Next)
		fields.Int64(f, &g.Acquired)
		fields.Int64(f, &g.Attempt, &g.Holder)
		fields.List(f, &g.Leases, 8+leaseForm, func(l *MovedLease) {
			fields.Int64(f, &l.Offset)
			fields.Int64(f, &l.Until, &l.Since)
			fields.Int64(f, &l.Holder, &l.Attempt)
			fields.Int32(f, &l.Count)
			fields.Int32(f, &l.Key)
			f.Flags(1, &l.Rejected)
		})
	})
	fields.List(f, &c.Records, 2+4, func(r *records.Record) {
		f.Text(&r.Key)
		f.Bytes(&r.Value)
		f.Require(len(r.Value) > 0)
	})
}

func (p *MovedProducer) decode() (Producer, error) {
	_, state, err := decodeProducer(make([]byte, 16), p.State)
	return state, err
}

func (c *InstallState) apply(s *applyContext) any {
	at, err := s.number(len(c.Producers))
	if err != nil {
		return err
	}
	if m := s.Moves.Of(c.Queue); m.Phase != Installing || m.Attempt != c.Attempt {
		return ErrStaleMove
	}
	id := s.Queues.Get(c.Queue).ID
	for i := range c.Producers {
		if err := s.installProducer(id, &c.Producers[i], at+message.Position(i)); err != nil {
			return err
		}
	}
	for i := range c.Groups {
		s.installGroup(c.Queue, &c.Groups[i])
	}
	prefix := stagedPrefix(c.Queue)
	for _, r := range c.Records {
		s.Records.put(prefix+r.Key, r.Value)
		s.mixBytes(r.Key)
		s.mix(uint64(checksum(r.Value)))
	}
	return nil
}

func (s *applyContext) installProducer(queue uint64, moved *MovedProducer, at message.Position) error {
	t, k := &s.Producers, ProducerKey{Queue: queue, ID: moved.ID}
	p, _ := moved.decode() // validated with the command
	p.at = uint64(at)
	if p.ended != 0 {
		p.ended = at.Index() // entries of the source's log mean nothing here
	}
	if r := t.row(k); r != nil {
		t.forget(r)
	}
	if !t.ensureCapacity() {
		return ErrTooManyTransactions
	}
	if p.Begun >= 0 {
		t.linkOpen(t.add(k, p))
	} else {
		t.link(&t.idle, t.add(k, p))
	}
	s.mix(queue, uint64(moved.ID), uint64(checksum(moved.State)))
	return nil
}

func (s *applyContext) installGroup(queue message.Queue, g *MovedGroup) {
	q := s.leasedQueue(OffsetKey{g.Name, queue}, g.Next)
	q.Acquired = g.Acquired
	q.Attempt = g.Attempt
	q.Holder = g.Holder
	s.mix(q.ID, uint64(q.Next))
	for i := 0; i < len(g.Leases) && !s.faults.ForgetMovedLeases; i++ {
		l := &g.Leases[i]
		s.Leases.set(q, l.Offset, l.Lease)
		s.mix(uint64(l.Offset), uint64(l.Until), l.Holder, uint64(l.Count))
	}
}

func (c *InstallState) describe(d *Description, _ []byte, _ bool) {
	d.Fields = append(append(d.Fields, queueFields(c.Queue)...), Field{"attempt", c.Attempt})
	for i := range c.Producers {
		p, _ := c.Producers[i].decode()
		d.Parts = append(d.Parts, describeProducer(ProducerKey{ID: c.Producers[i].ID}, &p))
	}
	for _, g := range c.Groups {
		d.part("leased-queue", Field{"group", g.Name}, Field{"next", int64(g.Next)}, Field{"leases", len(g.Leases)})
	}
	for _, r := range c.Records {
		d.part("put", Field{"name", r.Key}, Field{"value", bytesOrNull(r.Value)})
	}
}

// exportBytes is the approximate size of one exported command.
const exportBytes = 256 << 10

// exporter splits a queue's state into commands.
type exporter struct {
	commands [][]byte
	current  InstallState
	bytes    int
}

// grow accounts for an item that was added to the current command, and reports whether that command is complete.
func (e *exporter) grow(bytes int) (flushed bool) {
	e.bytes += bytes
	if e.bytes < exportBytes {
		return false
	}
	e.flush()
	return true
}

func (e *exporter) flush() {
	if e.bytes > 0 {
		e.commands = append(e.commands, fields.Encode(nil, e.current.fields))
	}
	e.current, e.bytes = InstallState{Queue: e.current.Queue, Attempt: e.current.Attempt}, 0
}

// Export returns the bodies of the InstallState commands for a sealed queue, with the given coordinator records. It
// scans all producers of the shard.
func (s *State) Export(k message.Queue, attached []records.Record) [][]byte {
	q := s.Queues.Get(k)
	e := exporter{current: InstallState{Queue: k, Attempt: s.Moves.Of(k).Attempt}}
	producer := func(id int64, p *Producer) {
		moved := MovedProducer{id, encodeProducer(p)}
		e.current.Producers = append(e.current.Producers, moved)
		e.grow(12 + len(moved.State))
	}
	for id, p := range s.Producers.OpenIn(q) {
		producer(id, p)
	}
	for r := s.Producers.first(&s.Producers.idle); r != nil; r = s.Producers.next(r) {
		if r.key.Queue == q.ID {
			producer(r.key.ID, &r.value)
		}
	}
	for key, leased := range s.LeasedQueues.all() {
		if key.Queue == k {
			e.group(key.Group, leased, &s.Leases)
		}
	}
	for _, r := range attached {
		e.current.Records = append(e.current.Records, r)
		e.grow(6 + len(r.Key) + len(r.Value))
	}
	e.flush()
	return e.commands
}

func (e *exporter) group(name string, q *LeasedQueue, leases *Leases) {
	begin := func() {
		e.current.Groups = append(e.current.Groups,
			MovedGroup{Name: name, Next: q.Next, Acquired: q.Acquired, Attempt: q.Attempt, Holder: q.Holder})
		e.bytes += leasedQueueForm + len(name)
	}
	begin()
	for offset, l := range leases.Of(q) {
		g := &e.current.Groups[len(e.current.Groups)-1]
		g.Leases = append(g.Leases, MovedLease{offset, *l})
		if e.grow(8 + leaseForm) {
			begin()
		}
	}
	e.grow(0)
}

// DecodeInstallState parses one of the commands of Export.
func DecodeInstallState(body []byte) (Command, error) {
	return decode(KindInstallState, Version, nil, body)
}
