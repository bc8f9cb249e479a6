package conformance

import (
	"fmt"
	"slices"
	"strings"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/test/harness/node"
)

// mqttListeners are a broker's MQTT addresses. An address is empty if the broker has no such listener.
type mqttListeners struct {
	tcp, webSocket    string
	tls, webSocketTLS string // both require a password
	mutual            string // TLS without a password
}

// addMQTTListeners spreads the MQTT listeners over the nodes of a run with secured listeners.
func (r *runner) addMQTTListeners(members []node.Options) error {
	if r.secured == nil {
		return nil
	}
	free, err := node.FreeAddresses(5)
	if err != nil {
		return err
	}
	r.mqtt = mqttListeners{free[0], free[1], free[2], free[3], free[4]}
	for i, name := range []string{"MQTT", "MQTT_WS", "SASL_MQTT_SSL", "SASL_MQTT_WSS", "MQTT_SSL"} {
		members[i%len(members)].Listeners += "," + name + "://" + free[i]
	}
	return nil
}

var mqttVersions = []mqtt.Version{mqtt.V311, mqtt.V5}

// mqttScenarios returns the scenarios of the MQTT clients. All steps of a library share a driver, because its start
// costs more than they do.
func (r *runner) mqttScenarios() (list []scenario) {
	for _, version := range mqttVersions {
		for _, library := range mqttLibraries {
			if library.webSocket && r.mqtt.webSocket == "" {
				continue
			}
			list = append(list, scenario{fmt.Sprintf("mqtt/%s/%v", library.name, version), func(s *stage) {
				d := s.mqttDriver(library, version)
				d.open("publisher")
				d.qualities()
				d.wildcards()
				d.retained()
				d.session()
				d.shared()
				if version == mqtt.V5 {
					d.properties()
				}
				if r.kafka != "" {
					d.crossing()
				}
				if r.mqtt.tls != "" {
					d.login()
				}
				d.will()
			}})
		}
		list = append(list, scenario{fmt.Sprint("mqtt/mosquitto/", version),
			func(s *stage) { s.mosquittoTools(version) }})
	}
	return list
}

func (s *stage) mqttMessage(levels, payload string, qos int) mqttMessage {
	return mqttMessage{Topic: s.mqttName(levels), Payload: payload, QoS: qos}
}

// qualities exchanges a message for each pair of published and subscribed QoS, and an empty and a large one.
func (d *mqttDriver) qualities() {
	d.open("qualities")
	for subscribed := range 3 {
		d.subscribe("qualities", d.mqttName("qos"), subscribed)
		for published := range 3 {
			m := d.mqttMessage("qos", fmt.Sprintf("grüßt 世界 %d %d", subscribed, published), published)
			d.publish("publisher", m)
			m.QoS = min(subscribed, published)
			d.receives("a message with the lower QoS", "qualities", m)
		}
	}
	sizes := []mqttMessage{d.mqttMessage("qos", "", 1), d.mqttMessage("qos", strings.Repeat("large ", 40_000), 1)}
	d.publish("publisher", sizes...)
	d.receives("an empty and a large message", "qualities", sizes...)
}

func (d *mqttDriver) wildcards() {
	d.open("wildcards")
	d.subscribe("wildcards", d.mqttName("one/+/t"), 1)
	d.subscribe("wildcards", d.mqttName("all/#"), 1)
	var want []mqttMessage
	for _, c := range []struct {
		levels  string
		matches bool
	}{
		{"one/a/t", true}, {"one/a/b/t", false}, {"one//t", true}, {"one/t", false}, {"all", true},
		{"allow", false}, {"all/a b/温度", true},
	} {
		m := d.mqttMessage(c.levels, "x", 1)
		d.publish("publisher", m)
		if c.matches {
			want = append(want, m)
		}
	}
	d.receives("the matching messages", "wildcards", want...)

	d.equal("UNSUBACK", d.try(mqttRequest{Op: "unsubscribe", Client: "wildcards", Filter: d.mqttName("all/#")}),
		mqttReply{})
	last := d.mqttMessage("one/z/t", "x", 1)
	d.publish("publisher", d.mqttMessage("all/gone", "x", 1), last)
	d.receives("the message of the remaining subscription", "wildcards", last)
}

