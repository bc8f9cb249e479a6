package client

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/duolog/duolog/protocol/remoting"
)

// Call sends a request to the bootstrap node and returns the response. A response code other than Success is returned
// as a *ResponseError.
func (c *Client) Call(ctx context.Context, r *remoting.Command) (*remoting.Command, error) {
	return callChecked(ctx, c.bootstrap, r)
}

// Broker is a broker of the cluster and the address of its leader. Cluster is set only by a name server's listing.
type Broker struct{ Name, Cluster, address string }

// Address returns the address of the broker's leader.
func (b Broker) Address() string { return b.address }

// Directory lists brokers and topics for a client whose bootstrap node forwards all requests.
type Directory interface {
	BrokerNames() []string // sorted
	TopicNames() []string
}

// Brokers returns all brokers of the cluster, sorted by name.
func (c *Client) Brokers(ctx context.Context) (all []Broker, _ error) {
	if c.Directory != nil {
		for _, name := range c.Directory.BrokerNames() {
			all = append(all, Broker{Name: name, address: c.bootstrap.address})
		}
		return all, nil
	}
	response, err := c.Call(ctx, remoting.NewRequest(remoting.GetBrokerClusterInfo))
	if err != nil {
		return nil, err
	}
	var info struct {
		Brokers map[string]struct {
			Cluster   string            `json:"cluster"`
			Addresses map[string]string `json:"brokerAddrs"`
		} `json:"brokerAddrTable"`
	}
	if err := remoting.DecodeResponse(response.Body, &info); err != nil {
		return nil, errors.Join(ErrProtocol, err)
	}
	for name, b := range info.Brokers {
		all = append(all, Broker{Name: name, Cluster: b.Cluster, address: b.Addresses["0"]})
	}
	slices.SortFunc(all, func(a, b Broker) int { return cmp.Compare(a.Name, b.Name) })
	return all, nil
}

// CallBroker is like Call, but sends the request to b and sets the broker name in the header. Response codes in
// accepted are not errors.
func (c *Client) CallBroker(
	ctx context.Context, b Broker, r *remoting.Command, accepted ...remoting.ResponseCode,
) (*remoting.Command, error) {
	return c.callAddress(ctx, b.address, r.Field("bname", b.Name), accepted...)
}

// Disconnect closes the connection to a broker, so that the next request opens a new one.
func (c *Client) Disconnect(b Broker) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if conn := c.brokers[b.address]; conn != nil {
		_ = conn.socket.Close() // its pending requests fail
		delete(c.brokers, b.address)
	}
}
