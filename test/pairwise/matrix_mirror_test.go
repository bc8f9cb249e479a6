package pairwise

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// mirrorTarget is the node that mirrors a cell's topic. A message counts as delivered when its copy can be read.
type mirrorTarget struct {
	node   *testNode
	reader *topicReader
}

// mirrorMember is one run of the target node.
type mirrorMember struct{ *process }

func startMirror(protocol string) func(*process) member {
	return func(p *process) member {
		first := p.target == nil
		if first {
			p.target = &mirrorTarget{node: p.bed.newNode()}
			p.target.reader = newTopicReader(p.cell, p.target.node, p.topic())
		}
		p.cleanups = append(p.cleanups, func() { p.ok(p.target.node.stop()) })
		p.ok(p.target.node.start(p.link))
		if first {
			bubble.Sleep(time.Second) // the shard elects its leader
			p.createMirror(p.target.node, p.group(), protocol, p.bootNode, p.user())
		}
		return mirrorMember{p}
	}
}

func (m mirrorMember) poll() error {
	ids, err := m.target.reader.read()
	if len(ids) > 0 {
		// A copy is stored before the node can crash on it.
		m.ledger.deliver(ids, true)
		m.crashed = m.doomed
	}
	return err
}

func (m mirrorMember) leave() { m.ok(m.target.node.stop()) }

// createMirror makes a node's cluster copy the cell's topic from a source.
func (c *cell) createMirror(at *testNode, name, protocol string, source *testNode, user string) {
	create := mirrorapi.Create{Name: name, Source: mirrorapi.Source{Protocol: protocol}, NoACLs: true, NoQuotas: true}
	create.Topics = []string{c.topic()}
	if user != "" {
		create.Source.User, create.Source.Password = user, userPassword
	}
	switch {
	case protocol == mirrorapi.RocketMQ:
		create.Source.Addresses = []string{source.address("ROCKETMQ")}
	case user != "":
		create.Source.Addresses, create.Source.Mechanism = []string{source.address("SASL_PLAINTEXT")}, "PLAIN"
	default:
		create.Source.Addresses = []string{source.address("PLAINTEXT")}
	}
	body, err := json.Marshal(create)
	c.ok(err)
	var preflight mirrorapi.Preflight
	c.must(at, "POST /mirrors "+string(body), &preflight)
	if !preflight.Created {
		c.fatalf("the mirror was not created: %q", preflight.Errors)
	}
}

// atTarget lets the operator use the target node. If it is not up, it runs for that time without a network.
func (c *cell) atTarget(use func(*testNode)) {
	c.pauseConsumer()
	if c.process == nil {
		c.ok(c.target.node.start(&link{Network: &c.bed.network, down: true}))
		bubble.Sleep(2 * time.Second) // the shard elects its leader
		c.useAndStop(use)
	} else {
		use(c.target.node)
	}
	if c.returned || c.active() || c.state == crashing {
		c.startConsumer(c.state == crashing && !c.returned)
	}
}

func (c *cell) useAndStop(use func(*testNode)) {
	defer func() { c.ok(c.target.node.stop()) }() // also if use fails the cell
	use(c.target.node)
}

// awaitMirrorProblem waits until the mirror reports that it cannot copy, and returns its status.
func (c *cell) awaitMirrorProblem() (status mirrorapi.Status) {
	c.atTarget(func(n *testNode) {
		c.eventually(time.Minute, func() error {
			c.must(n, "GET /mirrors/$group", &status)
			if len(status.Problems) == 0 {
				return fmt.Errorf("the mirror reports no problem: %+v", status)
			}
			return nil
		})
	})
	c.logf("the mirror reports %q", status.Problems)
	return status
}

// copyAgain checks that the mirror reports a recreated source topic, and then deletes the copy, as the manual advises.
func (c *cell) copyAgain() {
	c.eventually(2*time.Minute, func() error {
		if status := c.awaitMirrorProblem(); status.TopicStates[mirrorapi.Failed] != 1 {
			return fmt.Errorf("the mirror does not report the topic as failed: %+v", status)
		}
		return nil
	})
	c.excuseExpiring()
	c.atTarget(func(n *testNode) {
		c.must(n, "DELETE /topics/$topic", nil)
		c.target.reader.restart()
	})
}