// retained replaces one retained message and deletes another.
func (d *mqttDriver) retained() {
	retain := func(levels, payload string) mqttMessage {
		m := d.mqttMessage(levels, payload, 1)
		m.Retain = true
		d.publish("publisher", m)
		return m
	}
	retain("state/a", "old")
	retain("state/b", "deleted")
	current := retain("state/a", "new")
	retain("state/b", "")
	d.open("retained")
	d.subscribe("retained", d.mqttName("state/+"), 1)
	live := retain("state/c", "live")
	live.Retain = false
	d.receives("the retained message, then the live one", "retained", current, live)
}

// session queues messages for a disconnected client, and then discards its session.
func (d *mqttDriver) session() {
	resume := func(description string, present bool) {
		d.equal(description, d.tryConnect(mqttRequest{Client: "device", Persistent: true}), mqttReply{Present: present})
	}
	resume("CONNACK of a new session", false)
	d.subscribe("device", d.mqttName("commands/#"), 2)
	d.disconnect("device")
	var queued []mqttMessage
	for i := range 6 { // clients differ in when they pass on a QoS 2 message, so those come last
		queued = append(queued, d.mqttMessage("commands/set", fmt.Sprint(i), 1+i/3))
	}
	d.publish("publisher", queued...)
	resume("CONNACK of a resumed session", true)
	d.receives("the queued messages", "device", queued...)
	d.disconnect("device")
	d.open("device")
	d.disconnect("device")
	resume("CONNACK after a clean session", false)
}

// shared checks that each message goes to exactly one member.
func (d *mqttDriver) shared() {
	members := []string{"worker-1", "worker-2"}
	d.open(members...)
	for _, member := range members {
		d.subscribe(member, mqtt.SharePrefix+"workers/"+d.mqttName("jobs/+"), 1)
	}
	var want, got []mqttMessage
	for i := range 8 {
		want = append(want, d.mqttMessage(fmt.Sprint("jobs/", i), "x", 1))
	}
	d.publish("publisher", d.mqttMessage("jobs/other/level", "x", 1))
	d.publish("publisher", want...)
	d.awaitOutput("the messages of a shared subscription", func() bool {
		got = slices.Concat(d.messages[d.own(members[0])], d.messages[d.own(members[1])])
		return len(got) >= len(want)
	})
	slices.SortFunc(got, func(a, b mqttMessage) int { return strings.Compare(a.Topic, b.Topic) })
	d.equal("the messages of all members", got, want)
}

// userProperties repeat a name, and are not sorted.
var userProperties = [][2]string{{"unit", "°C"}, {"unit", "K"}, {"site", "Köln"}}

func (d *mqttDriver) properties() {
	d.open("properties")
	d.subscribe("properties", d.mqttName("request"), 1)
	m := d.mqttMessage("request", "{}", 1)
	m.User = userProperties
	m.ContentType = "application/json"
	m.ResponseTopic = d.mqttName("reply")
	m.Correlation = "42"
	d.publish("publisher", m, m) // the second may use topic aliases
	d.receives("messages with properties", "properties", m, m)
}

// crossing exchanges messages with a Kafka client and a RocketMQ client.
func (d *mqttDriver) crossing() {
	d.open("crossing")
	d.subscribe("crossing", d.mqttName("to-mqtt/+"), 1)
	var want [][2]string
	m := d.mqttMessage("from-mqtt", "21,5 °C", 2)
	if d.version == mqtt.V5 {
		m.User = userProperties
		m.ContentType = "text/plain"
		m.ResponseTopic = d.mqttName("reply")
		m.Correlation = "42"
		want = userProperties
	}
	d.publish("publisher", m)

	r := d.kafkaRecord(m.Topic)
	d.equal("the Kafka record's value", string(r.Value), m.Payload)
	var headers [][2]string
	for _, h := range r.Headers {
		if !strings.HasPrefix(h.Key, "mqtt.") {
			headers = append(headers, [2]string{h.Key, string(h.Value)})
		}
	}
	d.equal("the Kafka record's headers", headers, want)
	byRocketMQ := d.rocketMessage(m.Topic)
	d.equal("the RocketMQ message's body", body(byRocketMQ), m.Payload)
	if want != nil {
		d.equal("the RocketMQ message's property", byRocketMQ.GetProperty("site"), "Köln")
	}

	for _, c := range []struct {
		name string
		send func(key, value string)
	}{{"kafka", d.sendByKafka}, {"rocketmq", d.sendByRocketMQ}} {
		sent := d.mqttMessage("to-mqtt/"+c.name, "grüßt 世界", 1)
		c.send(sent.Topic, sent.Payload)
		got := d.take("crossing", 1)[0]
		d.equal("the user property from "+c.name, slices.Contains(got.User, [2]string{"colour", "grün"}),
			d.version == mqtt.V5)
		got.User = nil
		d.equal("the message from "+c.name, got, sent)
	}
}

