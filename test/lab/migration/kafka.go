package migration

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

// The applications connect without authentication, as super users. The mirror's user has only the documented rights.
const (
	authorizer     = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	superUsers     = "super.users=User:ANONYMOUS"
	mirrorUser     = "mirror"
	mirrorPassword = "correct-horse"
	scramModule    = "org.apache.kafka.common.security.scram.ScramLoginModule required"
)

// kafkaRun is the state of the scenario with Apache Kafka.
type kafkaRun struct {
	*lab
	options
	brokers        []*peers.Process
	source, target string // bootstrap servers
	guide          *guide

	// orders has plain records, and moves first. payments has transactions, and a group that lags.
	orders, payments *application
	words            *wordCount
}

// fromKafka moves applications to duolog one after another, and back together.
func (l *lab) fromKafka(o options) {
	r := &kafkaRun{
		lab: l, options: o, words: &wordCount{lab: l, produced: map[string]int64{}},
		orders: l.newApplication("orders", "billing", 1000), payments: l.newApplication("payments", "audit", 7),
	}
	r.startServers()
	r.createTopic(r.source, "orders", 4, "retention.ms=86400000")
	r.createTopic(r.source, "payments", 2)
	r.createTopic(r.source, "stock", 1, "cleanup.policy=compact", "segment.ms=200", "min.cleanable.dirty.ratio=0.01")
	r.createTopic(r.source, streamsInput, 1)
	r.createTopic(r.source, streamsOutput, 1)
	stopOrders := r.runOrders(r.source, "before")
	stopPayments := r.runPayments(r.source, "before")
	r.eventually(func() {
		stock := r.records(r.source, "stock", kgo.ReadUncommitted())
		require(len(stock) > 0 && stock[0].Offset > 0, "the source has not compacted anything")
	})

	r.guide.check()
	r.guide.before("status")
	if !r.short {
		r.killNodes(r.kills, "the copy", r.copied)
	}
	r.createTopic(r.source, "added", 1)
	r.addPartitions(r.source, "payments", 3)
	r.produce(r.source, "added", "new")
	r.requireHealthy()
	r.guide.before("verify")
	stopOrders()
	r.guide.check()
	r.guide.through("promote")
	r.compareKafka(r.source, "orders")
	r.compareKafka(r.source, "stock")
	stopOrders = r.runOrders(r.target, "moved")
	r.startReversal()

	r.guide.before("promote")
	stopPayments()
	r.guide.next()
	for topic := range must(kadm.NewClient(r.kafka(r.source)).ListTopics(r.ctx)) {
		if topic != "orders" && topic != "stock" {
			r.compareKafka(r.source, topic)
		}
	}
	stopPayments = r.runPayments(r.target, "moved")
	r.disturb()
	r.guide.before("--finish")
	stopOrders()
	stopPayments()
	r.guide.next()
	r.checkReturn()
	r.guide.end()
}

func (r *kafkaRun) startServers() {
	const listeners = "listeners=PLAINTEXT://{broker},CONTROLLER://{controller},SASL_PLAINTEXT://{second}"
	r.brokers = must(peers.StartKafkaCluster(r.ctx, r.home, r.dir, 2, listeners, "advertised."+listeners,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=SCRAM-SHA-256",
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config="+scramModule+";",
		authorizer, superUsers, "log.cleaner.backoff.ms=500"))
	r.cleanup(func() {
		for _, b := range r.brokers {
			b.Kill()
		}
	})
	r.source = r.brokers[0].Address + "," + r.brokers[1].Address
	altered := must(kadm.NewClient(r.kafka(r.source)).AlterUserSCRAMs(r.ctx, nil, []kadm.UpsertSCRAM{
		{User: mirrorUser, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: mirrorPassword},
	}))
	check(altered.Error())
	r.allow(kadm.NewACLs().Topics("*").Operations(kadm.OpRead, kadm.OpDescribe, kadm.OpDescribeConfigs))
	r.allow(kadm.NewACLs().Groups("*").Operations(kadm.OpDescribe))
	r.allow(kadm.NewACLs().Clusters().Operations(kadm.OpDescribe, kadm.OpDescribeConfigs))
	r.file("kafka.properties", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256",
		fmt.Sprintf("sasl.jaas.config=%s username=%q password=%q;", scramModule, mirrorUser, mirrorPassword))
	r.guide = r.readGuide("migrate-from-kafka.md", "kafka-1:9092", r.brokers[0].Second+","+r.brokers[1].Second)
	r.startCluster()
	r.target = r.addresses(func(n *node.Node) string { return n.Kafka })
}

// allow grants rights to the mirror's user, and waits until both brokers know them.
func (r *kafkaRun) allow(rule *kadm.ACLBuilder) {
	rule.Allow("User:" + mirrorUser).AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral)
	for _, created := range must(kadm.NewClient(r.kafka(r.source)).CreateACLs(r.ctx, rule)) {
		check(created.Err)
	}
	for _, b := range r.brokers {
		admin := kadm.NewClient(r.kafka(b.Address))
		r.eventually(func() {
			for _, found := range must(admin.DescribeACLs(r.ctx, rule)) {
				require(len(found.Described) > 0, "the ACL has not arrived: %v", found.Err)
			}
		})
	}
}

