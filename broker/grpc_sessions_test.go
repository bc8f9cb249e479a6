package broker

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// sessionCluster is three nodes in virtual time, with authorization on. The users shop and alice sign their requests.
type sessionCluster struct {
	t       *testing.T
	network memnet.Network
	nodes   []*Broker
}

func newSessionCluster(t *testing.T) *sessionCluster {
	c := &sessionCluster{t: t}
	var voters []config.Voter
	for id := range int32(3) {
		voters = append(voters, config.Voter{NodeID: id + 1, Address: fmt.Sprint("127.0.0.1:", 9001+id)})
	}
	var all []config.Options
	for i, v := range voters {
		fs := vfs.NewMemory()
		save(t, fs, "key", "the key of this test")
		o := testOptions(fs)
		o.NodeID, o.Cluster.Voters, o.Network, o.Security.Signatures.KeyFile = v.NodeID, voters, &c.network, "key"
		o.Security.Permissions = config.AuthorizerOptions{On: true, SuperUsers: "User:ANONYMOUS;User:shop;User:alice"}
		o.Listeners = append(o.Listeners,
			config.Listener{Name: "CONTROLLER", Protocol: config.Controller, Host: "127.0.0.1", Port: 9001 + i})
		all = append(all, o)
	}
	c.nodes = openTogether(t, all)
	bubble.Sleep(20 * time.Second) // shards move to their preferred leaders
	c.addUser("shop")
	c.addUser("alice")
	return c
}

func (c *sessionCluster) address(node int, p config.Protocol) string {
	all := c.nodes[node].Addresses()
	return all[slices.IndexFunc(all, func(a listeners.Address) bool { return a.Protocol == p })].Bound
}

// remoting opens a connection to a node, and returns a function that sends requests as a user, or unsigned for "".
func (c *sessionCluster) remoting(node int, user string) func(*remoting.Command) error {
	conn, err := client.DialBy(c.t.Context(), c.network.Dial, c.address(node, config.RocketMQ))
	must.OK(c.t, err)
	c.t.Cleanup(func() { _ = conn.Close() }) // the node may have closed it
	return func(r *remoting.Command) error {
		if user != "" {
			r.Sign(user, "pencil")
		}
		_, err := conn.Call(c.t.Context(), r)
		return err
	}
}

func (c *sessionCluster) changeUser(code remoting.RequestCode, u remoting.AccessUser) {
	r := remoting.NewRequest(code).Field("username", u.Name)
	r.Body = remoting.EncodeBody(u)
	must.OK(c.t, c.remoting(1, "")(r))
	bubble.Sleep(time.Second)
}

func (c *sessionCluster) addUser(name string) {
	c.changeUser(remoting.AuthCreateUser, remoting.AccessUser{Name: name, Password: "pencil"})
}

// pushConsumer makes the calls of a gRPC push consumer, each on a new connection to the given node. Its topic and its
// group have the same name.
type pushConsumer struct {
	*sessionCluster
	id, user, name, broker string
}

// consumerOfJob creates a topic with one message, and returns a consumer for it.
func (c *sessionCluster) consumerOfJob(name, user string) *pushConsumer {
	topic := ensure(c.t, c.nodes[1], name, 1)
	putAnywhere(c.t, c.nodes, topic, 0)
	shard, _ := node{c.nodes[1]}.Image().Shard(topic.Queues[0].Shard)
	bubble.Sleep(100 * time.Millisecond)
	return &pushConsumer{c, name + "-consumer", user, name, shard.Name}
}

func (p pushConsumer) as(id, user string) *pushConsumer {
	p.id, p.user = id, user
	return &p
}

func (p *pushConsumer) dial(node int) (_ context.Context, _ v2.MessagingServiceClient, hangUp func()) {
	conn, err := grpc.NewClient("passthrough:///"+p.address(node, config.GRPC),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, a string) (net.Conn, error) { return p.network.Dial(ctx, a) }))
	must.OK(p.t, err)
	hangUp = func() { _ = conn.Close() } // it may be closed twice
	p.t.Cleanup(hangUp)
	mac := hmac.New(sha1.New, []byte("pencil"))
	mac.Write([]byte("now"))
	return metadata.AppendToOutgoingContext(p.t.Context(), "x-mq-client-id", p.id, "x-mq-date-time", "now",
			"authorization", fmt.Sprintf("MQv2-HMAC-SHA1 Credential=%s, Signature=%x", p.user, mac.Sum(nil))),
		v2.NewMessagingServiceClient(conn), hangUp
}

