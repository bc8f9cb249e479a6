package access_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/servicetest"
)

var alice = servicetest.Caller("alice")

// guarded returns a service on which alice may read the topic public and the group billing, is denied the topic secret,
// and has no rule for the topic other.
func guarded(t *testing.T) *servicetest.Fixture {
	s := servicetest.New(t, servicetest.Options{Authorize: true})
	for _, name := range []string{"public", "secret", "other"} {
		s.CreateTopic(name, 1)
	}
	s.Allow("alice", image.Read, image.TopicResource, "public")
	s.Allow("alice", image.Read, image.GroupResource, "billing")
	s.Deny("alice", image.DescribeOp, image.TopicResource, "secret")
	return s
}

func onTopic(o image.Operation, name string) access.Requirement {
	return access.Requirement{Operation: o, Resource: image.TopicResource, Name: name}
}

func TestRequirements(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := guarded(t)
		type needs = []access.Requirement
		g, admin := s.Guard, servicetest.Caller(servicetest.Admin)
		public, missing := s.Resolve("public"), s.Resolve("new")
		retry := s.Resolve(route.RetryTopic("billing"))
		readPublic, readGroup := onTopic(image.Read, "public"), access.OnGroup(image.Read, "billing")
		writeNew := onTopic(image.Write, "new")
		for _, c := range []struct {
			name      string
			got, want needs
		}{
			{"send", g.ToSend(alice, public), needs{onTopic(image.Write, "public")}},
			{"send that creates", g.ToSend(alice, missing), needs{writeNew, onTopic(image.Create, "new")}},
			{"send of a cluster admin", g.ToSend(admin, missing), needs{writeNew, access.OnCluster(image.Create)}},
			{"first retry", g.ToSend(alice, retry), needs{onTopic(image.Write, retry.Name), readGroup}},
			{"pull", access.ToPull("billing", public, false), needs{readGroup, readPublic}},
			{"tool's pull", access.ToPull(route.ToolsGroup, public, false), needs{readPublic}},
			{
				"tool's pull with a commit", access.ToPull(route.ToolsGroup, public, true),
				needs{access.OnGroup(image.Read, route.ToolsGroup), readPublic},
			},
			{
				"acknowledgement of a retry", g.ToAcknowledge("billing", s.Resolve("%RETRY%billing+public")),
				needs{readGroup, readPublic},
			},
			{"route", access.ToRoute(public), needs{onTopic(image.DescribeOp, "public")}},
			{"template's route", access.ToRoute(s.Resolve(route.TemplateTopic)), nil},
		} {
			if !slices.Equal(c.got, c.want) {
				t.Errorf("%s: got %v, want %v", c.name, c.got, c.want)
			}
		}
	})
}

func TestViews(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := guarded(t)
		own, cluster := s.Guard.View(alice), s.Guard.ClusterView(alice)
		for _, c := range []struct {
			topic                   string
			hidden, hiddenInCluster bool
		}{{"public", false, false}, {"other", true, false}, {"secret", true, true}} {
			if own.HidesTopic(c.topic) != c.hidden || cluster.HidesTopic(c.topic) != c.hiddenInCluster {
				t.Errorf("%s: hidden %v, %v", c.topic, own.HidesTopic(c.topic), cluster.HidesTopic(c.topic))
			}
			err := s.Guard.AuthorizeUnlessDenied(alice, onTopic(image.DescribeOp, c.topic))
			if (err != nil) != c.hiddenInCluster {
				t.Errorf("%s: AuthorizeUnlessDenied returned %v", c.topic, err)
			}
		}
		if own.HidesGroup("billing") || !own.HidesGroup("audit") {
			t.Error("the view of groups does not follow the ACLs")
		}
	})
}

func TestErrorsRevealOnlyDescribableTopics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := guarded(t)
		for topic, revealed := range map[string]bool{"public": true, "other": false, "secret": false} {
			err := s.Guard.AuthorizeFound(alice, image.Write, topic)
			if fault.KindOf(err) != fault.Unauthorized || strings.Contains(err.Error(), topic) != revealed {
				t.Errorf("%s: got %v", topic, err)
			}
			misspelled := topic[:len(topic)-1] + "x"
			err = s.Router.UnknownTopic(alice, s.Image(), misspelled)
			if strings.Contains(err.Error(), topic) != revealed {
				t.Errorf("%s: got %v", misspelled, err)
			}
		}
	})
}

func TestCopiesNeedReadOnSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := guarded(t)
		dead := s.CreateTopic("dead", 1, controller.TakesDeadLetters, "true")
		if s.Guard.Copies(alice, s.Resolve("public").Topic) != nil {
			t.Error("the records of an ordinary topic are authorized individually")
		}
		copies := s.Guard.Copies(alice, dead)
		from := func(header, source string) message.Header { return message.Header{Key: header, Value: []byte(source)} }
		for _, c := range []struct {
			name               string
			headers            []message.Header
			readable, writable bool
		}{
			{"no source", nil, true, true},
			{"readable source", []message.Header{from(delivery.ErrorsTopic, "public")}, true, true},
			{"other source", []message.Header{from(delivery.RetryTopic, "other")}, false, false},
			{
				"a writer needs every source",
				[]message.Header{from(delivery.SourceTopic, "public"), from(delivery.DeadTopic, "other")}, true, false,
			},
		} {
			r := &message.Record{Headers: c.headers}
			if err := copies.AuthorizeRead(&rocketcore.Found{}, r); (err == nil) != c.readable {
				t.Errorf("%s: read: %v", c.name, err)
			}
			if err := s.Guard.AuthorizeCopy(alice, dead.Name, r); (err == nil) != c.writable {
				t.Errorf("%s: write: %v", c.name, err)
			}
		}
		s.Allow("alice", image.Read, image.TopicResource, "other")
		r := &message.Record{Headers: []message.Header{from(delivery.RetryTopic, "other")}}
		if !copies.Visible(&rocketcore.Found{}, r) {
			t.Error("a request keeps its decision after the ACLs have changed")
		}
	})
}

func TestConfigsThatAffectAuthorization(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := guarded(t)
		s.CreateTopic("dead", 1, controller.TakesDeadLetters, "true")
		s.Allow("alice", image.Write, image.TopicResource, "granted")
		alterCluster := []access.Requirement{access.OnCluster(image.AlterConfigs)}
		for _, c := range []struct {
			topic, config, value string
			want                 []access.Requirement
		}{
			{"other", image.RetentionMs, "1000", nil},
			{"dead", image.RetentionMs, "1000", nil},
			{"dead", controller.TakesDeadLetters, "false", alterCluster},
			{"other", image.Alias, "unused", []access.Requirement{onTopic(image.Create, "unused")}},
		} {
			ops := []controller.ConfigOp{{Name: c.config, Value: &c.value}}
			got := s.Guard.ToConfigure(alice, &controller.ConfigChange{Name: c.topic, Ops: ops})
			if !slices.Equal(got, c.want) {
				t.Errorf("%s of %s: got %v, want %v", c.config, c.topic, got, c.want)
			}
		}
		// An alias must not give the caller the permissions that it has on that name.
		ops := []controller.ConfigOp{{Name: image.Alias, Value: new("granted")}}
		got := s.Guard.ToConfigure(alice, &controller.ConfigChange{Name: "other", Ops: ops})
		if !slices.Contains(got, onTopic(image.Write, "other")) {
			t.Errorf("got %v", got)
		}
	})
}
