package grpcapi

import (
	"cmp"
	"context"
	"crypto/rand"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/protocol/remoting"
)

// Requests from tools that the broker relays to clients. gRPC clients support two of them (class GrpcClientChannel).

// maxPendingCalls limits the pending requests to one client.
const maxQuestions = 16

// Call translates a tool's remoting request for the client and waits for the response.
func (c *client) Call(ctx context.Context, request *remoting.Command) (*remoting.Command, error) {
	nonce := rand.Text()
	var question *v2.TelemetryCommand
	switch remoting.RequestCode(request.Code) {
	case remoting.GetConsumerRunningInfo:
		question = &v2.TelemetryCommand{Command: &v2.TelemetryCommand_PrintThreadStackTraceCommand{
			PrintThreadStackTraceCommand: &v2.PrintThreadStackTraceCommand{Nonce: nonce},
		}}
	case remoting.ConsumeMessageDirectly:
		m, _, err := remoting.DecodeMessage(request.Body)
		if err != nil {
			return nil, err
		}
		question = &v2.TelemetryCommand{Command: &v2.TelemetryCommand_VerifyMessageCommand{
			VerifyMessageCommand: &v2.VerifyMessageCommand{Nonce: nonce, Message: c.server.messageOf(&m, resourceOf(m.Topic))},
		}}
	default:
		return request.Answer(remoting.RequestCodeNotSupported, "this request is not supported by gRPC clients"), nil
	}
	answer := make(chan *v2.TelemetryCommand, 1)
	if err := c.expect(nonce, answer); err != nil {
		return nil, err
	}
	defer c.expectNot(nonce)
	if err := c.tell(question); err != nil {
		return nil, err
	}
	select {
	case said := <-answer:
		return answerOf(request, said), nil
	case <-c.ended:
		return nil, remoting.ErrConnClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *client) expect(nonce string, answer chan *v2.TelemetryCommand) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.asked) >= maxQuestions {
		return remoting.ErrTooManyCalls
	}
	if c.asked == nil {
		c.asked = map[string]chan *v2.TelemetryCommand{}
	}
	c.asked[nonce] = answer
	return nil
}

func (c *client) expectNot(nonce string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.asked, nonce)
}

// completeCall delivers a response to the waiting caller, or drops it if there is none.
func (c *client) answered(said *v2.TelemetryCommand) {
	nonce := cmp.Or(said.GetThreadStackTrace().GetNonce(), said.GetVerifyMessageResult().GetNonce())
	c.mu.Lock()
	defer c.mu.Unlock()
	if waiting, ok := c.asked[nonce]; ok {
		delete(c.asked, nonce)
		waiting <- said // never blocks: buffered for the single response
	}
}

// responseOf converts a client's response to the format that tools read (classes ConsumerRunningInfo,
// ConsumeMessageDirectlyResult).
func answerOf(request *remoting.Command, said *v2.TelemetryCommand) *remoting.Command {
	answer := request.Answer(remoting.Success, "")
	if remoting.RequestCode(request.Code) == remoting.GetConsumerRunningInfo {
		answer.Body = remoting.EncodeBody(struct {
			Stacks string `json:"jstack"`
		}{said.GetThreadStackTrace().GetThreadStackTrace()})
		return answer
	}
	result := struct {
		AutoCommit bool   `json:"autoCommit"`
		Result     string `json:"consumeResult"`
		Order      bool   `json:"order"`
		Remark     string `json:"remark"`
	}{true, "CR_SUCCESS", false, said.GetStatus().GetMessage()}
	if code := said.GetStatus().GetCode(); code != v2.Code_OK && code != v2.Code_CODE_UNSPECIFIED {
		result.Result = "CR_LATER"
	}
	answer.Body = remoting.EncodeBody(result)
	return answer
}
