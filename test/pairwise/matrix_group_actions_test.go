package pairwise

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/mqtt/report"
)

// resource is the thing that holds a consumer's position.
type resource int

const (
	groupResource   resource = iota
	sharedResource           // the group of an MQTT shared subscription
	sessionResource          // an MQTT session
	mirrorResource           // a mirror on another cluster
)

// statisticsAge is enough for commits to be stored, and for the cached statistics behind the lists to expire.
const statisticsAge = commitTime + 5*time.Second

// groupFigures are the figures that the list and the description of a group have in common.
type groupFigures struct {
	Group   string
	Type    string
	Members int
	Lag     int64
}

// checkFigures compares a group's figures with the state of its consumer.
func (c *cell) checkFigures(got groupFigures) {
	want := got
	if c.active() {
		want.Type, want.Members = c.kind.groupType, 1
	}
	if c.state == stopped {
		want.Members = 0
	}
	// Other kinds of topics have offsets that are not the messages of the ledger.
	if c.topicKind == plainTopic && !c.kind.localOffsets {
		switch {
		case c.active():
			want.Lag = 0
		case c.state == stopped:
			want.Lag = keysPerRound
		}
	}
	if got != want {
		c.fatalf("the group is reported as %+v, want %+v", got, want)
	}
}

// mayBeUnknown reports whether the node may have no trace of the group.
func (c *cell) mayBeUnknown() bool { return c.kind.localOffsets && !c.active() }

func (c *cell) checkSession(got report.Session) {
	if got.ClientID != c.group() || c.active() && !got.Connected || c.state == stopped && got.Connected {
		c.fatalf("the session is reported as %+v", got)
	}
}

func (c *cell) checkMirror(got mirrorapi.Summary) {
	caughtUp := got.Offsets == 0 || c.topicKind.pending != nil
	switch {
	case got.Name != c.group():
	case c.active() && (len(got.Problems) > 0 || !caughtUp):
	case c.state == paused && len(got.Problems) == 0: // it cannot reach its source
	default:
		return
	}
	c.fatalf("the mirror is reported as %+v", got)
}

func listGroup(c *cell) {
	bubble.Sleep(statisticsAge)
	switch c.kind.resource {
	case mirrorResource:
		var mirrors []mirrorapi.Summary
		c.atTarget(func(n *testNode) { c.must(n, "GET /mirrors", &mirrors) })
		if len(mirrors) != 1 {
			c.fatalf("the list of mirrors is %+v", mirrors)
		}
		c.checkMirror(mirrors[0])
	case sessionResource:
		var page report.SessionPage
		c.must(c.node, "GET /mqtt/sessions?limit=1000", &page)
		at := slices.IndexFunc(page.Sessions, func(s report.Session) bool { return s.ClientID == c.group() })
		if at < 0 {
			c.fatalf("the session is not listed")
		}
		c.checkSession(page.Sessions[at])
	default:
		var page struct{ Items []groupFigures }
		c.must(c.node, "GET /groups?limit=1000", &page)
		at := slices.IndexFunc(page.Items, func(g groupFigures) bool { return g.Group == c.group() })
		if at >= 0 {
			c.checkFigures(page.Items[at])
		} else if !c.mayBeUnknown() {
			c.fatalf("the group is not listed")
		}
	}
}

func describeGroup(c *cell) {
	bubble.Sleep(statisticsAge)
	switch c.kind.resource {
	case mirrorResource:
		var status mirrorapi.Status
		c.atTarget(func(n *testNode) { c.must(n, "GET /mirrors/$group", &status) })
		c.checkMirror(status.Summary)
	case sessionResource:
		var session report.Session
		c.must(c.node, "GET /mqtt/session?client=$group", &session)
		c.checkSession(session)
	default:
		var g struct {
			admin.GroupDescription
			Type string
		}
		err := c.node.api(c.expand("GET /group?group=$group"), &g)
		if isNotFound(err) && c.mayBeUnknown() {
			return
		}
		c.ok(err)
		figures := groupFigures{Group: g.Name, Type: g.Type, Members: len(g.Members)}
		for _, p := range g.Offsets {
			figures.Lag += p.Lag
		}
		c.checkFigures(figures)
	}
}

func isNotFound(err error) bool {
	var rejection *apiError
	return errors.As(err, &rejection) && rejection.status == http.StatusNotFound
}

func alterGroup(c *cell) {
	c.must(c.node, `PATCH /group/configs?group=$group {"set":{"retry.queues":"2"}}`, nil)
	bubble.Sleep(propagation)
	var configs []admin.Config
	c.must(c.node, "GET /group/configs?group=$group", &configs)
	if !slices.ContainsFunc(configs, func(s admin.Config) bool { return s.Name == "retry.queues" && *s.Value == "2" }) {
		c.fatalf("the group does not have the new config")
	}
}