func (p *pushConsumer) resource() *v2.Resource { return &v2.Resource{Name: p.name} }

// connect opens a Telemetry stream and sends the settings.
func (p *pushConsumer) connect(node int) (hangUp func(), err error) {
	ctx, calls, hangUp := p.dial(node)
	stream, err := calls.Telemetry(ctx)
	must.OK(p.t, err)
	must.OK(p.t, stream.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: &v2.Settings{
		ClientType: v2.ClientType_PUSH_CONSUMER.Enum(),
		PubSub:     &v2.Settings_Subscription{Subscription: &v2.Subscription{Group: p.resource()}},
	}}}))
	_, err = stream.Recv()
	return hangUp, err
}

func (p *pushConsumer) mustConnect(node int) (hangUp func()) {
	hangUp, err := p.connect(node)
	must.OK(p.t, err)
	return hangUp
}

// receive returns the status and the message, if there is one.
func (p *pushConsumer) receive(node int, wait time.Duration, attempt string) (code v2.Code, m *v2.Message) {
	ctx, calls, hangUp := p.dial(node)
	defer hangUp()
	stream, err := calls.ReceiveMessage(ctx, &v2.ReceiveMessageRequest{
		Group: p.resource(), BatchSize: 1, AutoRenew: true, LongPollingTimeout: durationpb.New(wait),
		AttemptId:    &attempt,
		MessageQueue: &v2.MessageQueue{Topic: p.resource(), Broker: &v2.Broker{Name: p.broker}},
	})
	for err == nil {
		var r *v2.ReceiveMessageResponse
		if r, err = stream.Recv(); r.GetStatus() != nil {
			code = r.GetStatus().GetCode()
			if code >= v2.Code_INTERNAL_ERROR {
				p.t.Errorf("%s: receive: %v", p.id, r.GetStatus())
			}
		} else if r.GetMessage() != nil {
			m = r.GetMessage()
		}
	}
	return code, m
}

// take receives a message with the given delivery attempt, and returns its handle.
func (p *pushConsumer) take(node int, within time.Duration, attempt int32) string {
	p.t.Helper()
	code, m := p.receive(node, within, "")
	if got := m.GetSystemProperties().GetDeliveryAttempt(); got != attempt {
		p.t.Errorf("%s: status %v and delivery attempt %d within %v, want attempt %d", p.id, code, got, within, attempt)
	}
	return m.GetSystemProperties().GetReceiptHandle()
}

// wantInvisible checks that no other member of the group gets a message.
func (p *pushConsumer) wantInvisible() {
	p.t.Helper()
	p.as("other", "alice").take(2, 0, 0)
}

// breakReceive starts a long poll on another queue, and closes its connection.
func (p *pushConsumer) breakReceive(node int) {
	ctx, calls, hangUp := p.dial(node)
	defer hangUp()
	_, err := calls.ReceiveMessage(ctx, &v2.ReceiveMessageRequest{
		Group: p.resource(), BatchSize: 1, AutoRenew: true,
		MessageQueue: &v2.MessageQueue{Topic: p.resource(), Broker: &v2.Broker{Name: p.broker}, Id: 1},
	})
	must.OK(p.t, err)
	bubble.Sleep(100 * time.Millisecond)
}

// wantRelease checks that the message of a lost response returns after 20 to 25 seconds, as a first delivery.
func (p *pushConsumer) wantRelease() {
	p.t.Helper()
	bubble.Sleep(18 * time.Second)
	p.wantInvisible()
	p.take(0, 8*time.Second, 1)
}

func (p *pushConsumer) heartbeat(node int) v2.Code {
	ctx, calls, hangUp := p.dial(node)
	defer hangUp()
	r, _ := calls.Heartbeat(ctx, &v2.HeartbeatRequest{}) // an error has no code
	return r.GetStatus().GetCode()
}

