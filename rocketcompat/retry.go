package rocketcompat

import (
	"context"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/fault"
)

// RocketMQ's clients handle a change of leader badly: a send to a chosen queue fails, a push consumer pauses for three
// seconds, and an acknowledgement is lost. The node therefore retries a request that did not reach the leader. Like
// a retry by the client, this can store a send after one that the connection sent later without waiting.

const (
	// retryLimit leaves a producer half of its default timeout to try another broker.
	retryLimit = 1500 * time.Millisecond
	// The pause between attempts doubles from firstRetryPause to longestRetryPause.
	firstRetryPause, longestRetryPause = 5 * time.Millisecond, 100 * time.Millisecond
)

// serve dispatches a client's request, follows changes of leader, and ends long polls at shutdown.
func serve(r *handler.Request, e entry) remoting.Result {
	began := time.Now()
	result := dispatch(r, e)
	if e.broker == nil || !r.Node.Calls.Clustered() && !result.Held() {
		return result
	}
	if result.Ready() && !handler.MissedLeader(result.Await(context.Background())) {
		return result
	}
	held := result.Held()
	// A send that the log rejected is neither inline nor quick, so its retries run on a goroutine of their own.
	return result.Then(func(ctx context.Context, response *remoting.Command) *remoting.Command {
		if handler.MissedLeader(response) && r.Node.Calls.Clustered() {
			deadline := began.Add(retryLimit) // a relayed request has already used this time
			if held {
				deadline = time.Now().Add(retryLimit)
			}
			response = retry(ctx, r, e, response, deadline)
		}
		return endPolling(r, response)
	})
}

// retry dispatches a request again until it reaches the leader or the deadline, and returns the last response.
func retry(
	ctx context.Context, r *handler.Request, e entry, response *remoting.Command, deadline time.Time,
) *remoting.Command {
	for pause := firstRetryPause; handler.MissedLeader(response) && time.Until(deadline) > pause; {
		select {
		case <-time.After(pause):
		case <-r.Draining:
			return response
		case <-ctx.Done():
			return response
		}
		r.PrepareRetry()
		response = dispatch(r, e).Await(ctx)
		pause = min(2*pause, longestRetryPause)
	}
	return response
}

// endPolling replaces an empty poll result with an error while the listener drains. A consumer polls again at once
// after an empty result, but pauses after an error, so that the connection can close without a pending request.
func endPolling(r *handler.Request, response *remoting.Command) *remoting.Command {
	if response == nil {
		return nil
	}
	if code := remoting.ResponseCode(response.Code); code != remoting.PullNotFound && code != remoting.PollingTimeout {
		return response
	}
	select {
	case <-r.Draining:
		return r.Fail(fault.New(fault.Unavailable, "%v", remoting.ErrShuttingDown))
	default:
		return response
	}
}
