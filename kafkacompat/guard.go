package kafkacompat

import (
	"fmt"
	"reflect"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// Every API has a guard, without which no front is made (guards.go). It asks the authorizer what the client may do, before the request's handler
// runs. What the client may not do it takes out of the request, and adds to the answer as Apache Kafka's broker would (KafkaApis, ControllerApis).
// So handlers know nothing of permissions, but for Fetch, whose sessions hold more than the request names.

// guard says what a client needs for an API.
type guard struct {
	needs string // in words
	ask   func(a *rights, r *kafka.Request) ruling
}

// ruling is what becomes of a request. The zero ruling lets it pass.
type ruling struct {
	answer kafka.Response // the handler does not run
	closes error          // the connection, for requests that have no answer
	amends func(kafka.Response)
}

// nobody is asked about an API.
func nobody(why string) guard { return guard{needs: why} }

// rights asks for the client of one request.
type rights struct {
	front *Front
	to    *authorizer.Authorizer
	img   *image.Image
	who   authorizer.Client

	granted authorizer.Decision // the last one that allowed something
}

// rightsOf is nil where nobody is asked, because permissions are off. It is for the goroutine that reads requests: a client may log in anew.
func (f *Front) rightsOf(c *kafka.Conn) *rights {
	to := f.authorizer
	if to == nil || !to.Settings().On {
		return nil
	}
	return &rights{front: f, to: to, img: f.node.Image(), who: authorizer.Client{Principal: c.Principal(), Address: c.RemoteAddr().Addr(), Listener: c.Listener()}}
}

// guarded puts guards before the handlers of a table.
func (f *Front) guarded(apis []kafka.API) ([]kafka.API, error) {
	for i := range apis {
		g, known := guards[apis[i].Key]
		if !known {
			return nil, fmt.Errorf("%s has no guard: who may use it?", apis[i].Key.Name())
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

// allows keeps a decision for the audit log.
func (a *rights) allows(d authorizer.Decision) bool {
	if d.Allowed {
		a.granted = d
	}
	return d.Allowed
}

// sees is may for what is only left out of an answer.
func (a *rights) sees(o image.Operation, t image.ResourceType, name string) bool {
	return a.to.Sees(a.img, a.who, o, t, name)
}

func (a *rights) cluster(o image.Operation) bool {
	return a.may(o, image.ClusterResource, image.ClusterName)
}

func (a *rights) seesCluster(o image.Operation) bool {
	return a.allows(a.to.Settings().Decide(a.img, a.who, o, image.ClusterResource, image.ClusterName))
}

// topic is what rules call a topic that Kafka's clients name so: its own name.
func (a *rights) topic(name string) string {
	if t, ok := a.img.Resolve(name); ok {
		if known, ok := t.KafkaName(); ok && known == name {
			return t.Name
		}
	}
	return name
}

// operations are what the client may do with a resource, as answers tell it.
func (a *rights) operations(t image.ResourceType, name string) int32 {
	return a.to.Settings().Operations(a.img, a.who, t, name)
}

// clusterOperations are none for a client that may not describe the cluster.
func (a *rights) clusterOperations() int32 {
	if !a.cluster(image.DescribeOp) {
		return 0
	}
	return a.operations(image.ClusterResource, image.ClusterName)
}

// entry says whether the client may do something with what one entry of a request is about.
type entry func(a *rights, e reflect.Value) bool

// onTopic is for entries with a topic's name or id, or both, which need not agree. What names no topic the handler refuses.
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

// named is for entries that are names.
func named(o image.Operation, t image.ResourceType) entry {
	return func(a *rights, e reflect.Value) bool { return a.may(o, t, e.String()) }
}

// onEach takes entries out of a list of the request, which the answer has by the same name.
func onEach(needs, list string, code Code, may entry) guard {
	return guard{needs, func(a *rights, r *kafka.Request) ruling {
		return refusal{code: code}.entries(r.Body, list, a.take(r.Body, list, may))
	}}
}

// take takes out of a list, of a request or of a part of one, what the client may not do, and returns it. An empty list stays, and not null, which may mean everything.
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
