package pairwise

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/remoting"
)

// producer writes a cell's messages with the protocol of its consumer, so that a key selects a partition as it does for
// that protocol's users.
type producer interface {
	// refresh fetches the topic's route. A producer keeps its route until then.
	refresh() error
	// send returns when the message is acknowledged.
	send(key int, id string) error
	close()
}

// keyName returns a key that is also an MQTT topic name.
func (c *cell) keyName(key int) string { return c.topic() + "/" + itoa(key) }

func (c *cell) newKafkaClient(n *testNode, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.address("PLAINTEXT")), kgo.DisableClientMetrics(),
		kgo.Dialer(c.bed.network.DialContext), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(propagation),
		kgo.RecordDeliveryTimeout(requestTimeout))...)
	c.ok(err)
	return client
}

type kafkaProducer struct {
	*cell
	at         *testNode
	client     *kgo.Client
	partitions int
}

func newKafkaProducer(c *cell, n *testNode) producer { return &kafkaProducer{cell: c, at: n} }

func (p *kafkaProducer) refresh() error {
	p.close()
	p.client = p.newKafkaClient(p.at)
	topics, err := kadm.NewClient(p.client).ListTopics(p.bed.ctx, p.topic())
	if err != nil {
		return err
	}
	p.partitions = len(topics[p.topic()].Partitions)
	return topics.Error()
}

func (p *kafkaProducer) send(key int, id string) error {
	return p.client.ProduceSync(p.bed.ctx, &kgo.Record{
		Topic: p.topic(), Partition: int32(key % p.partitions), Key: []byte(p.keyName(key)), Value: []byte(id),
	}).FirstErr()
}

func (p *kafkaProducer) close() {
	if p.client != nil {
		p.client.Close()
	}
}

// remotingProducer selects a queue by the key, from the sorted list of the route (class SelectMessageQueueByHash).
type remotingProducer struct {
	*cell
	client *remotingClient
	// partitions has the Kafka partition of each message, by id.
	partitions map[string]int32
}

func newRemotingProducer(c *cell, n *testNode) producer {
	client := newRemotingClient(c, &link{Network: &c.bed.network}, n)
	if c.action.authenticated { // the consumer's user is removed
		client.user = c.topic() + "_producer"
		c.must(n, fmt.Sprintf(`POST /users {"user":%q,"password":%q,"rocketmq":true}`, client.user, userPassword), nil)
		bubble.Sleep(propagation)
	}
	return &remotingProducer{cell: c, client: client, partitions: map[string]int32{}}
}

func (p *remotingProducer) refresh() error { return p.client.refreshRoute() }

func (p *remotingProducer) send(key int, id string) error {
	q := p.client.writable[key%len(p.client.writable)]
	var properties []byte
	properties = rocketfmt.AppendProperty(properties, "KEYS", p.keyName(key))
	properties = rocketfmt.AppendProperty(properties, "UNIQ_KEY", id)
	properties = rocketfmt.AppendProperty(properties, "__SHARDINGKEY", p.keyName(key))
	r := remoting.NewRequest(remoting.SendMessageV2).Field("a", "producers").Field("b", q.Topic).Field("c", "TBW102").
		IntField("d", 4).IntField("e", int64(q.QueueID)).IntField("f", 0).IntField("g", time.Now().UnixMilli()).
		IntField("h", 0).Field("i", string(properties)).Field("n", q.Broker)
	r.Body = []byte(id)
	p.partitions[id] = p.client.partitions[q]
	_, err := p.client.callBroker(q.Broker, r)
	return err
}

func (p *remotingProducer) close() { p.client.link.setDown(true) }

// mqttProducer publishes with QoS 1. The node selects the partition.
type mqttProducer struct {
	*cell
	at   *testNode
	link *link
	conn *mqttConn
}

func newMQTTProducer(c *cell, n *testNode) producer {
	return &mqttProducer{cell: c, at: n, link: &link{Network: &c.bed.network}}
}

func (p *mqttProducer) refresh() (err error) {
	connect := &mqtt.Connect{Version: mqtt.V5, ClientID: p.topic() + "_producer", CleanStart: true}
	p.conn, _, err = dialMQTT(p.bed.ctx, p.link, p.at.address("MQTT"), connect)
	return err
}

func (p *mqttProducer) send(key int, id string) error {
	if err := p.conn.send(&mqtt.Publish{Topic: p.keyName(key), Payload: []byte(id), QoS: 1, ID: 1}); err != nil {
		return err
	}
	packet, err := p.conn.next(requestTimeout)
	if ack, ok := packet.(*mqtt.Ack); err == nil && (!ok || ack.Reason.Failed()) {
		return fmt.Errorf("the response to a publish is %+v", packet)
	}
	return err
}

func (p *mqttProducer) close() { p.link.setDown(true) }