// work lets time pass with heartbeats to one node.
func (p *pushConsumer) work(node int, d time.Duration) {
	for range d / (10 * time.Second) {
		bubble.Sleep(10 * time.Second)
		p.want("heartbeat", p.heartbeat(node), v2.Code_OK)
	}
}

func (p *pushConsumer) want(call string, got, want v2.Code) {
	p.t.Helper()
	if got != want {
		p.t.Errorf("%s: %s has status %v, want %v", p.id, call, got, want)
	}
}

func (p *pushConsumer) ack(node int, handle string) {
	ctx, calls, _ := p.dial(node)
	r, _ := calls.AckMessage(ctx, &v2.AckMessageRequest{
		Group: p.resource(), Topic: p.resource(), Entries: []*v2.AckMessageEntry{{ReceiptHandle: handle}},
	})
	p.want("ack", r.GetStatus().GetCode(), v2.Code_OK)
}

func (p *pushConsumer) terminate(node int) {
	ctx, calls, _ := p.dial(node)
	r, _ := calls.NotifyClientTermination(ctx, &v2.NotifyClientTerminationRequest{})
	p.want("termination", r.GetStatus().GetCode(), v2.Code_OK)
}

func (p *pushConsumer) wantMembers(count int) {
	p.t.Helper()
	for i, b := range p.nodes {
		if got := b.fronts.clients.Members(p.name); len(got) != count {
			p.t.Errorf("%s: node %d lists the members %v, want %d", p.id, i+1, got, count)
		}
	}
}

// waitingReceive starts a long poll. The returned function checks that it has ended.
func (p *pushConsumer) waitingReceive(node int) (wantEnded func(v2.Code)) {
	ended := make(chan v2.Code, 1)
	go func() {
		code, _ := p.receive(node, 10*time.Minute, "")
		ended <- code
	}()
	bubble.Sleep(time.Second)
	return func(want v2.Code) {
		select {
		case code := <-ended:
			p.want("the waiting receive", code, want)
		case <-time.After(2 * time.Second):
			p.t.Errorf("%s: the receive is still waiting", p.id)
		}
	}
}

