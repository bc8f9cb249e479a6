package mqttcompat

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service/route"
)

// session is a connection with the state of its MQTT session. An idle one has a single goroutine, which reads.
type session struct {
	front  *Front
	conn   *wire.Conn
	ctx    context.Context // ends with the connection; its cause is the reason
	cancel context.CancelCauseFunc
	ended  chan struct{} // closed when the end of the connection is stored
	// turn is a lock, held while the channel is full. It serializes the changes of subscriptions and cursors that wait
	// for a shard, during which mu is released, and is taken before mu. Serve takes it for the new session, and
	// releaseFirstTurn gives it up once the session is restored. If that fails it is never released: waiters also
	// select on ctx.
	turn chan struct{}

	// Constant after CONNECT.
	id         string
	idBytes    []byte
	caller     route.Caller
	connection cluster.Connection
	version    mqtt.Version
	keepAlive  time.Duration
	window     int // in-flight deliveries
	maxPacket  int // that the client accepts
	maxAliases int // that the client accepts
	terse      bool
	durable    bool // the session outlasts the connection
	resumed    bool

	// Owned by the reading goroutine.
	auth        authentication
	maxIncoming int
	topicNames  map[uint16]string // by the client's alias
	farewell    cluster.Update    // from DISCONNECT

	mu    sync.Mutex // guards the fields below
	owner cluster.Owner
	inbox inbox
	outbox
	saves     saves
	subs      map[string]*subscription
	cursors   map[cluster.Queue]*cursor
	retained  []*retainedScan
	layout    *layout // that the cursors follow
	acl       rules.ACL
	aclSource *Options
	restored  bool // messages may be sent
	paused    bool // cursors must stay stopped
	stopped   bool // some cursor may be stopped
	closed    bool
}

// Client describes a connection in the list of a node's clients.
type Client struct {
	ID      string
	Version mqtt.Version
}

func (c Client) String() string { return fmt.Sprintf("MQTT %v client %s", c.Version, text.Name(c.ID)) }

// Serve is the wire.Handler of an MQTT listener.
func (f *Front) Serve(c *wire.Conn) error {
	s := &session{
		front: f, conn: c, ended: make(chan struct{}), turn: make(chan struct{}, 1), version: mqtt.V311,
		maxPacket: mqtt.MaxRemainingLength, maxIncoming: maxConnectBytes, keepAlive: connectTimeout, paused: true,
	}
	s.ctx, s.cancel = context.WithCancelCause(c.RequestContext())
	s.fillFunc = s.fill
	s.turn <- struct{}{} // see releaseFirstTurn
	defer s.end()
	if err := s.connect(); err != nil {
		return s.refuse(err)
	}
	f.count.connections.Inc()
	defer f.count.connections.Dec()
	for {
		p, frame, err := s.read()
		if err == nil {
			err = s.handle(p, frame)
		}
		if err != nil {
			return s.disconnect(err)
		}
	}
}

// host returns the client's address without the port.
func (s *session) host() string {
	address := s.caller.Remote.String()
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// read returns the next packet. With a decoding error, the packet may be partial.
func (s *session) read() (mqtt.Packet, wire.Frame, error) {
	frame, err := s.conn.ReadDelimited(s.keepAlive, s.packetSize)
	if err != nil {
		return nil, frame, err
	}
	p, err := mqtt.Decode(frame.Bytes, s.version)
	if _, publish := p.(*mqtt.Publish); err != nil || !publish { // a publish counts until it is stored
		frame.Release()
	}
	return p, frame, err
}

func (s *session) packetSize(head []byte) (int, error) {
	size, err := mqtt.Size(head)
	if size > s.maxIncoming {
		if s.id == "" && bytes.Contains(head[:min(len(head), 12)], []byte("\x00\x04MQTT\x05")) {
			s.version = mqtt.V5 // of a CONNECT that is not decoded
		}
		return 0, mqtt.Errorf(mqtt.PacketTooLarge, "the packet has %d bytes, the limit is %d", size, s.maxIncoming)
	}
	return size, err
}

func (s *session) handle(packet mqtt.Packet, frame wire.Frame) error {
	if err := s.awaitRoom(); err != nil {
		frame.Release()
		return err
	}
	switch packet.Type() {
	case mqtt.TypePublish:
		return s.publish(packet.(*mqtt.Publish), frame)
	case mqtt.TypePubRel:
		s.release(packet.(*mqtt.Ack).ID)
		return nil
	case mqtt.TypePubAck, mqtt.TypePubRec, mqtt.TypePubComp:
		return s.acknowledge(packet.(*mqtt.Ack))
	case mqtt.TypeSubscribe:
		return s.exclusively(func() error { return s.subscribe(packet.(*mqtt.Subscribe)) })
	case mqtt.TypeUnsubscribe:
		return s.exclusively(func() error { return s.unsubscribe(packet.(*mqtt.Unsubscribe)) })
	case mqtt.TypePingReq:
		s.reply(&mqtt.Ping{Kind: mqtt.TypePingResp}, nil)
		return nil
	case mqtt.TypeAuth:
		return s.reauthenticate(packet.(*mqtt.Notice))
	case mqtt.TypeDisconnect:
		return s.acceptDisconnect(packet.(*mqtt.Notice))
	}
	return protocolError("unexpected %v", packet.Type())
}

// reply is send for a caller that does not hold the lock.
func (s *session) reply(p mqtt.Packet, props *mqtt.Properties) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.send(p, props)
}

