package access

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/peers"
)

// administer runs an admin operation on the unsecured listener.
func (l *lab) administer(ctx context.Context, do func(context.Context, *kgo.Client) error) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(l.listeners[open]), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c)
}

// until retries done until it succeeds. The Apache brokers apply changes asynchronously, after responding.
func until(ctx context.Context, done func() error) (err error) {
	for range ticks.Every(ctx, 100*time.Millisecond) {
		if err = done(); err == nil {
			return nil
		}
	}
	return errors.Join(err, ctx.Err())
}

func addKafkaUser(ctx context.Context, c *kgo.Client) error {
	for _, credentials := range []string{expired, right} {
		for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
			altered, err := kadm.NewClient(c).AlterUserSCRAMs(ctx, nil,
				[]kadm.UpsertSCRAM{{User: user, Mechanism: m, Iterations: 4096, Password: passwords[credentials]}})
			if err = errors.Join(err, altered.Error()); err != nil {
				return err
			}
		}
	}
	return nil
}

// addKafkaACLs creates the ACLs and then the topics, so a broker that serves the topics also has the user and the
// ACLs.
func addKafkaACLs(ctx context.Context, c *kgo.Client) error {
	admin := kadm.NewClient(c)
	for _, rule := range []*kadm.ACLBuilder{
		kadm.NewACLs().Topics(allowed, unknown).Operations(kadm.OpWrite),
		kadm.NewACLs().Topics(denied).Operations(kadm.OpDescribe),
	} {
		created, err := admin.CreateACLs(ctx, rule.Allow("User:"+user).ResourcePatternType(kadm.ACLPatternLiteral))
		for _, one := range created {
			err = errors.Join(err, one.Err)
		}
		if err != nil {
			return err
		}
	}
	created, err := admin.CreateTopics(ctx, 1, 1, nil, allowed, denied)
	if err = errors.Join(err, created.Error()); err != nil {
		return err
	}
	return until(ctx, func() error {
		ends, err := admin.ListEndOffsets(ctx, allowed, denied)
		return errors.Join(err, ends.Error())
	})
}

// setUpRocketMQ creates the same user, ACLs and topics in Apache RocketMQ.
func setUpRocketMQ(ctx context.Context, r *peers.RocketMQ) error {
	call := func(address string, request *remoting.Command) error {
		dial := func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
		c, err := rocketclient.DialAs(ctx, dial, rocketclient.Identity{AccessKey: root, Secret: rootSecret}, address)
		if err != nil {
			return err
		}
		_, err = c.Call(ctx, request)
		return errors.Join(err, c.Close())
	}
	withBody := func(code remoting.RequestCode, body any) *remoting.Command {
		request := remoting.NewRequest(code).Field("username", user).Field("subject", "User:"+user)
		request.Body = remoting.EncodeBody(body)
		return request
	}
	entry := func(topic, action string) remoting.AccessEntry {
		return remoting.AccessEntry{Resource: "Topic:" + topic, Actions: []string{action}, Decision: "Allow"}
	}
	create := func(topic string) *remoting.Command {
		return remoting.NewRequest(remoting.UpdateAndCreateTopic).Field("topic", topic).Field("defaultTopic", "TBW102").
			IntField("readQueueNums", 1).
			IntField("writeQueueNums", 1).IntField("perm", 6).Field("topicFilterType", "SINGLE_TAG").
			BoolField("order", false).Field("attributes", "+message.type=NORMAL")
	}
	for _, request := range []*remoting.Command{
		withBody(remoting.AuthCreateUser, remoting.AccessUser{Name: user, Password: passwords[expired]}),
		withBody(remoting.AuthUpdateUser, remoting.AccessUser{Name: user, Password: passwords[right]}),
		withBody(remoting.AuthCreateACL, remoting.AccessRules{Subject: "User:" + user,
			Policies: []remoting.AccessPolicy{
				{
					Type: "Custom", Entries: []remoting.AccessEntry{
						entry(allowed, "Pub"), entry(unknown, "Pub"), entry(denied, "Sub"),
					},
				},
			}}),
		create(allowed), create(denied),
	} {
		if err := call(r.Broker.Address, request); err != nil {
			return fmt.Errorf("%v: %w", remoting.RequestCode(request.Code), err)
		}
	}
	return until(ctx, func() error {
		return call(r.NameServer.Address, remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", denied))
	})
}

// checkStored verifies that the topics contain exactly the messages sent to the allowed topic with valid credentials,
// regardless of what the clients reported.
func (l *lab) checkStored(ctx context.Context, tries []attempt) error {
	var got, want []string
	for _, t := range tries {
		if t.credentials == right && t.topic == allowed {
			want = append(want, t.topic+": "+t.row())
		}
	}
	err := l.administer(ctx, func(ctx context.Context, c *kgo.Client) error {
		ends, err := kadm.NewClient(c).ListEndOffsets(ctx, allowed, denied)
		c.AddConsumeTopics(allowed, denied)
		for err == nil && int64(len(got)) < ends[allowed][0].Offset+ends[denied][0].Offset {
			fetches := c.PollFetches(ctx)
			fetches.EachRecord(func(r *kgo.Record) { got = append(got, r.Topic+": "+string(r.Value)) })
			err = fetches.Err()
		}
		return err
	})
	slices.Sort(got)
	slices.Sort(want)
	if err == nil && !slices.Equal(slices.Compact(got), want) {
		err = fmt.Errorf("stored messages: got\n%q\nwant\n%q", got, want)
	}
	return err
}