// sessionScenarios run concurrently on one cluster, each with its own topic, group and client.
var sessionScenarios = map[string]func(p *pushConsumer){
	"reconnect": func(p *pushConsumer) {
		p.want("an early heartbeat", p.heartbeat(2), v2.Code_UNRECOGNIZED_CLIENT_TYPE)
		hangUp, handle := p.mustConnect(0), p.take(1, 0, 1)
		p.work(2, 10*time.Second)
		hangUp()
		p.work(2, 10*time.Second)
		p.mustConnect(1)
		p.work(2, 120*time.Second)
		p.wantMembers(1)
		p.wantInvisible()
		p.ack(0, handle)
	},
	"nack": func(p *pushConsumer) {
		p.mustConnect(0)
		handle := p.take(0, 0, 1)
		ctx, calls, _ := p.dial(1)
		r, _ := calls.ChangeInvisibleDuration(ctx, &v2.ChangeInvisibleDurationRequest{
			Group: p.resource(), Topic: p.resource(), ReceiptHandle: handle,
			InvisibleDuration: durationpb.New(45 * time.Second),
		})
		p.want("nack", r.GetStatus().GetCode(), v2.Code_OK)
		p.work(2, 40*time.Second)
		p.wantInvisible()
		p.take(2, 7*time.Second, 2)
	},
	"termination": func(p *pushConsumer) {
		p.mustConnect(0)
		p.take(1, 0, 1)
		wantEnded := p.waitingReceive(0)
		p.terminate(2)
		wantEnded(v2.Code_MESSAGE_NOT_FOUND)
		p.as("other", "alice").take(0, 3*time.Second, 2)
		bubble.Sleep(time.Second)
		p.wantMembers(0)
	},
	"timeout": func(p *pushConsumer) {
		hangUp := p.mustConnect(0)
		p.take(1, 0, 1)
		wantEnded := p.waitingReceive(2)
		bubble.Sleep(2 * time.Second)
		hangUp()
		bubble.Sleep(38 * time.Second)
		p.wantMembers(1)
		p.wantInvisible()
		p.as("other", "alice").take(0, 7*time.Second, 2)
		wantEnded(v2.Code_MESSAGE_NOT_FOUND)
		p.wantMembers(0)
	},
	"frozen": func(p *pushConsumer) {
		p.mustConnect(0)
		p.take(1, 0, 1)
		bubble.Sleep(115 * time.Second)
		p.wantInvisible()
		p.as("other", "alice").take(0, 10*time.Second, 2)
	},
	"impostor": func(p *pushConsumer) {
		p.mustConnect(0)
		handle, impostor := p.take(0, 0, 1), p.as(p.id, "alice")
		bubble.Sleep(2 * time.Second)
		for node := range p.nodes {
			if _, err := impostor.connect(node); err == nil || !strings.Contains(err.Error(), "another user") {
				p.t.Errorf("settings with another user's client id on node %d: %v", node+1, err)
			}
			impostor.terminate(node)
		}
		p.work(1, 10*time.Second)
		p.wantMembers(1)
		p.wantInvisible()
		p.ack(2, handle)
	},
	"repeated-attempt": func(p *pushConsumer) {
		for i, node := range []int{0, 0, 1} {
			if code, m := p.receive(node, 5*time.Second, "same"); m.GetSystemProperties().GetDeliveryAttempt() != 1 {
				p.t.Errorf("receive %d with the same attempt id: %v, %v", i+1, code, m)
			}
			bubble.Sleep(time.Second)
		}
	},
	"lost-response": func(p *pushConsumer) {
		hangUp := p.mustConnect(0)
		p.take(1, 0, 1)
		hangUp()
		bubble.Sleep(time.Second)
		p.mustConnect(2)
		p.take(2, 0, 0)
		p.wantRelease()
	},
	"lost-response-immediate-retry":  lostResponseWithImmediateRetry(1),
	"lost-response-reported-by-peer": lostResponseWithImmediateRetry(0),
	"lost-response-without-telemetry": func(p *pushConsumer) {
		p.take(1, 0, 1)
		p.breakReceive(2)
		bubble.Sleep(time.Second)
		p.take(2, 0, 0)
		p.wantRelease()
	},
	"crash": func(p *pushConsumer) {
		hangUp := p.mustConnect(0)
		p.take(1, 0, 1)
		bubble.Sleep(2 * time.Second)
		p.breakReceive(2)
		hangUp()
		bubble.Sleep(14 * time.Second)
		p.wantInvisible()
		p.as("other", "alice").take(0, 4*time.Second, 2)
	},
	"broken-receive": func(p *pushConsumer) { // the consumer stops receiving, but sends heartbeats
		hangUp := p.mustConnect(0)
		p.take(1, 0, 1)
		bubble.Sleep(2 * time.Second)
		p.breakReceive(2)
		hangUp()
		p.work(2, 70*time.Second)
		p.wantInvisible()
	},
	"confirmed-response": func(p *pushConsumer) {
		hangUp := p.mustConnect(0)
		p.take(1, 0, 1)
		p.take(2, 0, 0)
		hangUp()
		p.mustConnect(2)
		p.work(0, 120*time.Second)
		p.wantInvisible()
	},
}

// lostResponseWithImmediateRetry acts like the Go client, with the Telemetry stream on the given node.
func lostResponseWithImmediateRetry(node int) func(*pushConsumer) {
	return func(p *pushConsumer) {
		hangUp := p.mustConnect(node)
		p.take(1, 0, 1)
		bubble.Sleep(time.Millisecond)
		hangUp()
		bubble.Sleep(20 * time.Millisecond)
		p.take(1, 0, 0)
		p.wantRelease()
	}
}

func TestGRPCSessionsSpanConnectionsAndNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, done := newSessionCluster(t), make(chan struct{})
		for name, scenario := range sessionScenarios {
			p := c.consumerOfJob(name, "shop")
			go func() {
				defer func() { done <- struct{}{} }()
				scenario(p)
			}()
		}
		for range sessionScenarios {
			<-done
		}

		p := c.consumerOfJob("node-shutdown", "shop")
		p.mustConnect(1)
		handle := p.take(0, 0, 1)
		must.OK(t, c.nodes[0].Close())
		p.work(2, 70*time.Second)
		p.wantInvisible()
		p.ack(2, handle)
	})
}

