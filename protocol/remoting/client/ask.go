package client

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/duolog/duolog/protocol/remoting"
)

// Ask sends a request to the node that was dialled and returns its answer; one that is not success is a *Refused.
func (c *Client) Ask(ctx context.Context, r *remoting.Command) (*remoting.Command, error) {
	return judge(ctx, c.bootstrap, r)
}

// Broker is one of a cluster's, and where it is led from.
type Broker struct{ Name, address string }

// Address is where the broker's leader is reached.
func (b Broker) Address() string { return b.address }

// Brokers are all of the cluster by name.
func (c *Client) Brokers(ctx context.Context) ([]Broker, error) {
	answer, err := c.Ask(ctx, remoting.NewRequest(remoting.GetBrokerClusterInfo))
	if err != nil {
		return nil, err
	}
	var info struct {
		Brokers map[string]struct {
			Addresses map[string]string `json:"brokerAddrs"`
		} `json:"brokerAddrTable"`
	}
	if err := remoting.DecodeBody(answer.Body, &info); err != nil {
		return nil, errors.Join(ErrProtocol, err)
	}
	var all []Broker
	for name, b := range info.Brokers {
		all = append(all, Broker{name, b.Addresses["0"]})
	}
	slices.SortFunc(all, func(a, b Broker) int { return cmp.Compare(a.Name, b.Name) })
	return all, nil
}

// AskBroker is Ask of a broker, which is told by name what it is asked as.
func (c *Client) AskBroker(ctx context.Context, b Broker, r *remoting.Command) (*remoting.Command, error) {
	return c.ask(ctx, b.address, r.Field("bname", b.Name))
}
