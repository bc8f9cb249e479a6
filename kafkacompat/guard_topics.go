package kafkacompat

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/service/route"
)

func guardProduce(a *accessChecker, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.ProduceRequest)
	var next ruling
	if id := req.TransactionID; id != nil && !a.authorize(image.Write, image.TransactionalIDResource, *id) {
		next = ruling{response: rejection{code: transactionalIDAuthorizationFailed}.response(req)}
	} else {
		next = inTopics(image.Write)(a, r)
	}
	if req.Acks == 0 && (next.response != nil || next.amend != nil) {
		// with acks=0, a closed connection is the only way to report the error
		return ruling{closeErr: faultf(topicAuthorizationFailed, "produce with acks=0: %s", notAllowed)}
	}
	return next
}

// authorizeRead checks that a fetch may read a topic. err is the topic lookup error, which only authorized clients
// receive.
func (x *fetch) authorizeRead(img *image.Image, topic *image.Topic, p *fetchPartition, err error) error {
	a := x.access
	if a == nil {
		return err
	}
	name := route.Resource{Name: p.name, Topic: topic}.Canonical()
	if name == "" { // unknown topic id
		return err
	}
	a.img = img
	if a.authorizeSilently(image.Read, image.TopicResource, name) {
		return err
	}
	if p.reported != topicAuthorizationFailed {
		// logs the denial, once each time the client requests the partition
		a.authorize(image.Read, image.TopicResource, name)
	}
	return faultf(topicAuthorizationFailed, "topic %.100q: %s", name, notAllowed)
}

func guardMetadata(a *accessChecker, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.MetadataRequest)
	whole := req.Topics == nil || req.Version == 0 && len(req.Topics) == 0
	cluster := int32(0)
	if req.IncludeClusterAuthorizedOperations {
		cluster = a.clusterOperations()
	}
	hidden := a.removeDenied(req, "Topics", onTopic(image.DescribeOp))
	uncreated := a.removeDenied(req, "Topics", a.canAutoCreate(req))
	return amending(func(resp *kmsg.MetadataResponse) {
		if !whole && len(req.Topics) == 0 { // in version 0, an empty list means all topics
			resp.Topics = []kmsg.MetadataResponseTopic{}
		}
		if whole {
			resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool {
				return !a.authorizeSilently(image.DescribeOp, image.TopicResource, a.topic(deref(t.Topic)))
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
		rejection{code: topicAuthorizationFailed}.add(resp, "Topics", hidden)
		rejection{code: topicAuthorizationFailed}.add(resp, "Topics", uncreated)
	})
}

// canAutoCreate returns a check that the client may create the topics that a request would auto-create.
func (a *accessChecker) canAutoCreate(req *kmsg.MetadataRequest) entryCheck {
	creating := !a.front.options().NoAutoCreate && (req.Version < 4 || req.AllowAutoTopicCreation)
	return func(a *accessChecker, e reflect.Value) bool {
		name := e.Interface().(kmsg.MetadataRequestTopic).Topic
		if !creating || name == nil {
			return true
		}
		if route.ResolveKafka(a.img, *name).Topic != nil ||
			controller.CheckTopicName(*name, image.ByKafka, false) != nil {
			return true
		}
		return a.authorizeClusterSilently(image.Create) || a.authorize(image.Create, image.TopicResource, *name)
	}
}

func guardCreateTopics(a *accessChecker, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.CreateTopicsRequest)
	allowed := func(a *accessChecker, e reflect.Value) bool {
		return a.authorize(image.Create, image.TopicResource, e.FieldByName("Topic").String()) && a.authorizeConfigs(e)
	}
	if a.authorizeClusterSilently(image.Create) {
		allowed = (*accessChecker).authorizeConfigs
	}
	denied := a.removeDenied(req, "Topics", allowed)
	return amending(func(resp *kmsg.CreateTopicsResponse) {
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.ErrorCode == none &&
				!a.authorizeSilently(image.DescribeConfigs, image.TopicResource, t.Topic) {
				t.ConfigErrorCode = topicAuthorizationFailed
				t.Configs = nil
				t.NumPartitions = -1
				t.ReplicationFactor = -1
			}
		}
		for i := range denied.Len() {
			resp.Topics = append(resp.Topics, notCreated(denied.Index(i).FieldByName("Topic").String(),
				faultf(topicAuthorizationFailed, "%s", notAllowed)))
		}
	})
}

// guardDeleteTopics reveals the name of a topic requested by id only to clients that may describe it.
func guardDeleteTopics(a *accessChecker, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.DeleteTopicsRequest)
	if a.authorizeClusterSilently(image.Delete) {
		return ruling{}
	}
	var denied []kmsg.DeleteTopicsResponseTopic
	deny := func(name *string, id image.UUID) {
		out := kmsg.NewDeleteTopicsResponseTopic()
		out.Topic = name
		out.TopicID = id
		out.ErrorCode = topicAuthorizationFailed
		out.ErrorMessage = new(notAllowed)
		denied = append(denied, out)
	}
	req.TopicNames = slices.DeleteFunc(req.TopicNames, func(name string) bool {
		allowed := a.authorize(image.Delete, image.TopicResource, a.topic(name))
		if !allowed {
			deny(&name, image.UUID{})
		}
		return !allowed
	})
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DeleteTopicsRequestTopic) bool {
		if onTopic(image.Delete)(a, reflect.ValueOf(t)) {
			return false
		}
		if name, known := a.topicByID(reflect.ValueOf(t)); known && t.Topic == nil &&
			a.authorizeSilently(image.DescribeOp, image.TopicResource, name) {
			t.Topic = &name
		}
		deny(t.Topic, t.TopicID)
		return true
	})
	if denied == nil {
		return ruling{}
	}
	return amending(func(resp *kmsg.DeleteTopicsResponse) {
		resp.Topics = append(resp.Topics, denied...)
	})
}

func guardLeaderEpochs(a *accessChecker, r *kafka.Request) ruling {
	if a.authorizeClusterSilently(image.ClusterAction) {
		return ruling{}
	}
	return inTopics(image.DescribeOp)(a, r)
}

// guardTopicPartitions replaces a request for all topics by the topics that the client may describe, so that a cursor
// never reveals another topic's name.
func guardTopicPartitions(a *accessChecker, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.DescribeTopicPartitionsRequest)
	whole := len(req.Topics) == 0
	if whole {
		for name := range kafkaTopics(a.img) {
			if a.canDescribeTopic(name) {
				req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
			}
		}
	}
	if c := req.Cursor; c != nil { // earlier pages covered the topics before the cursor
		req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) bool {
			return t.Topic < c.Topic
		})
		if whole && !namesCursor(req) {
			req.Cursor = nil
		}
	}
	if whole {
		return describeTheRest(a, r)
	}
	return all("", inTopics(image.DescribeOp), describeTheRest).check(a, r)
}

func namesCursor(req *kmsg.DescribeTopicPartitionsRequest) bool {
	return slices.ContainsFunc(req.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) bool {
		return t.Topic == req.Cursor.Topic
	})
}

// describeTheRest responds directly if no topic is left, because the handler would treat an empty list as all topics.
func describeTheRest(a *accessChecker, r *kafka.Request) ruling {
	if len(r.Body.(*kmsg.DescribeTopicPartitionsRequest).Topics) == 0 {
		return ruling{response: kmsg.NewPtrDescribeTopicPartitionsResponse()}
	}
	return amending(func(resp *kmsg.DescribeTopicPartitionsResponse) {
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.ErrorCode == none {
				t.AuthorizedOperations = a.operations(image.TopicResource, a.topic(deref(t.Topic)))
			}
		}
	})
}
