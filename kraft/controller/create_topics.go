package controller

import (
	"math"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// CreateTopics creates topics independently: some may be rejected while others succeed. Its result is
// *CreateTopicsResult.
type CreateTopics struct {
	Topics       []NewTopic
	Defaults     Defaults
	Origin       image.Origin
	ValidateOnly bool // validate without creating
}

// NewTopic is a topic to create.
type NewTopic struct {
	Name     string
	ID       image.UUID // generated randomly by the proposer
	Queues   int32      // -1: Defaults.Queues
	Replicas int16      // -1: the shards' replica count
	// Assignments place the partitions manually. Queues and Replicas must then be -1.
	Assignments []Assignment
	// Assigned means that manual placement was requested. A version 1 command stores only this flag, and is rejected.
	Assigned bool
	// Broker is the RocketMQ broker name of the shard for all partitions. If it is empty, they are spread over all
	// shards.
	Broker  string
	Configs []Config
	// Internal marks a topic that the broker creates for itself. It may have a reserved name, including %RETRY%… and
	// %DLQ%….
	Internal bool
}

// Config is one config of a new topic. A nil value is rejected.
type Config struct {
	Name  string
	Value *string
}

// Defaults are the defaults and limits that a proposer takes from its own settings.
type Defaults struct {
	Queues          int32 // num.partitions
	MaxMessageBytes int32 // upper bound of max.message.bytes; 0: no limit
}

// CreateTopicsResult has one result per topic, in order.
type CreateTopicsResult struct{ Topics []CreatedTopic }

// CreatedTopic is the result for one topic. With ValidateOnly, the id is zero.
type CreatedTopic struct {
	Name     string
	ID       image.UUID
	Alias    string
	Queues   int32
	Replicas int16
	Configs  map[string]string // the explicitly set configs
	Err      error
}

// Kind implements Command.
func (*CreateTopics) Kind() Kind { return KindCreateTopics }

// version is 3 if a topic is for one broker, otherwise 2 if there are assignments.
func (c *CreateTopics) version() uint8 {
	if slices.ContainsFunc(c.Topics, func(t NewTopic) bool { return t.Broker != "" }) {
		return 3
	}
	if slices.ContainsFunc(c.Topics, func(t NewTopic) bool { return len(t.Assignments) > 0 }) {
		return 2
	}
	return 1
}

func (c *CreateTopics) fields(e *enc.Codec) {
	c.Defaults.fields(e)
	enc.UintUpTo(e, &c.Origin, image.ByRocketMQ)
	enc.Bool(e, &c.ValidateOnly)
	enc.List(e, &c.Topics, MaxTopicsPerCommand, func(t *NewTopic) { t.fields(e) })
}

func (t *NewTopic) fields(e *enc.Codec) {
	enc.String(e, &t.Name, maxTextBytes)
	enc.UUID(e, &t.ID)
	enc.Int(e, &t.Queues)
	enc.Int(e, &t.Replicas)
	assignmentFields(e, &t.Assigned, &t.Assignments, &t.Broker)
	enc.Bool(e, &t.Internal)
	enc.List(e, &t.Configs, math.MaxInt32, func(c *Config) {
		enc.String(e, &c.Name, maxTextBytes)
		enc.Optional(e, &c.Value, maxTextBytes)
	})
}

func (d *Defaults) fields(e *enc.Codec) {
	enc.Int(e, &d.Queues)
	enc.Int(e, &d.MaxMessageBytes)
}

func (c *CreateTopics) decide(d *draft) any {
	result := &CreateTopicsResult{Topics: make([]CreatedTopic, len(c.Topics))}
	twice := repeated(c.Topics, func(t NewTopic) string { return t.Name })
	budget := MaxQueuesPerCommand
	for i := range c.Topics {
		wanted, created := &c.Topics[i], &result.Topics[i]
		created.Name = wanted.Name
		if twice[wanted.Name] {
			created.Err = reject(ErrDuplicateTopic, "topic %s appears twice in the request", quoted(wanted.Name))
			continue
		}
		topic, err := c.plan(d.img, wanted, budget, d.now)
		if err != nil {
			created.Err = err
			continue
		}
		budget -= len(topic.Queues)
		created.Alias = topic.Alias
		created.Queues = int32(len(topic.Queues))
		created.Replicas = replicasOf(d.img, topic)
		created.Configs = topic.Configs
		if !c.ValidateOnly {
			created.ID = topic.ID
			d.put(topic)
		}
	}
	return result
}

// plan validates a new topic and returns its record.
func (c *CreateTopics) plan(img *image.Image, t *NewTopic, budget int, now int64) (*image.Topic, error) {
	if err := checkNewName(img, t.Name, c.Origin, t.Internal); err != nil {
		return nil, err
	}
	if t.ID == (image.UUID{}) {
		return nil, reject(ErrInvalidRequest, "topic %q has no id", t.Name)
	}
	if other, ok := img.TopicByID(t.ID); ok {
		return nil, reject(ErrInvalidRequest, "topic %q has the same id as topic %q", t.Name, other.Name)
	}
	placements, err := c.place(img, t, budget)
	if err != nil {
		return nil, err
	}
	configs, err := newConfigs(img, t, c.Defaults)
	if err != nil {
		return nil, err
	}
	alias, err := aliasFor(img, t.Name, configs[image.Alias], t.Internal)
	if err != nil {
		return nil, err
	}
	return &image.Topic{
		ID: t.ID, Name: t.Name, Alias: alias, Queues: placements, Configs: configs, Created: now, Origin: c.Origin,
		Internal: t.Internal,
	}, nil
}

// place chooses the shards of a new topic's queues, or follows the client's assignment.
func (c *CreateTopics) place(img *image.Image, t *NewTopic, budget int) ([]image.Placement, error) {
	placer := placeNew(img, t.ID)
	if placer == nil {
		return nil, reject(ErrNoShards, "topic %q: the cluster has no shards for its partitions", t.Name)
	}
	if t.Assigned || len(t.Assignments) > 0 {
		return t.placeManually(img, placer, budget)
	}
	if err := placer.only(img, t.Name, t.Broker); err != nil {
		return nil, err
	}
	count, err := queueCount(t, c.Defaults, budget)
	if err != nil {
		return nil, err
	}
	if err := checkReplicas(img, t); err != nil {
		return nil, err
	}
	return placer.next(nil, count), nil
}

func (t *NewTopic) placeManually(img *image.Image, placer *placement, budget int) ([]image.Placement, error) {
	switch {
	case len(t.Assignments) == 0:
		return nil, reject(ErrInvalidAssignment,
			"topic %q: manual assignment requested, but no partitions are assigned", t.Name)
	case t.Queues != -1 || t.Replicas != -1:
		return nil, reject(ErrInvalidRequest, "topic %q: with a manual assignment, the partition count and the "+
			"replication factor must be -1, not %d and %d", t.Name, t.Queues, t.Replicas)
	case len(t.Assignments) > budget:
		return nil, reject(ErrTooManyQueues,
			"topic %q: its %d partitions take the request over the limit of %d; send several requests",
			t.Name, len(t.Assignments), MaxQueuesPerCommand)
	}
	list, err := checkAssignments(img, t.Name, t.Assignments, 0)
	if err != nil {
		return nil, err
	}
	return placer.assigned(img, t.Name, nil, list)
}

func queueCount(t *NewTopic, d Defaults, budget int) (int, error) {
	count := t.Queues
	if count == -1 {
		count = d.Queues
	}
	switch {
	case count < 1:
		return 0, reject(ErrInvalidQueues,
			"topic %q: %d partitions requested, but at least 1 is required (num.partitions)", t.Name, count)
	case int(count) > MaxQueuesPerCommand:
		return 0, reject(ErrTooManyQueues, "topic %q: %d partitions requested, but one request can create at most "+
			"%d; create fewer and add the rest later",
			t.Name, count, MaxQueuesPerCommand)
	case int(count) > budget:
		return 0, reject(ErrTooManyQueues,
			"topic %q: its %d partitions take the request over the limit of %d; send several requests",
			t.Name, count, MaxQueuesPerCommand)
	}
	return int(count), nil
}

// checkReplicas compares the requested replication factor with the shards' replica count. All queues of a shard share
// its replicas, so a topic gets that many regardless of the request. A higher factor is rejected because it could not
// be honored.
func checkReplicas(img *image.Image, t *NewTopic) error {
	if t.Replicas == -1 {
		return nil
	}
	maxReplicas := 0
	for s := range img.Shards() {
		maxReplicas = max(maxReplicas, len(s.Replicas))
	}
	if t.Replicas < 1 || int(t.Replicas) > maxReplicas {
		return reject(ErrInvalidReplicas,
			"topic %q: replication factor %d requested, but this cluster's shards have %d (default.replication.factor)",
			t.Name, t.Replicas, maxReplicas)
	}
	return nil
}

// replicasOf returns the lowest replica count among a topic's queues.
func replicasOf(img *image.Image, t *image.Topic) int16 {
	lowest := math.MaxInt16
	for _, p := range t.Queues {
		if s, ok := img.Shard(p.Shard); ok {
			lowest = min(lowest, len(s.Replicas))
		}
	}
	return int16(lowest)
}

// newConfigs validates a new topic's configs and returns them as a map, or nil if there are none.
func newConfigs(img *image.Image, t *NewTopic, d Defaults) (map[string]string, error) {
	check := configCheck{img: img, topic: t.Name, defaults: d}
	configs := make(map[string]string, len(t.Configs))
	for _, c := range t.Configs {
		if _, twice := configs[c.Name]; twice {
			return nil, reject(ErrDuplicateConfig, "topic %q: config %s appears twice in the request", t.Name,
				quoted(c.Name))
		}
		if c.Value == nil {
			return nil, reject(ErrInvalidConfig, "topic %q: config %s has no value", t.Name, quoted(c.Name))
		}
		value := topicConfigs.normalize(c.Name, *c.Value)
		if check.unsets(topicConfigs, c.Name, value) {
			continue
		}
		if err := check.value(topicConfigs, c.Name, value); err != nil {
			return nil, err
		}
		configs[c.Name] = value
	}
	if len(configs) == 0 {
		return nil, nil
	}
	if err := check.tiers(nil, configs); err != nil {
		return nil, err
	}
	if err := check.compactionLags(nil, configs); err != nil {
		return nil, err
	}
	return configs, check.count(configs)
}

// repeated returns the keys that occur more than once in a list.
func repeated[T any, K comparable](list []T, key func(T) K) map[K]bool {
	seen, twice := make(map[K]bool, len(list)), map[K]bool{}
	for _, t := range list {
		k := key(t)
		if seen[k] {
			twice[k] = true
		}
		seen[k] = true
	}
	return twice
}
