package kafkacompat

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/message"
)

// openGuarded starts a node with authorization enabled and User:root as the only super user.
func openGuarded(t *testing.T) *testServer {
	t.Helper()
	a := authorizer.New(authorizer.Options{})
	a.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:root"}})
	return openNode(t, setup{
		Options:    Options{RequestTimeout: time.Second, MaxFetchWait: 10 * time.Millisecond},
		Authorizer: a, Groups: hastyGroups(),
	})
}

// dialAs connects with the given principal.
func (d *testServer) dialAs(principal string) (net.Conn, error) {
	d.dialing.Lock()
	defer d.dialing.Unlock()
	d.principal.Store(&principal)
	c, err := net.Dial("tcp", d.Addr().String())
	if err == nil {
		<-d.accepted
	}
	return c, err
}

func (d *testServer) as(t *testing.T, principal string) net.Conn {
	t.Helper()
	c, err := d.dialAs(principal)
	must.OK(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// allow adds ACLs, each in the form "alice Read Topic orders".
func (d *testServer) allow(rules ...string) { d.node.allow(rules...) }

func (n *testNode) allow(rules ...string) {
	for _, rule := range rules {
		words := strings.Fields(rule)
		o, _ := image.ParseOperation(words[1])
		kind, _ := image.ParseResourceType(words[2])
		acl := image.ACL{Pattern: image.Pattern{Type: kind, Match: image.Literal, Name: words[3]},
			Rule: image.Rule{Principal: "User:" + words[0], Host: "*", Operation: o, Permission: image.Allow}}
		if name, ok := strings.CutSuffix(words[3], "..."); ok {
			acl.Match, acl.Name = image.Prefixed, name
		}
		result := n.decide(&controller.CreateACLs{ACLs: []image.ACL{acl}})
		if err := result.(*controller.AlterConfigsResult).Outcomes[0].Err; err != nil {
			n.t.Fatal(err)
		}
	}
}

// authorizationCodes are the error codes of authorization failures.
var authorizationCodes = []Code{
	topicAuthorizationFailed, groupAuthorizationFailed, clusterAuthorizationFailed, transactionalIDAuthorizationFailed,
}

// name fills a request so that each of its lists has one entry that names an existing resource.
func name(v reflect.Value, field string, topic *image.Topic) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "Version" && f.Name != "UnknownTags" {
				name(v.Field(i), f.Name, topic)
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			name(v.Index(0), field, topic)
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		name(v.Elem(), field, topic)
	case reflect.Array:
		v.Set(reflect.ValueOf(topic.ID))
	case reflect.String:
		v.SetString(topic.Name)
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int8, reflect.Int16:
		switch field {
		case "ResourceType", "ResourceTypes", "ResourcePatternType", "Operation", "PermissionType":
			v.SetInt(2)
		case "Acks", "EndpointType":
			v.SetInt(1)
		}
	}
}

// codes collects all error codes in a response.
func codes(v reflect.Value) (found []Code) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); strings.HasSuffix(f.Name, "ErrorCode") {
				found = append(found, Code(v.Field(i).Int()))
			} else if f.IsExported() {
				found = append(found, codes(v.Field(i))...)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			found = append(found, codes(v.Index(i))...)
		}
	}
	return found
}

// exchange sends a request followed by ApiVersions. It returns the response's error codes and whether the connection is
// still open.
func exchange(t *testing.T, c net.Conn, request kmsg.Request) (found []Code, open bool) {
	t.Helper()
	f := kmsg.NewRequestFormatter()
	if _, err := c.Write(append(f.AppendRequest(nil, request, 1),
		f.AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 2)...)); err != nil {
		return nil, false
	}
	for {
		var head [8]byte
		if _, err := io.ReadFull(c, head[:]); err != nil {
			return found, false
		}
		body := make([]byte, binary.BigEndian.Uint32(head[:])-4)
		if _, err := io.ReadFull(c, body); err != nil {
			return found, false
		}
		if binary.BigEndian.Uint32(head[4:]) == 2 {
			return found, true
		}
		response := request.ResponseKind()
		if response.IsFlexible() && response.Key() != int16(kmsg.ApiVersions) {
			body = body[1:]
		}
		must.OK(t, response.ReadFrom(body))
		found = codes(reflect.ValueOf(response).Elem())
	}
}

