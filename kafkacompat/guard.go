package kafkacompat

import (
	"fmt"
	"reflect"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// Every API has a guard (guards.go); New fails if one is missing. The guard consults the authorizer before the handler
// runs. It removes unauthorized entries from the request and adds their errors to the response, as Apache Kafka does
// (KafkaApis, ControllerApis). Handlers therefore contain no authorization logic, except for fetches, whose sessions
// hold partitions that the request does not name.

// guard defines the authorization that an API requires.
type guard struct {
	needs string // description for the documentation
	ask   func(a *rights, r *kafka.Request) ruling
}

// ruling is a guard's decision on a request. The zero value passes the request through.
type ruling struct {
	answer kafka.Response // if set, it is sent and the handler does not run
	closes error          // if set, closes the connection; for requests that have no response
	amends func(kafka.Response)
}

// unguarded returns the guard of an API that needs no authorization, or whose handler authorizes by itself.
func nobody(why string) guard { return guard{needs: why} }

// accessChecker authorizes the client of one request.
type rights struct {
	front *Front
	to    *authorizer.Authorizer
	img   *image.Image
	who   authorizer.Client

	granted authorizer.Decision // the last decision that allowed an operation
}

// accessCheckerFor returns nil if authorization is disabled. Call it only on the goroutine that reads requests, because
// a client may reauthenticate.
func (f *Front) rightsOf(c *kafka.Conn) *rights {
	to := f.authorizer
	if to == nil || !to.Settings().On {
		return nil
	}
	return &rights{front: f, to: to, img: f.node.Image(), who: authorizer.Client{Principal: c.Principal(), Address: c.RemoteAddr().Addr(), Listener: c.Listener()}}
}

// guarded wraps each handler of an API table with its guard.
func (f *Front) guarded(apis []kafka.API) ([]kafka.API, error) {
	for i := range apis {
		g, known := guards[apis[i].Key]
		if !known {
			return nil, fmt.Errorf("API %s has no authorization guard", apis[i].Key.Name())
		}
		if g.ask != nil {
			apis[i].Handle = f.guard(g, apis[i].Handle)
		}
	}
	return apis, nil
}

func (f *Front) guard(g guard, handle kafka.Handler) kafka.Handler {
	return func(r *kafka.Request) kafka.Reply {
		a := f.rightsOf(r.Conn)
		if a == nil {
			return handle(r)
		}
		ruling := g.ask(a, r)
		switch {
		case ruling.closes != nil:
			return kafka.Close(ruling.closes)
		case ruling.answer != nil:
			return kafka.Now(ruling.answer)
		}
		a.note(r.Body)
		if ruling.amends == nil {
			return handle(r)
		}
		return handle(r).Then(func(answer kafka.Response) (kafka.Response, error) {
			if answer != nil {
				ruling.amends(answer)
			}
			return answer, nil
		})
	}
}

func (a *rights) may(o image.Operation, t image.ResourceType, name string) bool {
	return a.allows(a.to.Ask(a.img, a.who, o, t, name))
}

// allows returns the outcome of a decision and keeps an allowing one for the audit log.
func (a *rights) allows(d authorizer.Decision) bool {
	if d.Allowed {
		a.granted = d
	}
	return d.Allowed
}

// authorizeSilently is like authorize, but does not log denials. It is used to filter responses.
func (a *rights) sees(o image.Operation, t image.ResourceType, name string) bool {
	return a.to.Sees(a.img, a.who, o, t, name)
}

func (a *rights) cluster(o image.Operation) bool {
	return a.may(o, image.ClusterResource, image.ClusterName)
}

func (a *rights) seesCluster(o image.Operation) bool {
	return a.allows(a.to.Settings().Decide(a.img, a.who, o, image.ClusterResource, image.ClusterName))
}

// topic maps a Kafka topic name to the topic's canonical name, which ACLs use.
func (a *rights) topic(name string) string {
	if t, ok := a.img.Resolve(name); ok {
		if known, ok := t.KafkaName(); ok && known == name {
			return t.Name
		}
	}
	return name
}

// operations returns the client's authorized operations on a resource, as a bit field for responses.
func (a *rights) operations(t image.ResourceType, name string) int32 {
	return a.to.Settings().Operations(a.img, a.who, t, name)
}

// clusterOperations returns the client's authorized cluster operations, or none if it may not describe the cluster.
func (a *rights) clusterOperations() int32 {
	if !a.cluster(image.DescribeOp) {
		return 0
	}
	return a.operations(image.ClusterResource, image.ClusterName)
}

// entryCheck reports whether the client is authorized for one entry of a request.
type entry func(a *rights, e reflect.Value) bool

// onTopic checks entries with a topic name, a topic id, or both, which may refer to different topics. The handler
// rejects entries that identify no topic.
func onTopic(o image.Operation) entry {
	return func(a *rights, e reflect.Value) bool {
		if name, known := a.topicByID(e); known && !a.may(o, image.TopicResource, name) {
			return false
		}
		name, known := a.topicByName(e)
		return !known || a.may(o, image.TopicResource, name)
	}
}

func (a *rights) topicByID(e reflect.Value) (name string, known bool) {
	if id := e.FieldByName("TopicID"); id.IsValid() && !id.IsZero() {
		if t, known := a.img.TopicByID(image.UUID(id.Interface().([16]byte))); known {
			return t.Name, true
		}
	}
	return "", false
}

func (a *rights) topicByName(e reflect.Value) (name string, known bool) {
	field := reflect.Indirect(e.FieldByName("Topic"))
	if !field.IsValid() || field.String() == "" {
		return "", false
	}
	return a.topic(field.String()), true
}

// named checks entries that are plain resource names.
func named(o image.Operation, t image.ResourceType) entry {
	return func(a *rights, e reflect.Value) bool { return a.may(o, t, e.String()) }
}

// onEach removes unauthorized entries from a list field of the request, and adds their errors to the response field of
// the same name.
func onEach(needs, list string, code Code, may entry) guard {
	return guard{needs, func(a *rights, r *kafka.Request) ruling {
		return refusal{code: code}.entries(r.Body, list, a.take(r.Body, list, may))
	}}
}

// removeDenied removes the unauthorized entries from a list field of a request, or of a part of one, and returns them.
// An emptied list stays non-nil, because null may mean all resources.
func (a *rights) take(request any, list string, may entry) (refused reflect.Value) {
	asked := reflect.ValueOf(request).Elem().FieldByName(list)
	refused, left := reflect.Zero(asked.Type()), asked
	for i := range asked.Len() {
		switch e := asked.Index(i); {
		case !may(a, e):
			if refused.Len() == 0 {
				left = reflect.AppendSlice(reflect.MakeSlice(asked.Type(), 0, asked.Len()), asked.Slice(0, i))
			}
			refused = reflect.Append(refused, e)
		case refused.Len() > 0:
			left = reflect.Append(left, e)
		}
	}
	if refused.Len() > 0 {
		asked.Set(left)
	}
	return refused
}
