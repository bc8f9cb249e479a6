package mqttcompat

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"math"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// errNoConnect closes a connection without a response, because its protocol version is unknown.
var errNoConnect = mqtt.Errorf(mqtt.ProtocolError, "the first packet is not CONNECT")

// connect handles CONNECT, up to a successful CONNACK.
func (s *session) connect() error {
	packet, frame, err := s.read()
	frame.Release()
	p, ok := packet.(*mqtt.Connect)
	switch {
	case ok && p.Version != 0:
		s.version = p.Version
	case packet != nil && !ok:
		return errNoConnect
	case errors.Is(err, wire.ErrDraining): // without the version, a CONNACK could be malformed
		return io.EOF
	}
	if err != nil {
		return err
	}
	ack := &mqtt.ConnAck{}
	if err := s.identify(p, ack); err != nil {
		return err
	}
	if err := s.authenticate(p, ack); err != nil {
		return err
	}
	claimed := s.negotiate(p, ack)
	if claimed.Will, err = s.willOf(p.Will); err != nil {
		return err
	}
	stored, err := s.claim(claimed, p.CleanStart)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.owner = stored.Sessions[0].Owner
	s.resumed = s.owner.ID != s.owner.Epoch // the id is the epoch of the session's first connection
	if err := s.load(stored.Stored); err != nil {
		s.durable = false // keep the stored state
		return err
	}
	ack.SessionPresent = s.resumed
	s.send(ack, nil)
	if len(s.subs)+len(s.inFlight) == 0 {
		s.restored, s.paused = true, false
		s.releaseFirstTurn()
		return nil
	}
	s.front.cluster.Go(func(context.Context) {
		if err := s.restore(); err != nil {
			s.Close(err)
			return
		}
		s.releaseFirstTurn()
	})
	return nil
}

// refuse sends a CONNACK with the reason for an error of connect, and returns the handler's result.
func (s *session) refuse(err error) error {
	cause := s.causeOf(err)
	if cause == nil || errors.Is(err, wire.ErrIdle) {
		return err
	}
	s.front.count.refused.With(cause.Reason.String()).Inc()
	ack := &mqtt.ConnAck{Reason: cause.Reason, Properties: mqtt.Properties{ReasonString: cause.Text}}
	switch cause.Reason {
	case mqtt.ServerShuttingDown, mqtt.SessionTakenOver, mqtt.AdministrativeAction, mqtt.MaximumConnectTime:
		ack.Reason = mqtt.ServerUnavailable // the others are valid only in DISCONNECT
	case mqtt.MalformedPacket, mqtt.ProtocolError, mqtt.PacketTooLarge, mqtt.InvalidTopicName:
		if s.version != mqtt.V5 { // 3.1.1 has no return code for them
			return closeError{cause}
		}
	}
	s.reply(ack, &ack.Properties)
	return closeError{cause}
}

// identify sets the client id.
func (s *session) identify(p *mqtt.Connect, ack *mqtt.ConnAck) error {
	s.maxPacket = int(min(cmp.Or(p.Properties.MaximumPacketSize, math.MaxUint32), mqtt.MaxRemainingLength))
	s.id = p.ClientID
	switch {
	case len(s.id) > maxClientIDBytes:
		return mqtt.Errorf(mqtt.InvalidClientID, "the client id has %d bytes, the limit is %d", len(s.id),
			maxClientIDBytes)
	case s.id == "" && !p.CleanStart && s.version != mqtt.V5:
		return mqtt.Errorf(mqtt.InvalidClientID, "a persistent session needs a client id")
	case s.id == "":
		s.id = "auto-" + rand.Text()[:18] // 23 bytes, which every client accepts
		ack.Properties.AssignedClientID = s.id
	}
	s.idBytes = []byte(s.id)
	s.conn.SetClient(Client{s.id, s.version})
	s.caller = route.Caller{
		Principal: s.conn.Principal(), ClientID: s.id, Remote: s.conn.RemoteAddr(),
		Endpoint: route.Endpoint{Listener: s.conn.Listener().Name(), Local: s.conn.LocalAddr(), Shard: image.NoShard},
	}
	return nil
}