// openToAll are the APIs that are never denied. The last three filter their results instead.
var openToAll = []kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.CreateDelegationToken,
	kmsg.RenewDelegationToken,
	kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken, kmsg.DescribeCluster, kmsg.ListGroups,
	kmsg.ListTransactions}

// TestEveryAPIIsAuthorized: in every version of every API, a client without ACLs is denied and a super user is not.
func TestEveryAPIIsAuthorized(t *testing.T) {
	d := openGuarded(t)
	topic := d.node.create("orders", 1)
	unauthorized, root := d.as(t, "User:nobody"), d.as(t, "User:root")
	served(d.front, func(row kafka.API, version int16, request kmsg.Request) {
		if row.Key == kmsg.DescribeLogDirs && version < 3 {
			return // the response is empty and has no error code field
		}
		name(reflect.ValueOf(request).Elem(), "", topic)
		found, open := exchange(t, unauthorized, request)
		denied := slices.ContainsFunc(found, func(c Code) bool { return slices.Contains(authorizationCodes, c) })
		if denied == slices.Contains(openToAll, row.Key) || !open {
			t.Errorf("%s v%d: codes %v without permission, open %v", row.Key.Name(), version, found, open)
			unauthorized = d.as(t, "User:nobody")
		}
		if found, open := exchange(t, root, request); !open {
			root = d.as(t, "User:root") // the request failed for another reason
		} else if slices.ContainsFunc(found, func(c Code) bool { return slices.Contains(authorizationCodes, c) }) {
			t.Errorf("%s v%d: codes %v for a super user", row.Key.Name(), version, found)
		}
		if _, there := d.node.Image().Topic("orders"); !there {
			topic = d.node.create("orders", 1)
		}
	})
}

// TestEveryRequestWithACLs is TestEveryRequest for a partially authorized client.
func TestEveryRequestWithACLs(t *testing.T) {
	for seed := range uint64(4) {
		d := openGuarded(t)
		topics := []*image.Topic{d.node.create("orders", 2), d.node.create("audit", 1)}
		d.allow("some Read Topic orders", "some Write Topic aud...", "some Read Group g", "some Create Topic fresh",
			"some Describe TransactionalId 1", "some Write TransactionalId g")
		fill := filler{rand.New(rand.NewPCG(seed, 2)), topics}
		c := d.as(t, "User:some")
		served(d.front, func(_ kafka.API, _ int16, request kmsg.Request) {
			fill.fill(reflect.ValueOf(request).Elem(), 0)
			if !responds(t, c, request) {
				c = d.as(t, "User:some")
			}
		})
		if log := d.log.String(); containsPanic(log) {
			t.Error(log)
		}
	}
}

// franzAs returns an unmodified franz-go client with the given principal.
func franzAs(t *testing.T, d *testServer, principal string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return franz(t, d, append(opts, kgo.DisableClientMetrics(),
		kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return d.dialAs(principal) }))...)
}

