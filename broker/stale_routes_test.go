package broker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// staleClient is a remoting client that never refreshes its route: it stays with the first leader of its queue.
type staleClient struct {
	*pushConsumer
	node int
	conn *client.Client
}

func newStaleClient(t *testing.T) *staleClient {
	c := &staleClient{pushConsumer: newSessionCluster(t).consumerOfJob("orders", "shop")}
	bubble.Sleep(remoting.IdleTimeout + time.Second) // the connections of the setup are closed
	c.node = c.leader()
	var err error
	c.conn, err = client.DialBy(t.Context(), c.network.Dial, c.address(c.node, config.RocketMQ))
	must.OK(t, err)
	t.Cleanup(func() { _ = c.conn.Close() }) // the node may have closed it
	// A node that stops before it has accepted the connection has no client to forward for.
	synctest.Wait()
	return c
}

func (c *staleClient) call(code remoting.RequestCode, fields ...string) error {
	r := remoting.NewRequest(code).Field("topic", c.name).Field("bname", c.broker).Field("queueId", "0")
	for pair := range slices.Chunk(fields, 2) {
		r.Field(pair[0], pair[1])
	}
	r.Body = []byte("m")
	_, err := c.conn.Call(context.Background(), r)
	return err
}

func (c *staleClient) send() error {
	return c.call(remoting.SendMessage, "producerGroup", "p", "defaultTopic", "TBW102", "defaultTopicQueueNums", "4",
		"sysFlag", "0", "bornTimestamp", "1", "flag", "0")
}

// poll repeats a long poll after each empty result, as consumers do, and returns the error that ends the polling.
func (c *staleClient) poll(code remoting.RequestCode, fields ...string) error {
	for {
		err := c.call(code, fields...)
		if got := codeOf(err); err != nil && got != remoting.PullNotFound && got != remoting.PollingTimeout {
			return err
		}
	}
}

// codeOf returns the code of an error response, or Success if err is not a response.
func codeOf(err error) remoting.ResponseCode {
	if response, ok := errors.AsType[*client.ResponseError](err); ok {
		return response.Code
	}
	return remoting.Success
}

// stop closes nodes in the background. The channel yields the time that they took.
func (c *staleClient) stop(nodes ...*Broker) <-chan time.Duration {
	began, took := time.Now(), make(chan time.Duration, 1)
	go func() {
		var closing sync.WaitGroup
		for _, b := range nodes {
			closing.Go(func() {
				if err := b.Close(); err != nil {
					c.t.Error(err)
				}
			})
		}
		closing.Wait()
		took <- time.Since(began)
	}()
	return took
}

func TestRemotingSendsFollowLeaderChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newStaleClient(t)
		const sends = 6
		for range sends {
			c.moveLeader()
			must.OK(t, c.send())
		}
		for range 1 + sends {
			c.ack(c.node, c.take(c.node, 0, 1))
		}
		c.take(c.node, 0, 0) // no message was stored twice
	})
}

func TestStoppingNodeForwardsForRouteLifetime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newStaleClient(t)
		stopped := c.stop(c.nodes[c.node])
		for began := time.Now(); time.Since(began) < remoting.RouteLifetime; bubble.Sleep(200 * time.Millisecond) {
			must.OK(t, c.send())
			if time.Since(began) > time.Second && c.leader() == c.node {
				t.Fatalf("the stopping node leads after %v", time.Since(began))
			}
		}
		if took := <-stopped; took > remoting.RouteLifetime+5*time.Second {
			t.Errorf("the node stopped after %v", took)
		}
	})
}

func TestForwardingEndsEarly(t *testing.T) {
	for name, stop := range map[string]func(*staleClient) <-chan time.Duration{
		"all nodes stop": func(c *staleClient) <-chan time.Duration { return c.stop(c.nodes...) },
		"the client disconnects": func(c *staleClient) <-chan time.Duration {
			time.AfterFunc(2*time.Second, func() { _ = c.conn.Close() }) // a failure shows as a late stop
			return c.stop(c.nodes[c.node])
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newStaleClient(t)
				must.OK(t, c.send())
				if took := <-stop(c); took > remoting.RouteLifetime/2 {
					t.Errorf("stopping took %v", took)
				}
			})
		})
	}
}

// A consumer that polls again after each empty result must get an error response before its connection closes.
func TestStopAnswersEveryLongPoll(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newStaleClient(t)
		ended := make(chan error)
		go func() {
			ended <- c.poll(remoting.PullMessage, "consumerGroup", "pulling", "queueOffset", "1", "maxMsgNums", "32",
				"sysFlag", "6", "commitOffset", "0", "suspendTimeoutMillis", "15000", "subscription", "*",
				"subVersion", "0")
		}()
		go func() {
			ended <- c.poll(remoting.PopMessage, "consumerGroup", "popping", "maxMsgNums", "32", "invisibleTime",
				"600000", "pollTime", "15000", "bornTime", "0", "initMode", "1")
		}()
		bubble.Sleep(time.Second)
		began := time.Now()
		stopped := c.stop(c.nodes[c.node])
		for range 2 {
			err := <-ended
			if codeOf(err) != remoting.ServiceNotAvailable || time.Since(began) < remoting.RouteLifetime {
				t.Errorf("polling ended after %v with %v", time.Since(began), err)
			}
		}
		<-stopped
	})
}

// A route without a broker would make consumers drop its queues until their next refresh.
func TestRouteKeepsBrokerOfFencedLeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newStaleClient(t)
		must.OK(t, c.nodes[c.node].meta.Hide(t.Context()))
		lookup := c.remoting((c.node+1)%3, "")
		for range 100 {
			must.OK(t, lookup(remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", c.name)))
			bubble.Sleep(10 * time.Millisecond)
		}
	})
}
