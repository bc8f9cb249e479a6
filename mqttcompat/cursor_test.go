package mqttcompat

import (
	"fmt"
	"testing"

	"github.com/duolog/duolog/mqttcompat/cluster"
)

// Each case offers a retained QoS 1 message at offset 10 to a live cursor, for a QoS 2 subscription.
func TestOffer(t *testing.T) {
	type setting struct {
		*testSession
		cursor  *cursor
		message *publication
		subs    []*subscription
	}
	const skipped, ignored = "next 11", "next 5"
	for name, c := range map[string]struct {
		change func(*setting)
		want   string
	}{
		"the message limits the QoS":      {func(*setting) {}, "next 11, q1 false []"},
		"the subscription limits the QoS": {func(s *setting) { s.subs[0].QoS = 0 }, "next 11, q0 false []"},
		"overlapping subscriptions get one copy": {func(s *setting) {
			s.subs[0].ID = 3
			other := Subscription{Filter: "+", ID: 4, RetainAsPublished: true}
			s.subs = append(s.subs, s.newSubscription(storedSubscription{Subscription: other}))
		}, "next 11, q1 true [3 4]"},
		"no local": {func(s *setting) {
			s.subs[0].NoLocal = true
			s.message.client = s.id
		}, skipped},
		"before the subscription": {func(s *setting) { s.subs[0].Starts = cluster.Positions{{Offset: 11}} }, skipped},
		"removed subscription":    {func(s *setting) { s.subs[0].removed = true }, skipped},
		"QoS 1 while offline":     {func(s *setting) { s.cursor.offline = 11 }, "next 11, q1 false []"},
		"QoS 0 while offline": {func(s *setting) {
			s.cursor.offline = 11
			s.message.qos = 0
		}, skipped},
		"already seen":    {func(s *setting) { s.cursor.next = 12 }, "next 12"},
		"stopped cursor":  {func(s *setting) { s.cursor.live = false }, ignored},
		"scanning cursor": {func(s *setting) { s.cursor.scan = &scan{} }, ignored},
		"a full queue stops the cursor before the message": {
			func(s *setting) { s.bytes = s.front.options().MaxQueuedBytes }, "next 10, stopped",
		},
	} {
		t.Run(name, func(t *testing.T) {
			runSession(t, func(session *testSession) {
				session.next = 10
				s := &setting{testSession: session, message: session.publication("a", 1)}
				s.message.retain = true
				s.cursor = s.addCursor(cluster.Position{Offset: 5})
				s.cursor.feed, s.cursor.live = &feed{}, true
				s.stopped = false
				s.subs = append(s.subs,
					s.newSubscription(storedSubscription{Subscription: Subscription{Filter: "a", QoS: 2}}))
				c.change(s)
				var targets []target
				for _, sub := range s.subs {
					targets = append(targets, target{sub: sub})
				}
				s.offer(s.cursor.feed, s.message, targets)
				got := fmt.Sprint("next ", int64(s.cursor.next))
				for _, d := range s.queue {
					got += fmt.Sprintf(", q%d %v %v", d.QoS, d.Retain, d.SubIDs)
				}
				if s.stopped {
					got += ", stopped"
				}
				if got != c.want {
					s.t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}
