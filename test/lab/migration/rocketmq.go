package migration

import (
	"fmt"
	"strings"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

const (
	rocketQueues = 4 // of each topic, on two brokers
	// lateDelay outlasts the promotion.
	lateDelay = 20 * time.Second
)

var administrator = client.Identity{AccessKey: "admin", Secret: "correct-horse"}

// rocketRun is the state of the scenario with Apache RocketMQ.
type rocketRun struct {
	*lab
	options
	version        int
	servers        *peers.RocketMQCluster
	source, target rocketCluster
	guide          *guide

	// orders moves first, and has retries, dead letters and late messages. payments has a group that lags.
	orders, payments *application
}

// fromRocketMQ moves applications to duolog one after another, and back together. version is RocketMQ's major version.
func (l *lab) fromRocketMQ(o options, version int) {
	r := &rocketRun{
		lab: l, options: o, version: version,
		orders: l.newApplication("orders", "billing", 32), payments: l.newApplication("payments", "audit", 1),
	}
	r.startServers()
	stopOrders := r.run(r.orders, r.source, "before")
	stopPayments := r.run(r.payments, r.source, "before")
	r.orders.awaitSeen()
	r.fail(r.source)

	r.guide.check()
	r.guide.before("status")
	if !r.short {
		r.killNodes(r.kills, "the copy", r.copied)
	}
	r.requireHealthy()
	r.guide.before("verify")
	stopOrders()
	r.guide.check()
	late, commitHalf := r.sendLate()
	r.guide.through("promote")
	r.compareQueues(r.rocket(r.source), r.rocket(r.target), "orders")
	stopOrders = r.run(r.orders, r.target, "moved")
	r.guide.through("reverse")
	commitHalf(true)

	r.guide.before("promote")
	stopPayments()
	r.guide.next()
	r.compareQueues(r.rocket(r.source), r.rocket(r.target), "payments")
	stopPayments = r.run(r.payments, r.target, "moved")
	r.fail(r.target)
	r.disturb()
	r.orders.awaitSeen(late...)

	r.guide.before("--finish")
	stopOrders()
	stopPayments()
	r.send(r.target, 3, "pending", "TIMER_DELAY_SEC=8") // it falls due after the return
	r.guide.next()
	r.checkReturn()
	r.guide.end()
}

func (r *rocketRun) startServers() {
	home := *r.home
	settings := []string{
		fmt.Sprint("messageDelayLevel=1s ", lateDelay), "transactionTimeOut=600000", "mappedFileSizeCommitLog=67108864",
		"traceTopicEnable=false", "autoCreateTopicEnable=true",
	}
	if r.version == 4 {
		home.RocketMQ = home.RocketMQ4Servers
	} else {
		const auth = "org.apache.rocketmq.auth."
		settings = append(settings, "authenticationEnabled=true", "authorizationEnabled=true",
			"authenticationMetadataProvider="+auth+"authentication.provider.LocalAuthenticationMetadataProvider",
			"authorizationMetadataProvider="+auth+"authorization.provider.LocalAuthorizationMetadataProvider",
			fmt.Sprintf(`initAuthenticationUser={"username":%q,"password":%q}`, administrator.AccessKey,
				administrator.Secret),
			fmt.Sprintf(`innerClientAuthenticationCredentials={"accessKey":%q,"secretKey":%q}`, administrator.AccessKey,
				administrator.Secret))
	}
	r.servers = must(peers.StartRocketMQCluster(r.ctx, &home, r.dir, settings...))
	r.cleanup(r.servers.Kill)
	r.source = rocketCluster{r.servers.NameServer.Address, administrator}
	r.startCluster()
	r.target = rocketCluster{nameServers: r.addresses(func(n *node.Node) string { return n.NameServer })}

	c := r.rocket(r.source)
	r.eventually(func() { require(len(must(c.Brokers(r.ctx))) == 2, "a broker has not registered") })
	for _, a := range []*application{r.orders, r.payments} {
		r.eventually(func() {
			check(c.CreateTopic(r.ctx, a.topic, rocketQueues/2))
			require(len(must(c.Queues(r.ctx, a.topic))) == rocketQueues, "a broker lacks %s", a.topic)
		})
		for _, q := range must(c.Queues(r.ctx, a.topic)) {
			check(c.StartGroup(r.ctx, q, a.group, 0))
		}
	}
	r.file("secret-key", administrator.Secret)
	r.guide = r.readGuide("migrate-from-rocketmq.md", "namesrv-1:9876", r.source.nameServers)
}

func (r *rocketRun) run(a *application, at rocketCluster, stage string) (stop func()) {
	stopProducing := a.produceMessages(at, stage)
	stopConsuming := a.consumeMessages(at)
	return func() {
		a.awaitSeen()
		stopConsuming() // first, so that the group has a backlog
		r.sleep(200 * time.Millisecond)
		stopProducing()
	}
}

// send sends a message to a queue of "orders".
func (r *rocketRun) send(at rocketCluster, queue int, body string, properties ...string) {
	c := r.rocket(at)
	must(c.Send(r.ctx, must(c.Queues(r.ctx, "orders"))[queue], outgoing(body, properties...)))
	r.orders.produced(acknowledged, body)
}

// sendLate sends the messages that the source delivers after the promotion.
func (r *rocketRun) sendLate() (bodies []string, decideHalf func(commit bool)) {
	bodies = []string{"late half", "late level"}
	decideHalf = r.sendHalf(r.source, must(r.rocket(r.source).Queues(r.ctx, "orders"))[0], bodies[0])
	r.orders.produced(acknowledged, bodies[0])
	r.send(r.source, 1, bodies[1], "DELAY=2")
	if r.version > 4 {
		bodies = append(bodies, "late timer")
		r.send(r.source, 2, bodies[2], fmt.Sprint("TIMER_DELAY_MS=", lateDelay.Milliseconds()))
	}
	return bodies, decideHalf
}

// fail makes a retry and a dead letter of the last two messages of a queue.
func (r *rocketRun) fail(at rocketCluster) {
	c := r.rocket(at)
	q := must(c.Queues(r.ctx, "orders"))[3]
	var all []client.Message
	r.eventually(func() {
		all = r.messages(c, q, 0)
		require(len(all) >= 2, "the queue has %d messages", len(all))
	})
	broker := r.rocket(rocketCluster{q.Address(), at.as})
	for i, level := range []int64{1, -1} {
		failed := all[len(all)-1-i]
		must(broker.Call(r.ctx, remoting.NewRequest(remoting.ConsumerSendMessageBack).
			Field("group", "billing").IntField("offset", positionOf(failed.OffsetID)).IntField("delayLevel", level).
			Field("originMsgId", failed.ID).Field("originTopic", "orders").IntField("maxReconsumeTimes", 16).
			Field("bname", q.Broker)))
	}
}

// disturb kills servers while the applications run on duolog.
func (r *rocketRun) disturb() {
	returned := func() (total int64) {
		r.requireLanes()
		c := r.dial(r.source)
		defer func() { _ = c.Close() }() // all responses have been read
		for _, topic := range []string{"orders", "payments"} {
			for _, q := range must(c.Queues(r.ctx, topic)) {
				_, end, err := c.Bounds(r.ctx, q)
				check(err)
				total += end
			}
		}
		return total
	}
	r.killNodes(r.kills, "the copy back", returned)
	if !r.short {
		r.orders.awaitSeen("late level") // a broker that is killed may repeat its own delayed messages
		check(r.servers.Brokers[1].Stop())
		r.servers.Brokers[1] = must(r.servers.Brokers[1].Again(r.ctx))
		r.awaitProgress(returned)
		r.logf("restarted a broker of the source")
	}
	r.requireHealthy()
}

// checkReturn runs the groups on the source again, and checks the whole history.
func (r *rocketRun) checkReturn() {
	source := r.rocket(r.source)
	target := r.rocket(r.target)
	_, err := target.Send(r.ctx, must(target.Queues(r.ctx, "orders"))[0], outgoing("forgotten"))
	require(strings.Contains(fmt.Sprint(err), "read-only"), "a forgotten producer of duolog got %v", err)
	for _, topic := range []string{"%RETRY%billing", "%DLQ%billing"} {
		bodies := r.compareReturnedQueues(source, target, topic)
		require(len(bodies) == 2, "%s has %q, want a message from each cluster", topic, bodies)
	}
	for _, a := range []*application{r.payments, r.orders} {
		a.pace = 32
		stop := a.consumeMessages(r.source)
		a.awaitAll()
		var stored []string
		r.eventually(func() { stored = r.compareReturnedQueues(source, target, a.topic) })
		a.awaitSeen(stored...)
		stop()
		a.verify(stored)
	}
	r.requireHealthy()
}
