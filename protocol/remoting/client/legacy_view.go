package client

import (
	"context"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
)

// viewLegacy is View for Apache RocketMQ and for nodes of release 0.2.0 or earlier, which ignore the address in an id.
// It queries the only broker, or the broker at that address.
func (c *Client) viewLegacy(ctx context.Context, id string) (Message, error) {
	host, at, err := rocketfmt.ParseOffsetMessageID(id)
	if err != nil {
		return Message{}, err
	}
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return Message{}, err
	}
	var matching []Broker
	for _, b := range brokers {
		if len(brokers) == 1 || b.address == host.String() {
			matching = append(matching, b)
		}
	}
	if len(matching) != 1 {
		return Message{}, &ResponseError{
			Code:   remoting.SystemError,
			Remark: "the address in the id, " + host.String() + ", does not identify a broker",
		}
	}
	response, err := c.CallBroker(ctx, matching[0], viewRequest(at))
	if err != nil {
		return Message{}, err
	}
	return viewed(response, matching[0].Name)
}