// negotiate sets the limits of the connection, and returns the session to claim.
func (s *session) negotiate(p *mqtt.Connect, ack *mqtt.ConnAck) *cluster.Session {
	o := s.front.options()
	given := &p.Properties
	granted := &ack.Properties
	s.window = min(int(cmp.Or(given.ReceiveMaximum, math.MaxUint16)), o.MaxInFlight)
	s.maxAliases, s.terse = min(int(given.TopicAliasMaximum), maxTopicAliases), given.NoProblemInfo
	s.maxIncoming, s.inbox.limit = o.MaxPacketBytes, math.MaxInt
	granted.ReceiveMaximum, granted.TopicAliasMaximum = uint16(o.ReceiveMaximum), maxTopicAliases
	granted.MaximumPacketSize = uint32(o.MaxPacketBytes)

	keepAlive, expiry := time.Duration(p.KeepAlive)*time.Second, time.Duration(0)
	if s.version == mqtt.V5 {
		s.inbox.limit = o.ReceiveMaximum
		tooLong := keepAlive == 0 || keepAlive > o.MaxKeepAlive // 0 disables the keep-alive
		if o.MaxKeepAlive > 0 && tooLong {
			keepAlive, granted.ServerKeepAlive = o.MaxKeepAlive, new(uint16(o.MaxKeepAlive/time.Second))
		}
	}
	s.keepAlive = cmp.Or(keepAlive*3/2, forever)
	switch {
	case given.SessionExpiry != nil:
		expiry = s.front.sessionExpiry(*given.SessionExpiry)
		if seconds := uint32(expiry / time.Second); seconds != *given.SessionExpiry {
			granted.SessionExpiry = &seconds
		}
	case s.version != mqtt.V5 && !p.CleanStart:
		expiry = o.MaxSessionExpiry
	}
	s.durable = expiry > 0
	return &cluster.Session{
		Owner: cluster.Owner{Client: s.id}, Principal: s.caller.Principal, Address: s.caller.Remote.String(),
		Listener: s.caller.Listener, Version: byte(s.version), Expiry: expiry.Milliseconds(),
	}
}

func (f *Front) sessionExpiry(seconds uint32) time.Duration {
	return min(time.Duration(seconds)*time.Second, f.options().MaxSessionExpiry)
}

// willDelay is the pause before a claim is repeated that waits for the previous connection's will.
const willDelay = 5 * time.Millisecond

// claim makes this connection the owner of its client's session, and disconnects the previous owner.
func (s *session) claim(claimed *cluster.Session, clean bool) (cluster.Result, error) {
	f, img := s.front, s.front.svc.Image()
	node, registered := img.Node(f.svc.ID())
	switch {
	case !controller.MQTT(img):
		return cluster.Result{}, mqtt.Errorf(mqtt.ServerUnavailable,
			"MQTT %s", controller.NeedsHigherLevel)
	case !registered || node.Fenced:
		return cluster.Result{}, errFenced
	}
	s.connection = cluster.ConnectionOn(node, f.numbers.Add(1))
	claimed.Connection, claimed.Metadata = s.connection, img.Version()
	f.register(s)
	ctx, cancel := context.WithTimeoutCause(s.ctx, cluster.OpTimeout,
		fault.New(fault.Busy, "timed out waiting for the session"))
	defer cancel()
	op := cluster.Op{Kind: cluster.Claim, Stream: s.connection.Number, Session: claimed, Clean: clean}
	for delay := willDelay; ; delay = min(2*delay, time.Second) {
		switch result := f.cluster.Begin(f.cluster.ShardOf(s.id), op)(ctx); result.Status {
		case cluster.Held:
			// The previous owner stores its progress before it responds. If it cannot, its last save applies.
			owner := result.Sessions[0]
			evict, cancel := context.WithTimeout(ctx, rpc.Timeout)
			_, err := f.control.CallNode(evict, owner.Connection.Node, &controlRequest{
				Connection: owner.Connection, Disconnect: mqtt.SessionTakenOver,
			})
			cancel()
			if err != nil && fault.KindOf(err) != fault.NotFound {
				f.svc.Log.Debug("failed to disconnect the previous owner of an MQTT session", "err", err)
			}
			op.Evict = owner.Epoch
		case cluster.WillPending:
			cluster.Sleep(ctx, delay)
		default:
			return result, result.Err()
		}
		if ctx.Err() != nil {
			return cluster.Result{}, context.Cause(ctx)
		}
	}
}
