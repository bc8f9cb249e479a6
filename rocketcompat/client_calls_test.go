package rocketcompat

import (
	"context"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/protocol/remoting"
)

// silentSession is a client that never responds.
type silentSession struct{ fakeSession }

func (*silentSession) Call(ctx context.Context, _ *remoting.Command) (*remoting.Command, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// TestClientCallTimeouts checks that a consumer gets ten seconds to consume a message directly or report its running
// info. Other requests must fit the tools' five-second timeout.
func TestClientCallTimeouts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		front := testFront(t, twoNodes(t), nil)
		defer front.Close()
		b := beat("A", "g", remoting.Clustering, "T")
		front.clients.heartbeat(&silentSession{}, ClientInfo{ID: "A", Version: minQueryableVersion}, b)
		query := func(
			code remoting.RequestCode, f func(context.Context, *request) *remoting.Command,
		) func() remoting.ResponseCode {
			c := remoting.NewRequest(code).Field("consumerGroup", "g").Field("group", "g").Field("clientId", "A").
				Field("topic", "T")
			return func() remoting.ResponseCode {
				return remoting.ResponseCode(f(t.Context(),
					&request{Request: &remoting.Request{Command: c}, front: front}).Code)
			}
		}
		for name, test := range map[string]struct {
			query func() remoting.ResponseCode
			want  time.Duration
		}{
			"consume directly": {func() remoting.ResponseCode {
				_, err := front.callClient(t.Context(), "g", "A", remoting.NewRequest(remoting.ConsumeMessageDirectly))
				code, _ := Explain(err)
				return code
			}, 10 * time.Second},
			"running info": {query(remoting.GetConsumerRunningInfo, runningInfo), 10 * time.Second},
			"status":       {query(remoting.InvokeBrokerToGetConsumerStatus, consumerStatus), 4 * time.Second},
		} {
			began := time.Now()
			if code := test.query(); code != remoting.ConsumeMessageTimeout || time.Since(began) != test.want {
				t.Errorf("%s: after %v the response is %v", name, time.Since(began), code)
			}
		}
	})
}
