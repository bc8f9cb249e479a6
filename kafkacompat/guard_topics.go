package kafkacompat

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

func guardProduce(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.ProduceRequest)
	var next ruling
	if id := req.TransactionID; id != nil && !a.may(image.Write, image.TransactionalIDResource, *id) {
		next = ruling{answer: refusal{code: transactionalIDRefused}.answer(req)}
	} else {
		next = inTopics(image.Write)(a, r)
	}
	if req.Acks == 0 && (next.answer != nil || next.amends != nil) { // with acks=0, a closed connection is the only way to report the error
		return ruling{closes: faultf(topicRefused, "produce with acks=0: %s", notAllowed)}
	}
	return next
}

// authorizeRead checks that a fetch may read a topic. err is the topic lookup error, which only authorized clients
// receive.
func (x *fetch) mayRead(img *image.Image, topic *image.Topic, p *fetching, err error) error {
	a := x.rights
	if a == nil {
		return err
	}
	name := p.name
	if topic != nil {
		name = topic.Name
	}
	if name == "" { // unknown topic id
		return err
	}
	a.img = img
	if a.sees(image.Read, image.TopicResource, name) {
		return err
	}
	if p.told != topicRefused {
		a.may(image.Read, image.TopicResource, name) // logs the denial, once each time the client requests the partition
	}
	return faultf(topicRefused, "topic %.100q: %s", name, notAllowed)
}

func guardMetadata(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.MetadataRequest)
	whole := req.Topics == nil || req.Version == 0 && len(req.Topics) == 0
	cluster := int32(0)
	if req.IncludeClusterAuthorizedOperations {
		cluster = a.clusterOperations()
	}
	unseen := a.take(req, "Topics", onTopic(image.DescribeOp))
	uncreated := a.take(req, "Topics", a.creates(req))
	return ruling{amends: func(answer kafka.Response) {
		resp := answer.(*kmsg.MetadataResponse)
		if !whole && len(req.Topics) == 0 { // in version 0, an empty list means all topics
			resp.Topics = []kmsg.MetadataResponseTopic{}
		}
		if whole {
			resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool {
				return !a.sees(image.DescribeOp, image.TopicResource, a.topic(deref(t.Topic)))
			})
		}
		for i := range resp.Topics {
			if t := &resp.Topics[i]; req.IncludeTopicAuthorizedOperations && t.ErrorCode == none {
				t.AuthorizedOperations = a.operations(image.TopicResource, a.topic(deref(t.Topic)))
			}
		}
		if req.IncludeClusterAuthorizedOperations {
			resp.AuthorizedOperations = cluster
		}
		refusal{code: topicRefused}.add(resp, "Topics", unseen)
		refusal{code: topicRefused}.add(resp, "Topics", uncreated)
	}}
}

// canAutoCreate returns a check that the client may create the topics that a request would auto-create.
func (a *rights) creates(req *kmsg.MetadataRequest) entry {
	creating := !a.front.options().NoAutoCreate && (req.Version < 4 || req.AllowAutoTopicCreation)
	return func(a *rights, e reflect.Value) bool {
		name := e.Interface().(kmsg.MetadataRequestTopic).Topic
		if !creating || name == nil {
			return true
		}
		if _, exists := a.img.Topic(a.topic(*name)); exists || controller.CheckTopicName(*name, image.ByKafka, false) != nil {
			return true
		}
		return a.seesCluster(image.Create) || a.may(image.Create, image.TopicResource, *name)
	}
}