func TestClientIDsAndSessionsFollowTheirUser(t *testing.T) {
	heartbeat := func(id string) *remoting.Command {
		r := remoting.NewRequest(remoting.HeartBeat)
		r.Body = fmt.Appendf(nil, `{"clientID":%q,"producerDataSet":[{"groupName":"askers"}]}`, id)
		return r
	}
	lock := func(id string) *remoting.Command {
		r := remoting.NewRequest(remoting.UnlockBatchMQ)
		r.Body = fmt.Appendf(nil, `{"consumerGroup":"billing","clientId":%q,"mqSet":[]}`, id)
		return r
	}
	bubble.Test(t, func(t *testing.T) {
		c := newSessionCluster(t)
		ensure(t, c.nodes[0], "orders", 3)
		must.OK(t, c.remoting(2, "")(heartbeat("app"))) // an anonymous client owns no id
		bubble.Sleep(2 * time.Second)
		must.OK(t, c.remoting(0, "shop")(heartbeat("app")))
		bubble.Sleep(2 * time.Second)
		for node, b := range c.nodes {
			must.OK(t, c.remoting(node, "shop")(lock("app")))
			for _, user := range []string{"alice", ""} {
				for _, r := range []*remoting.Command{
					heartbeat("app"), lock("app"), sendTo("", "REPLY_TO_CLIENT\x01app\x02", "request"),
				} {
					if err := c.remoting(node, user)(r); err == nil || !strings.Contains(err.Error(), "another user") {
						t.Errorf("%v of user %q on node %d: %v", remoting.RequestCode(r.Code), user, node+1, err)
					}
				}
			}
			if m, _ := b.fronts.clients.Producer("app"); m.Principal != "User:shop" {
				t.Errorf("node %d sends replies to %q", node+1, m.Principal)
			}
		}

		for user, revoke := range map[string]remoting.RequestCode{
			"disabled": remoting.AuthUpdateUser, "removed": remoting.AuthDeleteUser,
		} {
			c.changeUser(remoting.AuthCreateUser, remoting.AccessUser{Name: user, Password: "pencil", Type: "Super"})
			must.OK(t, c.remoting(0, user)(heartbeat(user)))
			p := c.consumerOfJob(user, user)
			p.mustConnect(0)
			p.take(2, 0, 1)
			wantEnded := p.waitingReceive(0)
			c.changeUser(revoke, remoting.AccessUser{Name: user, Status: "disable"})
			wantEnded(v2.Code_UNAUTHORIZED)
			other := p.as("other", "alice")
			other.mustConnect(1)
			other.take(1, 3*time.Second, 2)
			bubble.Sleep(time.Second)
			p.wantMembers(1)
			for node, b := range c.nodes {
				if _, ok := b.fronts.clients.Producer(user); ok {
					t.Errorf("node %d still sends transaction checks to the %s user", node+1, user)
				}
			}
		}
		disabled := &pushConsumer{sessionCluster: c, id: "new", user: "disabled"}
		disabled.want("heartbeat", disabled.heartbeat(2), v2.Code_UNAUTHORIZED)
		wantTombstone(t, node{c.nodes[0]}.Image(), "removed")
	})
}

// wantTombstone checks that a removed user is revoked, is not listed, and is part of snapshots.
func wantTombstone(t *testing.T, img *image.Image, name string) {
	_, exists := img.User(name)
	listed := slices.ContainsFunc(slices.Collect(img.Users()), func(u *image.User) bool { return u.Name == name })
	stored := slices.ContainsFunc(slices.Collect(img.Records()), func(r image.Record) bool {
		u, ok := r.(*image.User)
		return ok && u.Name == name
	})
	if exists || listed || !stored || !img.Revoked(name) {
		t.Errorf("user %s: exists %t, listed %t, stored %t, revoked %t", name, exists, listed, stored,
			img.Revoked(name))
	}
}