// releaseFirstTurn releases the turn that Serve took, so that SUBSCRIBE and refresh may change the restored session.
func (s *session) releaseFirstTurn() { <-s.turn }

// exclusively runs a change of the subscriptions or cursors while it holds the turn. The caller must not hold mu.
func (s *session) exclusively(change func() error) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		return change()
	case <-s.ctx.Done():
		return context.Cause(s.ctx)
	}
}

// run is exclusively for background work, whose failure closes the connection.
func (s *session) run(change func() error) {
	if err := s.exclusively(change); err != nil {
		s.Close(err)
	}
}

// rules returns the topic filter rules of the client. The caller must hold the lock.
func (s *session) rules() rules.ACL {
	if o := s.front.options(); o != s.aclSource {
		s.acl, s.aclSource = rulesOf(o, &s.caller), o
	}
	return s.acl
}

func (s *session) acceptDisconnect(p *mqtt.Notice) error {
	if seconds := p.Properties.SessionExpiry; seconds != nil {
		if !s.durable && *seconds != 0 {
			return protocolError("DISCONNECT sets a session expiry interval, but that of CONNECT was 0")
		}
		s.farewell.Expiry = new(s.front.sessionExpiry(*seconds).Milliseconds())
	}
	s.farewell.DropWill = p.Reason == mqtt.Success
	return io.EOF
}

// Context implements access.Revocable.
func (s *session) Context() context.Context { return s.ctx }

// Close makes the reading goroutine disconnect the client for a reason. It does not block, and may be called with the
// lock held.
func (s *session) Close(reason error) {
	s.cancel(reason)
	s.conn.Interrupt()
}

// causeOf returns the reason to send for the error that ended the connection, or nil if the client cannot receive one.
func (s *session) causeOf(err error) *mqtt.Error {
	_, network := errors.AsType[*net.OpError](err)
	clientGone := network || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, io.ErrClosedPipe)
	if clientGone || errors.Is(err, wire.ErrWrongProtocol) || s.conn.Context().Err() != nil {
		return nil
	}
	s.cancel(err) // an earlier cause wins
	return errorOf(context.Cause(s.ctx))
}

// disconnect sends DISCONNECT, if the protocol has one, and returns the handler's result.
func (s *session) disconnect(err error) error {
	cause := s.causeOf(err)
	if cause == nil {
		return err
	}
	s.front.count.closed.With(cause.Reason.String()).Inc()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.version == mqtt.V5 {
		p := &mqtt.Notice{Kind: mqtt.TypeDisconnect, Reason: cause.Reason}
		p.Properties.ReasonString = cause.Text
		if p.Reason == mqtt.BadCredentials { // valid only in CONNACK
			p.Reason = mqtt.NotAuthorized
		}
		s.send(p, &p.Properties)
	}
	s.closed = true
	return closeError{cause}
}

// end frees the session's resources on this node, and stores its state in the background.
func (s *session) end() {
	s.cancel(io.EOF)
	s.auth.stopTimer()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	if s.connection.Number == 0 { // no claim was made
		return
	}
	update := s.farewell
	update.Connection = &s.connection
	if s.durable && s.owner.Epoch != 0 {
		s.snapshot(&update)
	}
	s.saves.stop()
	var groups []*subscription
	for _, sub := range s.subs {
		s.removeSubscription(sub)
		if sub.shared() {
			groups = append(groups, sub)
		}
	}
	outlastsConnection := s.durable && (update.Expiry == nil || *update.Expiry > 0)
	if outlastsConnection {
		groups = nil // the session stays in its shared subscriptions
	}
	for _, c := range s.cursors {
		c.release()
	}
	s.returnMessages()
	s.cursors = nil
	s.queue = nil
	s.inFlight = nil
	owner := s.owner
	if !s.front.cluster.Go(func(ctx context.Context) { s.storeEnd(ctx, owner, &update, groups) }) {
		s.front.unregister(s)
	}
}

// storeEnd waits for the client's publishes, which its will must follow, and then closes the stored session.
func (s *session) storeEnd(ctx context.Context, owner cluster.Owner, update *cluster.Update, groups []*subscription) {
	defer s.front.unregister(s)
	if s.await(ctx, func() bool { return len(s.inbox.pending) == 0 }) != nil {
		return
	}
	for _, sub := range groups {
		s.leave(owner, sub)
	}
	c, owner := s.front.cluster, cluster.Owner{Client: s.id, ID: owner.ID, Epoch: owner.Epoch}
	op := cluster.Op{Kind: cluster.Close, Stream: s.connection.Number, Owner: owner, Update: update}
	c.Begin(c.ShardOf(s.id), op)(ctx)
}

// await waits until ready, which runs under the lock, returns true. Only one goroutine may wait.
func (s *session) await(ctx context.Context, ready func() bool) error {
	for {
		s.mu.Lock()
		if ready() {
			s.mu.Unlock()
			return nil
		}
		wake := make(chan struct{})
		s.inbox.wake = wake
		s.mu.Unlock()
		select {
		case <-wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (s *session) wakeReader() {
	if s.inbox.wake != nil {
		close(s.inbox.wake)
		s.inbox.wake = nil
	}
}

// forever is a read timeout that can be added to a time.
const forever = time.Duration(math.MaxInt64 / 4)