func (r *kafkaRun) runOrders(address, stage string) (stop func()) {
	stopProducing := r.orders.producePlain(address, stage)
	stopConsuming := r.orders.consumeKafka(address)
	return func() {
		r.orders.awaitSeen()
		stopConsuming() // first, so that the group has a backlog
		r.sleep(10 * producePause)
		stopProducing()
	}
}

// runPayments also runs the Streams application. It has no local state, so it restores the copied changelog.
func (r *kafkaRun) runPayments(address, stage string) (stop func()) {
	stopProducing := r.payments.produceTransactions(address, stage)
	stopConsuming := r.payments.consumeKafka(address)
	stopStreams := r.runStreams(address, stage)
	return func() {
		r.payments.awaitSeen()
		stopStreams()
		stopConsuming()
		stopProducing()
	}
}

func (r *kafkaRun) runStreams(address, stage string) (stop func()) {
	if r.short {
		return func() {}
	}
	stopApplication := r.words.start(address, "streams-"+stage)
	k := r.kafka(address)
	stopProducing := r.repeat(func(round int) {
		r.words.produce(k, fmt.Sprint("to be or not to be ", round%10))
		r.sleep(5 * producePause)
	})
	return func() {
		stopProducing()
		r.words.produce(k, "the end of "+stage)
		r.words.expectAll(address)
		stopApplication()
		r.words.produce(k, "left for later")
	}
}

func (r *kafkaRun) addPartitions(address, topic string, total int) {
	check(must(kadm.NewClient(r.kafka(address)).UpdatePartitions(r.ctx, total, topic)).Error())
}

func (r *kafkaRun) produce(address, topic, value string) {
	check(r.kafka(address).ProduceSync(r.ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
}

// startReversal grants the rights for the way back, after the command has named a missing one.
func (r *kafkaRun) startReversal() {
	r.guide.before("reverse")
	err := protect(r.guide.next)
	require(strings.Contains(fmt.Sprint(err), `lacks Write on topic "orders"`), "without the right to write: %v", err)
	r.allow(kadm.NewACLs().Topics("*").Operations(kadm.OpWrite, kadm.OpCreate, kadm.OpAlter))
	r.allow(kadm.NewACLs().Groups("*").Operations(kadm.OpRead))
	r.guide.next()
}

// disturb changes topics and kills servers while the applications run on duolog.
func (r *kafkaRun) disturb() {
	r.createTopic(r.target, "jobs", 1)
	r.addPartitions(r.target, "added", 2)
	manual := r.kafka(r.target, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	check(manual.ProduceSync(r.ctx, &kgo.Record{Topic: "added", Partition: 1, Value: []byte("newer")}).FirstErr())
	admin := kadm.NewClient(r.kafka(r.brokers[0].Second, kgo.SASL(scram.Auth{
		User: mirrorUser, Pass: mirrorPassword,
	}.AsSha256Mechanism())))
	returned := func() (total int64) {
		r.requireLanes()
		ends := must(admin.ListEndOffsets(r.ctx, "payments"))
		check(ends.Error())
		ends.Each(func(o kadm.ListedOffset) { total += o.Offset })
		return total
	}
	r.killNodes(r.kills, "the copy back", returned)
	if !r.short {
		r.brokers[1].Kill()
		r.brokers[1] = must(r.brokers[1].Again(r.ctx))
		r.awaitProgress(returned)
		r.logf("restarted a broker of the source")
		r.duolog("group", "alter", "workers", "--config", "share.auto.offset.reset=earliest")
		r.produce(r.target, "jobs", "done")
		r.work(r.target, "done")
	}
	r.produce(r.target, "jobs", "open")
	r.requireHealthy()
}

// work checks that the share group receives one record next, and acknowledges it.
func (r *kafkaRun) work(address, want string) {
	k := r.kafka(address, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	defer k.Close()
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	var got []*kgo.Record
	for len(got) == 0 && ctx.Err() == nil {
		got = k.PollFetches(ctx).Records()
	}
	require(len(got) == 1 && string(got[0].Value) == want,
		"the share group received %d records instead of %q", len(got), want)
	got[0].Ack(kgo.AckAccept)
}

// checkReturn runs the applications on the source again, and checks the whole history.
func (r *kafkaRun) checkReturn() {
	err := r.kafka(r.target).ProduceSync(r.ctx, &kgo.Record{Topic: "orders"}).FirstErr()
	require(errors.Is(err, kerr.PolicyViolation), "a forgotten producer of duolog got %v", err)
	for _, topic := range []string{"stock", "added", "jobs"} {
		r.compareReturned(r.source, topic)
	}
	for _, a := range []*application{r.orders, r.payments} {
		stored := r.compareReturned(r.source, a.topic)
		returned := a.topic + " returned"
		r.produce(r.source, a.topic, returned)
		a.produced(acknowledged, returned)
		a.pace = 10_000
		stop := a.consumeKafka(r.source)
		a.awaitSeen(append(stored, returned)...)
		stop()
		a.verify(append(stored, returned))
	}
	if !r.short {
		r.work(r.source, "open")
		r.runStreams(r.source, "returned")()
	}
	r.requireHealthy()
}
