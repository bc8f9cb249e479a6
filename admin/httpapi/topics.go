package httpapi

import (
	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/produce"
)

type topicRow struct {
	Name        string  `json:"name"`
	Alias       string  `json:"alias,omitempty"`
	Internal    bool    `json:"internal"`
	Partitions  int     `json:"partitions"`
	Records     int64   `json:"records"`
	Bytes       int64   `json:"bytes"`
	Rate        float64 `json:"rate"`
	RetentionMs int64   `json:"retentionMs"`
	Compacted   bool    `json:"compacted"`
	MessageType string  `json:"messageType"`
	ReadOnly    string  `json:"readOnly,omitempty"`
}

type topicsQuery struct {
	paging
	Internal bool `query:"internal"`
}

func isInternal(t *image.Topic) bool { return t.Internal || t.Name == image.OffsetsTopic }

// readOnlyCause returns why a topic rejects the writes of all clients, or "".
func readOnlyCause(img *image.Image, t *image.Topic) string {
	_, reversed := img.Reversed(t.ID)
	switch {
	case img.IsReadOnlyMirror(t):
		return "mirror"
	case reversed != nil && reversed.State != image.Reversing:
		return "reversed"
	case produce.ClosedTopics[t.Name]:
		return "system"
	}
	return ""
}

func listTopics(c *call, in topicsQuery) (page[topicRow], error) {
	stats, unreachable := c.node.Topics(c.caller)
	img := c.node.Image()
	rows := make([]topicRow, 0, img.TopicCount())
	for t := range img.Topics() {
		if f := stats[t.Name]; (in.Internal || !isInternal(t)) && c.node.CanDescribeTopic(c.caller, img, t.Name) {
			rows = append(rows, topicRow{
				Name: t.Name, Alias: t.Alias, Internal: isInternal(t), Partitions: len(t.Queues), Records: f.Records,
				Bytes: f.Bytes, Rate: f.Rate, ReadOnly: readOnlyCause(img, t),
			})
		}
	}
	name := func(r topicRow) string { return r.Name + "\x00" + r.Alias } // a search matches either
	p, err := pageOf(in.paging, rows, unreachable, name, orders[topicRow]{
		"partitions": by(func(r topicRow) int { return r.Partitions }),
		"records":    by(func(r topicRow) int64 { return r.Records }),
		"bytes":      by(func(r topicRow) int64 { return r.Bytes }),
		"rate":       by(func(r topicRow) float64 { return r.Rate }),
	})
	for i := range p.Items {
		row := &p.Items[i]
		if !c.node.CanDescribeConfigs(c.caller, img, row.Name) {
			continue
		}
		t, _ := img.Topic(row.Name)
		s := t.Settings(c.node.TopicDefaults())
		row.RetentionMs = s.RetentionMs
		row.Compacted = s.Compact
		row.MessageType = s.MessageType
		if s.KeepAll {
			row.RetentionMs = -1
		}
	}
	return p, err
}

type ofTopic struct {
	Topic string `path:"topic"`
}

// canonicalName returns the name with which a topic was created.
func (c *call) canonicalName(topic string) string {
	if t, ok := c.node.Image().Resolve(topic); ok {
		return t.Name
	}
	return topic
}

// kafkaName returns a topic's Kafka name. Callers may use the name of either protocol.
func (c *call) kafkaName(topic string) string {
	if t, ok := c.node.Image().Resolve(topic); ok {
		if name, ok := t.KafkaName(); ok {
			return name
		}
	}
	return topic
}

// rocketName returns a topic's RocketMQ name.
func (c *call) rocketName(topic string) string {
	if t, ok := c.node.Image().Resolve(topic); ok {
		if name, ok := t.RocketMQName(); ok {
			return name
		}
	}
	return topic
}

// described replaces a topic's nil slices with empty ones for the JSON response.
func described(t admin.Topic, err error) (admin.Topic, error) {
	t.Partitions = array(t.Partitions)
	for i := range t.Partitions {
		p := &t.Partitions[i]
		p.Replicas = array(p.Replicas)
		p.InSync = array(p.InSync)
	}
	return t, err
}

type newTopic struct {
	Name       string            `json:"name"`
	Partitions int32             `json:"partitions,omitempty"`
	Configs    map[string]string `json:"configs,omitempty"`
}

func createTopic(c *call, k *admin.Client, in struct{ Body newTopic }) (admin.Topic, error) {
	if err := k.CreateTopic(c.ctx, admin.NewTopic(in.Body)); err != nil {
		return admin.Topic{}, err
	}
	t, err := k.Describe(c.ctx, in.Body.Name)
	if err != nil { // the topic was created regardless
		t = admin.Topic{Name: in.Body.Name, Lacks: err.Error()}
	}
	return described(t, nil)
}

type topicDetails struct {
	admin.Topic
	Alias      string     `json:"alias,omitempty"`
	Bytes      int64      `json:"bytes"`
	Operations operations `json:"operations"`
	TopicNames topicNames `json:"topicNames,omitempty"`
	ReadOnly   string     `json:"readOnly,omitempty"`
	Mirror     string     `json:"mirror,omitempty"`
	Movable    bool       `json:"movable"`
}

func getTopic(c *call, k *admin.Client, in ofTopic) (out topicDetails, err error) {
	if out.Topic, err = described(k.Describe(c.ctx, c.kafkaName(in.Topic))); err != nil {
		return out, err
	}
	img := c.node.Image()
	if t, ok := img.Resolve(in.Topic); ok {
		out.Alias = t.Alias
		out.ReadOnly = readOnlyCause(img, t)
		out.Movable = !t.Internal && img.MoveObstacle(t) == ""
		if m, ok := img.MirrorOf(t); ok && c.allows(access.OnCluster(image.DescribeOp)) {
			out.Mirror = m.Mirror
		}
		c.addNames(&out.TopicNames, t.Name, t.Alias)
	}
	out.Operations = c.topicOperations(in.Topic)
	for i := range out.Partitions {
		out.Bytes += out.Partitions[i].Bytes
	}
	if !c.allows(access.OnCluster(image.DescribeOp)) { // required for the sizes of partitions
		stats, _ := c.node.Topics(c.caller)
		out.Bytes = stats[c.canonicalName(in.Topic)].Bytes
	}
	return out, nil
}

type topicChange struct {
	ofTopic
	Body struct {
		changes
		Partitions int32 `json:"partitions,omitempty"`
	}
}

func alterTopic(c *call, k *admin.Client, in topicChange) (admin.Topic, error) {
	return described(k.ChangeTopic(c.ctx, c.kafkaName(in.Topic), in.Body.Partitions, in.Body.list()))
}

func deleteTopic(c *call, k *admin.Client, in ofTopic) (none, error) {
	return none{}, k.DeleteTopic(c.ctx, c.kafkaName(in.Topic))
}

func getTopicConfigs(c *call, k *admin.Client, in ofTopic) ([]admin.Config, error) {
	return k.TopicConfigs(c.ctx, c.kafkaName(in.Topic))
}

type purge struct {
	ofTopic
	Partition *int32 `query:"partition"`
	Before    *int64 `query:"before"`
}

func purgeTopic(c *call, k *admin.Client, in purge) (none, error) {
	return none{}, k.PurgeTopic(c.ctx, c.kafkaName(in.Topic), valueOr(in.Partition, admin.AllPartitions),
		valueOr(in.Before, admin.Latest))
}
