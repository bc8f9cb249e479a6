package kafkacompat

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// Metadata, v0-v13: brokers, topics and partition leaders.
//
// In v0 an empty topic list means all topics; since v1 a null list does. v1 controller id, racks, internal topics; v2
// cluster id; v4 the request may forbid auto-creation; v5 offline replicas; v7 leader epochs; v8 to v10 authorized
// operations; v9 flexible; v10 topic ids in responses, v12 in requests; v13 a top-level error.
//
// Addresses are those of the client's listener. Every node accepts admin requests, so this node is reported as the
// controller unless it is unfit. If a topic is auto-created, the response waits until it is ready.

// errNoAddress closes the connection, because an empty broker list makes clients forget the cluster (kafka.md I-45).
var errNoAddress = errors.New("this node has not registered an address for this listener yet")

func (f *Front) metadata(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.MetadataRequest)
	img := f.createMissing(ctx, req)
	resp := f.metadataOf(img, r.Conn.Listener())
	if strings.HasPrefix(r.Conn.ClientID(), toolClientID) && f.node.Unfit() {
		f.identifySelf(resp, img, r.Conn.Listener())
	}
	if len(resp.Brokers) == 0 {
		return nil, errNoAddress
	}
	b := metadataBuilder{front: f, img: img, listener: r.Conn.Listener(), version: req.Version,
		operations: req.IncludeTopicAuthorizedOperations}
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = clusterOperations
	}
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		for name, topic := range kafkaTopics(img) {
			resp.Topics = append(resp.Topics, b.topic(topic, name))
		}
		return resp, nil
	}
	resp.Topics = make([]kmsg.MetadataResponseTopic, 0, len(req.Topics))
	for i := range req.Topics {
		resp.Topics = append(resp.Topics, b.requestedTopic(&req.Topics[i]))
	}
	return resp, nil
}

// metadataOf builds a response without topics.
func (f *Front) metadataOf(img *image.Image, listener string) *kmsg.MetadataResponse {
	resp := kmsg.NewPtrMetadataResponse()
	cluster := img.ClusterID()
	resp.ClusterID = &cluster
	resp.ControllerID = -1
	for _, n := range listedBrokers(img, listener, false) {
		address, _ := n.Listener(listener)
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{
			NodeID: int32(n.ID), Host: address.Host, Port: int32(address.Port), Rack: orNull(n.Rack),
		})
		resp.ControllerID = f.chooseController(resp.ControllerID, n.ID)
	}
	return resp
}

// listedBrokers returns the nodes that clients of a listener are told about. Fenced nodes are left out, unless all are
// fenced, as while a whole cluster stops: clients then keep the addresses at which it will return.
func listedBrokers(img *image.Image, listener string, includeFenced bool) []*image.Node {
	var all, unfenced []*image.Node
	for n := range img.Nodes() {
		if _, ok := n.Listener(listener); !ok {
			continue
		}
		all = append(all, n)
		if !n.Fenced {
			unfenced = append(unfenced, n)
		}
	}
	if includeFenced || len(unfenced) == 0 {
		return all
	}
	return unfenced
}

// toolClientID starts the client ids of duolog's command line and HTTP API. They take the controller to be the node
// that they are connected to, for example to describe and alter its settings.
const toolClientID = "duolog"

// identifySelf makes this node the controller of a response, even if it is fenced.
func (f *Front) identifySelf(resp *kmsg.MetadataResponse, img *image.Image, listener string) {
	self, registered := img.Node(f.svc.ID())
	if !registered {
		return
	}
	address, ok := self.Listener(listener)
	if !ok {
		return
	}
	id := int32(self.ID)
	resp.ControllerID = id
	if !slices.ContainsFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id }) {
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{
			NodeID: id, Host: address.Host, Port: int32(address.Port), Rack: orNull(self.Rack),
		})
	}
}

// chooseController returns the better of two nodes for admin requests; chosen is -1 if there is only the candidate.
// This node is the best, unless it is unfit: admin requests wait for its disks.
func (f *Front) chooseController(chosen int32, candidate image.NodeID) int32 {
	self := f.svc.ID()
	if chosen < 0 || candidate == self && !f.node.Unfit() || chosen == int32(self) && f.node.Unfit() {
		return int32(candidate)
	}
	return chosen
}