// kafkaRecord returns the first record with a key in the default MQTT topic.
func (s *stage) kafkaRecord(key string) (found *kgo.Record) {
	records := s.follow(rules.DefaultTopic)
	s.eventually("a Kafka consumer has the key "+key, true, func() (any, error) {
		all := records()
		i := slices.IndexFunc(all, func(r *kgo.Record) bool { return string(r.Key) == key })
		if i >= 0 {
			found = all[i]
		}
		return i >= 0, nil
	})
	return found
}

// rocketMessage is kafkaRecord with a RocketMQ push consumer.
func (s *stage) rocketMessage(key string) (found *primitive.MessageExt) {
	var b inbox
	g := s.rocketGo(rules.DefaultTopic)
	g.consumer(g.group, g.topic, b.take, consumer.WithPullBatchSize(256))
	s.eventually("a RocketMQ consumer has the key "+key, true, func() (any, error) {
		all := b.all()
		i := slices.IndexFunc(all, func(m *primitive.MessageExt) bool { return m.GetKeys() == key })
		if i >= 0 {
			found = all[i]
		}
		return i >= 0, nil
	})
	return found
}

func (s *stage) sendByKafka(key, value string) {
	s.write(s.runner.kafka, &kgo.Record{
		Topic: rules.DefaultTopic, Key: []byte(key), Value: []byte(value),
		Headers: []kgo.RecordHeader{{Key: "colour", Value: []byte("grün")}},
	})
}

func (s *stage) sendByRocketMQ(key, value string) {
	g := s.rocketGo(rules.DefaultTopic)
	m := primitive.NewMessage(g.topic, []byte(value)).WithKeys([]string{key})
	m.WithProperty("colour", "grün")
	s.equal("the send status", g.send(g.producer("mqtt"), m), "SEND_OK")
}

// login connects over TLS with a password.
func (d *mqttDriver) login() {
	r := mqttRequest{Client: "secured", CA: d.runner.secured.authority, User: d.own("user"), Password: "pen"}
	added := d.run("pencil", d.runner.binary, "user", "add", r.User, "--password-file", "-",
		"--bootstrap", d.runner.kafka)
	d.equal("the exit code of duolog user add", added.code, 0)
	rejected := map[mqtt.Version]int{mqtt.V311: 4, mqtt.V5: int(mqtt.BadCredentials)}[d.version]
	if got := d.tryConnect(r).Code; got != int(mqtt.BadCredentials) { // paho converts the return codes of 3.1.1
		d.equal("CONNACK with a wrong password", got, rejected)
	}
	r.Password = "pencil"
	d.equal("CONNACK with a password", d.tryConnect(r), mqttReply{})
	d.subscribe("secured", d.mqttName("secured"), 1)
	m := d.mqttMessage("secured", "x", 1)
	d.publish("publisher", m)
	d.receives("a message over TLS", "secured", m)
}

// will kills the driver. Only the client that did not disconnect first leaves a will.
func (d *mqttDriver) will() {
	for _, client := range []string{"polite", "crashed"} {
		m := d.mqttMessage("will/"+client, "offline", 1)
		m.Retain = true
		d.equal("CONNACK with a will", d.tryConnect(mqttRequest{Client: client, Message: &m}), mqttReply{})
	}
	d.disconnect("polite")
	d.process.kill()
	tools := mosquitto{d.stage, d.version, d.runner.mqtt.tcp}
	d.equal("the will", tools.sub("-t", d.mqttName("will/+"), "-C", "1", "-F", "%t %p"),
		d.mqttName("will/crashed")+" offline\n")
}