func guardCreateTopics(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.CreateTopicsRequest)
	may := func(a *rights, e reflect.Value) bool {
		return a.may(image.Create, image.TopicResource, e.FieldByName("Topic").String())
	}
	if a.seesCluster(image.Create) {
		may = func(*rights, reflect.Value) bool { return true }
	}
	refused := a.take(req, "Topics", may)
	return ruling{amends: func(answer kafka.Response) {
		resp := answer.(*kmsg.CreateTopicsResponse)
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.ErrorCode == none && !a.sees(image.DescribeConfigs, image.TopicResource, t.Topic) {
				t.ConfigErrorCode, t.Configs, t.NumPartitions, t.ReplicationFactor = topicRefused, nil, -1, -1
			}
		}
		for i := range refused.Len() {
			resp.Topics = append(resp.Topics, notCreated(refused.Index(i).FieldByName("Topic").String(), faultf(topicRefused, "%s", notAllowed)))
		}
	}}
}

// guardDeleteTopics reveals the name of a topic requested by id only to clients that may describe it.
func guardDeleteTopics(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.DeleteTopicsRequest)
	if a.seesCluster(image.Delete) {
		return ruling{}
	}
	var refused []kmsg.DeleteTopicsResponseTopic
	refuse := func(name *string, id image.UUID) {
		out := kmsg.NewDeleteTopicsResponseTopic()
		out.Topic, out.TopicID, out.ErrorCode, out.ErrorMessage = name, id, topicRefused, new(notAllowed)
		refused = append(refused, out)
	}
	req.TopicNames = slices.DeleteFunc(req.TopicNames, func(name string) bool {
		may := a.may(image.Delete, image.TopicResource, a.topic(name))
		if !may {
			refuse(&name, image.UUID{})
		}
		return !may
	})
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DeleteTopicsRequestTopic) bool {
		if onTopic(image.Delete)(a, reflect.ValueOf(t)) {
			return false
		}
		if name, known := a.topicByID(reflect.ValueOf(t)); known && t.Topic == nil && a.sees(image.DescribeOp, image.TopicResource, name) {
			t.Topic = &name
		}
		refuse(t.Topic, t.TopicID)
		return true
	})
	if refused == nil {
		return ruling{}
	}
	return ruling{amends: func(answer kafka.Response) {
		resp := answer.(*kmsg.DeleteTopicsResponse)
		resp.Topics = append(resp.Topics, refused...)
	}}
}

func guardLeaderEpochs(a *rights, r *kafka.Request) ruling {
	if a.seesCluster(image.ClusterAction) {
		return ruling{}
	}
	return inTopics(image.DescribeOp)(a, r)
}

// guardTopicPartitions replaces a request for all topics by the topics that the client may describe, so that a cursor
// never reveals another topic's name.
func guardTopicPartitions(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.DescribeTopicPartitionsRequest)
	if len(req.Topics) > 0 {
		if c := req.Cursor; c != nil { // earlier pages covered the topics before the cursor
			req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) bool { return t.Topic < c.Topic })
		}
		return all("", inTopics(image.DescribeOp), describeTheRest).ask(a, r)
	}
	for topic := range a.img.Topics() {
		if name, ok := topic.KafkaName(); ok && a.sees(image.DescribeOp, image.TopicResource, topic.Name) {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
		}
	}
	if c := req.Cursor; c != nil {
		req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) bool { return t.Topic < c.Topic })
		if !namesCursor(req) {
			req.Cursor = nil
		}
	}
	return describeTheRest(a, r)
}

func namesCursor(req *kmsg.DescribeTopicPartitionsRequest) bool {
	return slices.ContainsFunc(req.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) bool { return t.Topic == req.Cursor.Topic })
}

// describeTheRest responds directly if no topic is left, because the handler would treat an empty list as all topics.
func describeTheRest(a *rights, r *kafka.Request) ruling {
	if len(r.Body.(*kmsg.DescribeTopicPartitionsRequest).Topics) == 0 {
		return ruling{answer: kmsg.NewPtrDescribeTopicPartitionsResponse()}
	}
	return ruling{amends: func(answer kafka.Response) {
		resp := answer.(*kmsg.DescribeTopicPartitionsResponse)
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.ErrorCode == none {
				t.AuthorizedOperations = a.operations(image.TopicResource, a.topic(deref(t.Topic)))
			}
		}
	}}
}
