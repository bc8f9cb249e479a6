package mqttcompat

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/servicetest"
)

// testSession is a session without a connection. The test takes the place of the writer and of the session's shard.
type testSession struct {
	*session
	t    *testing.T
	next message.Offset
}

func newFront(t *testing.T, o Options) (*Front, *servicetest.Fixture) {
	svc := servicetest.New(t, servicetest.Options{})
	f := New(svc.Service, o)
	t.Cleanup(f.Close)
	return f, svc
}

func runSession(t *testing.T, test func(*testSession)) {
	bubble.Test(t, func(t *testing.T) {
		f, _ := newFront(t, Options{})
		s := &session{
			front: f, id: "device", caller: *servicetest.Caller("device"), version: mqtt.V5, window: 2,
			maxPacket: mqtt.MaxRemainingLength, restored: true,
		}
		s.flushing = true   // a write is always due
		s.saves.soon = true // and so is a save
		test(&testSession{session: s, t: t})
	})
}

func (s *testSession) publication(name string, qos byte) *publication {
	m := publicationOf(cluster.Position{Offset: s.next}, rules.DefaultTopic, name, &message.Record{})
	m.qos = qos
	s.next++
	return m
}

func (s *testSession) queueMessage(name string, qos byte) *outgoing {
	d := &outgoing{publication: s.publication(name, qos)}
	d.QoS = qos
	s.enqueue(d)
	return d
}

// expect checks the packets of the next write. A PUBLISH is its topic, its packet id after # and its alias after @.
func (s *testSession) expect(want string) {
	s.t.Helper()
	b, waiting := s.appendInFlight(s.control)
	s.control = nil
	in := bufio.NewReader(bytes.NewReader(s.appendQueued(b, waiting)))
	var got []string
	for _, err := in.Peek(1); err == nil; _, err = in.Peek(1) {
		packet, err := mqtt.Read(in, s.version, 1<<20)
		must.OK(s.t, err)
		switch p := packet.(type) {
		case *mqtt.Publish:
			text := fmt.Sprintf("%s#%d@%d", p.Topic, p.ID, p.Properties.TopicAlias)
			got = append(got, strings.NewReplacer("#0", "", "@0", "").Replace(text))
		case *mqtt.Ack:
			got = append(got, fmt.Sprintf("%v#%d", p.Kind, p.ID))
		}
	}
	if strings.Join(got, " ") != want {
		s.t.Fatalf("sent %q, want %q", got, want)
	}
}

func (s *testSession) ack(kind mqtt.Type, id uint16) {
	s.t.Helper()
	must.OK(s.t, s.acknowledge(&mqtt.Ack{Kind: kind, ID: id}))
}

func (s *testSession) commitSave() {
	s.saves.started = s.saves.requested
	s.saves.committed = s.saves.requested
}

// Every script ends with an empty outbox, whose memory must have been released.
func TestOutbox(t *testing.T) {
	for name, script := range map[string]func(*testSession){
		"the window holds back later messages of any QoS": func(s *testSession) {
			for _, name := range []string{"a", "b", "c"} {
				s.queueMessage(name, 1)
			}
			s.queueMessage("d", 0)
			s.expect("a#1 b#2")
			s.ack(mqtt.TypePubAck, 2)
			s.expect("c#3 d")
			s.ack(mqtt.TypePubAck, 1)
			s.ack(mqtt.TypePubAck, 3)
		},
		"a durable session stores each step of QoS 2 before it sends it": func(s *testSession) {
			s.durable = true
			s.queueMessage("a", 2)
			s.queueMessage("b", 0)
			s.expect("")
			s.commitSave()
			s.expect("a#1 b")
			s.ack(mqtt.TypePubRec, 1)
			s.expect("")
			s.commitSave()
			s.expect("PUBREL#1")
			s.ack(mqtt.TypePubComp, 1)
		},
		"packet ids skip 0 and those in use": func(s *testSession) {
			s.queueMessage("a", 1)
			s.expect("a#1")
			s.lastID = math.MaxUint16
			s.queueMessage("b", 1)
			s.expect("b#2")
			s.ack(mqtt.TypePubAck, 1)
			s.ack(mqtt.TypePubAck, 2)
		},
		"aliases stay within the client's limit": func(s *testSession) {
			s.maxAliases = 1
			for _, name := range []string{"a", "b", "a", "b"} {
				s.queueMessage(name, 0)
			}
			s.expect("a@1 b @1 b")
		},
		"expired and oversized messages are dropped": func(s *testSession) {
			s.maxPacket = 50
			s.queueMessage("expired", 1).publication.expires = s.front.nowMs()
			s.queueMessage(strings.Repeat("x", 50), 1)
			s.queueMessage("a", 0)
			s.expect("a")
		},
		"only PUBREC for an unknown id gets a response": func(s *testSession) {
			s.ack(mqtt.TypePubAck, 8)
			s.ack(mqtt.TypePubRec, 9)
			s.expect("PUBREL#9")
		},
	} {
		t.Run(name, func(t *testing.T) {
			runSession(t, func(s *testSession) {
				script(s)
				s.expect("")
				if len(s.queue)+len(s.inFlight) > 0 || s.bytes != 0 || s.front.queuedBytes.Load() != 0 {
					s.t.Errorf("%d queued and %d in-flight messages remain, with %d bytes", len(s.queue),
						len(s.inFlight), s.bytes)
				}
			})
		})
	}
}

func TestAcknowledgementMustFitDelivery(t *testing.T) {
	for _, c := range []struct {
		qos      byte
		released bool
		kind     mqtt.Type
		want     bool
	}{
		{1, false, mqtt.TypePubAck, true}, {1, false, mqtt.TypePubRec, false}, {1, false, mqtt.TypePubComp, false},
		{2, false, mqtt.TypePubAck, false}, {2, false, mqtt.TypePubRec, true}, {2, false, mqtt.TypePubComp, false},
		{2, true, mqtt.TypePubRec, true}, {2, true, mqtt.TypePubComp, true},
	} {
		d := &outgoing{inFlight: inFlight{QoS: c.qos, Released: c.released}}
		if got := d.expects(c.kind); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// Of the leases of an ended connection, only those that were sent count as deliveries.
func TestEndedConnectionReturnsLeases(t *testing.T) {
	runSession(t, func(s *testSession) {
		p := &pump{share: &share{}, wake: notify.NewSignal(), held: map[message.Offset]int{0: 1, 1: 1, 2: 1}}
		for offset, name := range []string{"a", "b", "c"} {
			s.queueMessage(name, 1).lease = &lease{pump: p, offset: message.Offset(offset)}
		}
		s.expect("a#1 b#2")
		s.returnMessages()
		want := []rocketcore.Acknowledgement{
			{Offset: 0, Do: rocketcore.Release}, {Offset: 1, Do: rocketcore.Release}, {Offset: 2, Do: rocketcore.Return},
		}
		if !slices.Equal(p.outcomes, want) || !slices.Equal(p.interrupted, []message.Offset{1}) || len(p.held) > 0 {
			s.t.Errorf("got %+v, interrupted %v, held %v", p.outcomes, p.interrupted, p.held)
		}
	})
}
