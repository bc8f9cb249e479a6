package rocketcompat

import (
	"context"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// route serves GET_ROUTEINFO_BY_TOPIC (class ClientRequestProcessor of the name server). A system topic is created when the first client asks for
// its route.
func route(r *request) remoting.Answer {
	fields := r.Reader()
	topic, numbered := fields.String("topic"), fields.OptionalBool(remoting.PartitionsField, false)
	if err := fields.Err(); err != nil {
		return remoting.Reply(r.failure(err))
	}
	asTutorial := r.routedAsTutorial()
	show := func() *remoting.Command {
		before := r.front.cluster.Image()
		found, err := r.front.Route(r.via(), topic)
		// duolog's own tools, which ask for partition numbers, keep no routes; gRPC clients know this node alone.
		if !numbered && r.front.cameBy(before, r.via()) == protocolRemoting {
			r.front.noteRoute(before, &found)
		}
		if asTutorial {
			for i := range found.Brokers {
				found.Brokers[i].Cluster = tutorialCluster
			}
		}
		answer := r.body(found.Encode(), err)
		if err == nil && numbered {
			answer.Field(remoting.PartitionsField, string(remoting.EncodeBody(r.front.partitions(topic))))
		}
		return answer
	}
	missing, ensure := r.front.ensureSystemTopic(topic)
	if !missing {
		return remoting.Reply(show())
	}
	return remoting.Deferred(func(ctx context.Context) *remoting.Command {
		if err := ensure(ctx); err != nil {
			return r.failure(err)
		}
		return show()
	})
}

// Route returns the brokers and queues of a topic, with the addresses of the listener by which the client came in. A broker whose leader has no
// address there is left out.
func (f *Front) Route(via Endpoint, name string) (remoting.TopicRoute, error) {
	img := f.cluster.Image()
	if name == templateTopic {
		return f.templateRoute(img, via)
	}
	if n, ok := f.namesake(img, name); ok {
		return f.namesakeRoute(img, via, n)
	}
	t, err := f.topic(img, name)
	if group, ok := retryGroup(name); ok && err != nil && f.knownGroup(img, group) {
		return f.brokersRoute(img, via, "", 0, remoting.PermRead|remoting.PermWrite)
	}
	if err != nil {
		return remoting.TopicRoute{}, err
	}
	route := remoting.TopicRoute{OrderConf: f.orderConf(name)}
	for s := range img.Shards() {
		if !controller.ServedOn(t, s) {
			continue
		}
		shape := shapeOf(t, s)
		if !f.takesMessages(s.Name) {
			shape.perm &^= remoting.PermWrite
		}
		if broker, ok := f.brokerData(img, via, s); ok {
			route.Brokers = append(route.Brokers, broker)
			route.Queues = append(route.Queues, remoting.QueueData{
				Broker: s.Name, ReadQueues: shape.read, WriteQueues: shape.write, Perm: shape.perm,
			})
		}
	}
	if len(route.Brokers) == 0 {
		return route, refuse(remoting.TopicNotExist, "topic %q: none of its brokers is reachable at the moment", name)
	}
	return route, nil
}

// WriteQueues lists the brokers that take a topic's messages, also those that have no leader at the moment; nil if there is no such topic.
func (f *Front) WriteQueues(name string) (queues []remoting.QueueData) {
	img := f.cluster.Image()
	t, ok := img.Resolve(name)
	for s := range img.Shards() {
		if ok && controller.ServedOn(t, s) && f.takesMessages(s.Name) {
			shape := shapeOf(t, s)
			queues = append(queues, remoting.QueueData{Broker: s.Name, WriteQueues: shape.write, Perm: shape.perm})
		}
	}
	return queues
}

// templateRoute shows every broker as a place for new topics. Without automatic creation there is no such route, and the
// sentence says which switch that is.
func (f *Front) templateRoute(img *image.Image, via Endpoint) (remoting.TopicRoute, error) {
	if !f.options().AutoCreate {
		return remoting.TopicRoute{}, refuse(remoting.TopicNotExist,
			"topic %q has no route: topics are not created automatically (auto.create.topics.enable)", templateTopic)
	}
	return f.brokersRoute(img, via, "", int(f.options().DefaultQueues), remoting.PermRead|remoting.PermWrite|remoting.PermInherit)
}

// knownGroup says that a group has progress or settings here. Tools ask for the route of its retry topic to learn which brokers to
// ask about it, also when nobody of RocketMQ's clients ever was a member.
func (f *Front) knownGroup(img *image.Image, group string) bool {
	if _, set := img.Group(group); set {
		return true
	}
	store, err := f.coordinator(group)
	return err == nil && len(store.GroupOffsets(group)) > 0
}

// brokersRoute shows every broker, or only the one that is named, with so many queues of a topic that does not exist.
func (f *Front) brokersRoute(img *image.Image, via Endpoint, only string, queues, perm int) (remoting.TopicRoute, error) {
	var route remoting.TopicRoute
	for s := range img.Shards() {
		if only != "" && s.Name != only {
			continue
		}
		if broker, ok := f.brokerData(img, via, s); ok {
			route.Brokers = append(route.Brokers, broker)
			route.Queues = append(route.Queues, remoting.QueueData{Broker: s.Name, ReadQueues: queues, WriteQueues: queues, Perm: perm})
		}
	}
	if len(route.Brokers) == 0 {
		return route, refuse(remoting.TopicNotExist, "no broker is reachable at the moment")
	}
	return route, nil
}

// partitions returns the partitions that are a topic's queues, by broker and in the order of the queues; none if the topic does not exist.
func (f *Front) partitions(name string) map[string][]int32 {
	img, all := f.cluster.Image(), map[string][]int32{}
	if t, err := f.topic(img, name); err == nil {
		for s := range img.Shards() {
			if on := t.OnShard(s.ID); len(on) > 0 {
				all[s.Name] = on
			}
		}
	}
	return all
}