// withholds checks that the consumer receives no message that is written from now on, even when it is back, until
// release is called.
func (c *cell) withholds(release func()) {
	bubble.Sleep(propagation)
	since := time.Now()
	c.afterReturn = append(c.afterReturn, func() {
		bubble.Sleep(time.Minute)
		leaked := c.ledger.ids(func(e *entry) bool { return !e.written.Before(since) && e.deliveries > 0 })
		if len(leaked) > 0 {
			c.fatalf("%s succeeded, but the consumer received %s", c.action.name, abridge(leaked))
		}
		c.excuseExpiring()
		release()
		if c.topicKind.expires {
			bubble.Sleep(rejoinTime) // a Kafka consumer whose position has expired goes to the end
		}
	})
}

func pauseGroup(c *cell) {
	if c.kind.resource == mirrorResource {
		c.atTarget(func(n *testNode) { c.must(n, "POST /mirrors/$group/pause", nil) })
		c.withholds(func() {
			c.atTarget(func(n *testNode) { c.must(n, "POST /mirrors/$group/resume", nil) })
		})
		return
	}
	var reasons []string
	if !c.kind.pausable {
		reasons = []string{"cannot pause"}
	}
	if c.try(c.node, "POST /group/pause?group=$group", reasons...) {
		c.withholds(func() { c.must(c.node, "POST /group/resume?group=$group", nil) })
	}
}

func resetGroup(c *cell) {
	var reasons []string
	switch {
	case c.kind.localOffsets:
		reasons = []string{"no committed offsets"}
	case c.state != stopped && !c.kind.resetsWhenActive:
		reasons = []string{"stop them first"}
	}
	if c.active() {
		bubble.Sleep(commitTime) // no message is on its way to the application
	}
	// The consumer can receive old messages before the response arrives.
	restore := c.ledger.rewind()
	if !c.try(c.node, `POST /group/reset?group=$group {"to":"earliest"}`, reasons...) {
		restore()
		return
	}
	c.excuseExpiring()
	if c.kind.followsName { // a subscription never receives messages from before it was made
		c.ledger.update(func(e *entry) { e.required = e.required && e.round != "history" })
	}
}

func deleteGroup(c *cell) {
	describe := "GET /group?group=$group"
	switch c.kind.resource {
	case mirrorResource:
		c.atTarget(func(n *testNode) {
			if c.try(n, "DELETE /mirrors/$group", "promote") {
				c.fatalf("a mirror was deleted while it was copying a topic")
			}
		})
		return
	case sessionResource:
		c.must(c.node, "DELETE /mqtt/session?client=$group", nil)
		describe = "GET /mqtt/session?client=$group"
	default:
		var reasons []string
		if c.state != stopped {
			reasons = append(reasons, "not empty")
		}
		if c.mayBeUnknown() {
			reasons = append(reasons, "not found")
		}
		if !c.try(c.node, "DELETE /group?group=$group", reasons...) {
			return
		}
		if c.active() {
			c.fatalf("the group was deleted while it had a member")
		}
	}
	c.ledger.update(func(e *entry) { e.required, e.settled = false, false })
	c.ledger.endOrder()
	if c.state == stopped || c.state == paused {
		if err := c.node.api(c.expand(describe), nil); !isNotFound(err) {
			c.fatalf("after the deletion, %s returns the error %v", describe, err)
		}
	}
	c.startsOver(func(*entry) bool { return true })
}

func moveCoordinator(c *cell) {
	c.bed.slotMoves <- struct{}{}
	defer func() { <-c.bed.slotMoves }()
	client := c.newKafkaClient(c.node)
	defer client.Close()
	cluster := admin.Cluster{Requestor: client}
	from, err := cluster.CoordinatorOf(c.bed.ctx, c.group())
	c.ok(err)
	to := "broker-0"
	if from.Shard == to {
		to = "broker-1"
	}
	_, err = cluster.MoveCoordinator(c.bed.ctx, c.group(), to)
	c.ok(err)
	c.write("moving")
	c.eventually(time.Minute, func() error {
		at, err := cluster.CoordinatorOf(c.bed.ctx, c.group())
		if err == nil && (at.Moving || at.Shard != to) {
			err = fmt.Errorf("the coordinator is %+v, want it on %s", at, to)
		}
		return err
	})
}

func removeUser(c *cell) {
	removed := time.Now()
	c.must(c.node, "DELETE /users?user=$topic", nil)
	c.withholds(func() {
		if c.kind.resource == mirrorResource {
			c.awaitMirrorProblem()
		} else if !c.failedSince(removed) {
			c.fatalf("the consumer got no error")
		}
		c.addUser()
	})
}