// createMissing auto-creates the missing topics that a request names, if both broker and request allow it, and returns
// the image for the response. A failure shows up in the response as an unknown topic.
func (f *Front) createMissing(ctx context.Context, req *kmsg.MetadataRequest) *image.Image {
	if slices.ContainsFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool {
		return t.Topic != nil && *t.Topic == offsetsTopic
	}) {
		f.ensureOffsetsTopic(ctx)
	}
	img := f.svc.Image()
	if f.options().NoAutoCreate || req.Version >= 4 && !req.AllowAutoTopicCreation {
		return img
	}
	missing := topics.Creatable(img, func(yield func(string) bool) {
		for i := range req.Topics {
			if name := req.Topics[i].Topic; name != nil && !yield(*name) {
				return
			}
		}
	})
	if len(missing) == 0 {
		return img
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().RequestTimeout)
	defer cancel()
	rejected, err := topics.AutoCreateAll(ctx, f.svc, missing, f.options().Partitions)
	if err != nil && codeOf(err) != throttlingQuotaExceeded {
		f.log.Warn("topic auto-creation failed", "topics", len(missing), "err", err)
	}
	for _, err := range rejected {
		f.log.Warn("topic auto-creation rejected", "err", err)
	}
	return f.svc.Image()
}

// kafkaTopics yields the topics that have a Kafka name, with that name.
func kafkaTopics(img *image.Image) iter.Seq2[string, *image.Topic] {
	return func(yield func(string, *image.Topic) bool) {
		for topic := range img.Topics() {
			if name, ok := topic.KafkaName(); ok && !yield(name, topic) {
				return
			}
		}
	}
}

// defaults returns this node's defaults for new topics.
func (f *Front) defaults() controller.Defaults {
	return controller.Defaults{Queues: f.options().Partitions}
}

// Authorized topic and cluster operations when authorization is disabled, as bit fields indexed by
// org.apache.kafka.common.acl.AclOperation.
const (
	topicOperations   = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<11
	clusterOperations = 1<<5 | 1<<7 | 1<<8 | 1<<9 | 1<<10 | 1<<11 | 1<<12
)

// metadataBuilder builds the topic entries of one response.
type metadataBuilder struct {
	front      *Front
	img        *image.Image
	listener   string
	version    int16
	operations bool
}

// requestedTopic builds the entry for one topic that is requested by name or by id.
func (b *metadataBuilder) requestedTopic(requested *kmsg.MetadataRequestTopic) kmsg.MetadataResponseTopic {
	var topic *image.Topic
	var err error
	switch byID := requested.TopicID != (image.UUID{}); {
	case byID && (b.version < 12 || requested.Topic != nil), !byID && requested.Topic == nil:
		err = faultf(invalidRequest, "specify a topic by name or, since version 12, by id")
	case byID:
		topic, err = topicWithID(b.img, requested.TopicID)
	default:
		topic, err = b.front.topicToDescribe(nil, b.img, *requested.Topic)
	}
	if err == nil {
		if name, ok := topic.KafkaName(); ok {
			return b.topic(topic, name)
		}
		err = faultf(unknownTopicID, "topic %q has no valid Kafka name", topic.Name)
	}
	out := kmsg.NewMetadataResponseTopic()
	out.ErrorCode = codeOf(err)
	out.Topic = requested.Topic
	out.TopicID = requested.TopicID
	if out.Topic == nil && b.version < 12 {
		out.Topic = new(string) // not nullable before version 12
	}
	return out
}

func (b *metadataBuilder) topic(t *image.Topic, name string) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	out.Topic = &name
	out.TopicID = t.ID
	out.IsInternal = t.Internal
	if b.operations {
		out.AuthorizedOperations = topicOperations
	}
	out.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Queues))
	for i := range t.Queues {
		b.partition(&out.Partitions[i], t, int32(i))
	}
	return out
}

// partition fills in one partition entry.
func (b *metadataBuilder) partition(out *kmsg.MetadataResponseTopicPartition, t *image.Topic, number int32) {
	out.Default()
	out.Partition = number
	out.Leader = -1
	out.ErrorCode = leaderNotAvailable
	p, ok := route.PartitionOf(b.img, t, number)
	if !ok {
		return
	}
	shard := p.Shard
	out.LeaderEpoch = p.Epoch()
	for _, r := range shard.Replicas {
		out.Replicas = append(out.Replicas, int32(r.Node))
		if n, ok := b.img.Node(r.Node); !ok || n.Fenced {
			out.OfflineReplicas = append(out.OfflineReplicas, int32(r.Node))
		}
	}
	out.ISR = convertIDs[int32](b.img.InSync(shard))
	if leader, ok := b.img.Node(shard.Leader); !ok || leader.Fenced {
		return
	}
	if _, ok := endpoint(b.img, shard.Leader, b.listener); !ok {
		if b.version >= 6 {
			out.ErrorCode = listenerNotFound
		}
		return
	}
	out.Leader, out.ErrorCode = int32(shard.Leader), none
}