// TestAdminClientManagesACLs: ACLs that franz-go's admin client creates or deletes take effect immediately.
func TestAdminClientManagesACLs(t *testing.T) {
	d := openGuarded(t)
	d.node.create("orders", 1)
	root := kadm.NewClient(franzAs(t, d, "User:root"))
	alice := franzAs(t, d, "User:alice", kgo.MaxProduceRequestsInflightPerBroker(1), kgo.RecordRetries(0))
	record := func() *kgo.Record { return &kgo.Record{Topic: "orders", Value: []byte("x")} }
	if err := alice.ProduceSync(t.Context(), record()).FirstErr(); !errors.Is(err, kerr.TopicAuthorizationFailed) &&
		!errors.Is(err, kerr.ClusterAuthorizationFailed) {
		t.Errorf("without permission: %v", err)
	}
	rules := kadm.NewACLs().Allow("User:alice").Topics("ord").Operations(kadm.OpWrite).
		ResourcePatternType(kadm.ACLPatternPrefixed)
	created, err := root.CreateACLs(t.Context(), rules)
	must.OK(t, err)
	must.OK(t, created[0].Err)
	writer := franzAs(t, d, "User:alice")
	must.OK(t, writer.ProduceSync(t.Context(), record()).FirstErr())
	described, err := root.DescribeACLs(t.Context(),
		kadm.NewACLs().Topics("orders").Allow().AllowHosts().Operations().ResourcePatternType(kadm.ACLPatternMatch))
	if err != nil || len(described) != 1 || len(described[0].Described) != 1 ||
		described[0].Described[0].Principal != "User:alice" {
		t.Errorf("%+v, %v", described, err)
	}
	if own, err := kadm.NewClient(writer).CreateACLs(t.Context(), rules); err != nil ||
		!errors.Is(own[0].Err, kerr.ClusterAuthorizationFailed) {
		t.Errorf("alice gives herself permissions: %+v, %v", own, err)
	}
	deleted, err := root.DeleteACLs(t.Context(), kadm.NewACLs().Topics("orders").Allow("User:alice").AllowHosts().
		Operations(kadm.OpWrite).ResourcePatternType(kadm.ACLPatternMatch))
	if err != nil || len(deleted) != 1 || len(deleted[0].Deleted) != 1 {
		t.Errorf("%+v, %v", deleted, err)
	}
	if err := writer.ProduceSync(t.Context(), record()).FirstErr(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("after the rule: %v", err)
	}
}

// TestPartialAuthorization: each entry of a request is authorized independently.
func TestPartialAuthorization(t *testing.T) {
	d := openGuarded(t)
	d.node.create("orders", 1)
	d.node.create("hidden", 1)
	d.node.create("%RETRY%billing", 1) // Kafka name: retry.billing
	d.allow("alice Read Topic orders", "alice Describe Group billing", "alice Read Topic %RETRY%billing")
	alice := d.as(t, "User:alice")

	all := roundTrip(t, alice, &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true,
		IncludeClusterAuthorizedOperations: true}, 9, kmsg.NewPtrMetadataResponse())
	var names []string
	for _, topic := range all.Topics {
		names = append(names, deref(topic.Topic))
		if topic.AuthorizedOperations != 1<<image.Read|1<<image.DescribeOp {
			t.Errorf("%s: operations %b", deref(topic.Topic), topic.AuthorizedOperations)
		}
	}
	slices.Sort(names)
	if !slices.Equal(names, []string{"orders", "retry.billing"}) || all.AuthorizedOperations != 0 {
		t.Errorf("alice sees %v, and may do %b", names, all.AuthorizedOperations)
	}

	some := roundTrip(t, alice,
		&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: ptr("hidden")}, {Topic: ptr("orders")},
			{Topic: ptr("nowhere")}}}, 12, kmsg.NewPtrMetadataResponse())
	got := map[string]Code{}
	for _, topic := range some.Topics {
		got[deref(topic.Topic)] = topic.ErrorCode
		if topic.ErrorCode != none && topic.TopicID != (image.UUID{}) {
			t.Errorf("%s: its id is disclosed", deref(topic.Topic))
		}
	}
	if len(got) != 3 || got["hidden"] != topicAuthorizationFailed || got["orders"] != none ||
		got["nowhere"] != topicAuthorizationFailed {
		t.Errorf("%v", got)
	}

	first := roundTrip(t, alice, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: ptr("hidden")}}}, 0,
		kmsg.NewPtrMetadataResponse())
	if len(first.Topics) != 1 || first.Topics[0].ErrorCode != topicAuthorizationFailed || len(first.Brokers) != 1 {
		t.Errorf("version 0: %+v", first)
	}

	page := roundTrip(t, alice, &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1}, 0,
		kmsg.NewPtrDescribeTopicPartitionsResponse())
	if len(page.Topics) != 1 || deref(page.Topics[0].Topic) != "orders" || page.NextCursor == nil ||
		page.NextCursor.Topic != "retry.billing" {
		t.Errorf("a page: %+v", page)
	}
}

// TestDeniedTopicsAreNotDescribed covers a request from which the guard removes all topics, and a name combined with
// another topic's id.
func TestDeniedTopicsAreNotDescribed(t *testing.T) {
	d := openGuarded(t)
	mine := d.node.create("mine", 1)
	d.node.create("orders", 1)
	d.allow("alice Read Topic mine")
	c := d.as(t, "User:alice")
	pages := &kmsg.DescribeTopicPartitionsRequest{
		Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "orders"}}, ResponsePartitionLimit: 10,
	}
	if got := roundTrip(t, c, pages, 0, kmsg.NewPtrDescribeTopicPartitionsResponse()).Topics; len(got) != 1 ||
		got[0].ErrorCode != topicAuthorizationFailed {
		t.Errorf("DescribeTopicPartitions: %+v", got)
	}
	for _, id := range []image.UUID{mine.ID, {7}} {
		both := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders"), TopicID: id}}}
		if got := roundTrip(t, c, both, 12, kmsg.NewPtrMetadataResponse()).Topics; len(got) != 1 ||
			got[0].ErrorCode != topicAuthorizationFailed {
			t.Errorf("Metadata: %+v", got)
		}
	}
}

// TestRegexMatchesOnlyAuthorizedTopics: a member is assigned only topics that it may describe, and a new ACL applies
// from its next heartbeat.
func TestRegexMatchesOnlyAuthorizedTopics(t *testing.T) {
	a := authorizer.New(authorizer.Options{})
	a.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:ANONYMOUS"}})
	n := openGroupNode(t, setup{Groups: quickGroups(), Authorizer: a})
	n.node.create("orders-eu", 1)
	n.node.create("orders-us", 1)
	a.Configure(authorizer.Settings{On: true})
	n.node.allow("ANONYMOUS Read Group billing")
	c := n.dial()
	r := beat(t, c, consumerHeartbeat("a", 0, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, new("orders-.*")
	}))
	if r.ErrorCode != none || assigned(r) != "" {
		t.Fatalf("without a rule: %+v", r)
	}
	for i, topic := range []string{"orders-eu", "orders-us"} {
		n.node.allow("ANONYMOUS Read Topic " + topic)
		r = beat(t, c, consumerHeartbeat("a", r.MemberEpoch, nil))
		if r.Assignment == nil ||
			len(r.Assignment.Topics) != i+1 {
			t.Fatalf("with a rule about %s: %+v", topic, r)
		}
	}
}

// TestDelegationTokensAreDisabled: an authenticated user gets DELEGATION_TOKEN_AUTH_DISABLED.
func TestDelegationTokensAreDisabled(t *testing.T) {
	c := openGuarded(t).as(t, "User:alice")
	r := roundTrip(t, c, kmsg.NewPtrCreateDelegationTokenRequest(), 3, kmsg.NewPtrCreateDelegationTokenResponse())
	if r.ErrorCode != kerr.DelegationTokenAuthDisabled.Code || r.PrincipalName != "alice" {
		t.Errorf("%+v", r)
	}
}

// TestShareSessionsEnforceACLsAndQuotas includes session partitions that a request does not list.
func TestShareSessionsEnforceACLsAndQuotas(t *testing.T) {
	a, limits := authorizer.New(authorizer.Options{}), stoppedLimits()
	d := openNode(t, setup{Authorizer: a, Quotas: limits})
	s := &shareClient{t: t, c: d.as(t, "User:alice"), topic: d.node.create("orders", 1)}
	fetch := func(epoch int32, want string) {
		t.Helper()
		if got := s.fetch("a", epoch, "", nil); got != want {
			t.Fatalf("fetch %d: %q, want %q", epoch, got, want)
		}
	}
	fetch(0, "")
	mustProduce(t, s.c, s.topic, 0, aBatchNow(message.BuildOptions{}, "paid"))
	d.node.decide(&controller.AlterQuotas{Changes: []controller.QuotaChange{
		{
			Entity: image.QuotaEntity{User: image.QuotaOf("alice")},
			Limits: []controller.LimitChange{{Name: controller.ConsumerByteRate, Value: 100}},
		},
	}})
	fetch(1, "0-0×1")
	if limits.Take(d.node.Image(), quota.Client{User: "alice"}, controller.ConsumerByteRate, 200) == 0 {
		// the burst is not throttled
		t.Error("the record does not count for the quota")
	}
	d.allow("alice Read Group billing")
	a.Configure(authorizer.Settings{On: true})
	fetch(2, fmt.Sprint("!", topicAuthorizationFailed))
}
