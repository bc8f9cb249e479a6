package pairwise

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

type messageQueue = remoting.MessageQueue

// Ordinals of the enum MQVersion.Version.
const (
	rocketMQ494 = 401
	rocketMQ500 = 413
	rocketMQ531 = 475
)

// remotingClient holds the connections and the route of a scripted RocketMQ client of one topic (class
// MQClientInstance). Unlike package client, its reads and writes have no fields that only duolog knows, and it
// receives requests.
type remotingClient struct {
	ctx        context.Context
	link       *link
	nameServer string
	topicName  string
	user       string
	version    int32

	addresses          map[string]string // by broker name
	readable, writable []messageQueue    // sorted
	partitions         map[messageQueue]int32

	mu       sync.Mutex // guards what follows, and the maps of the connections
	conns    map[string]*remotingConn
	opaque   int32
	requests []*remoting.Command // from brokers
}

type remotingConn struct {
	socket  net.Conn
	waiting map[int32]chan *remoting.Command
}

func newRemotingClient(c *cell, l *link, n *testNode) *remotingClient {
	return &remotingClient{
		ctx: c.bed.ctx, link: l, nameServer: n.address("ROCKETMQ"), topicName: c.topic(), version: rocketMQ531,
		addresses: map[string]string{}, conns: map[string]*remotingConn{},
	}
}

// refreshRoute fetches the route. After an error, the old one stays in use.
func (c *remotingClient) refreshRoute() error {
	request := remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", c.topicName).
		Field(remoting.PartitionsField, "true") // for the ledger only
	response, err := c.call(c.nameServer, request)
	if err != nil {
		return err
	}
	var route struct {
		BrokerDatas []struct {
			BrokerName  string
			BrokerAddrs map[string]string
		}
		QueueDatas []struct {
			BrokerName                    string
			ReadQueueNums, WriteQueueNums int32
		}
	}
	if err := remoting.DecodeResponse(response.Body, &route); err != nil {
		return err
	}
	var numbers map[string][]int32
	field, _ := response.Fields.Get(remoting.PartitionsField)
	if err := json.Unmarshal([]byte(cmp.Or(field, "{}")), &numbers); err != nil {
		return err
	}
	for _, b := range route.BrokerDatas {
		c.addresses[b.BrokerName] = b.BrokerAddrs["0"]
	}
	c.readable, c.writable, c.partitions = nil, nil, map[messageQueue]int32{}
	for _, data := range route.QueueDatas {
		for id := range max(data.ReadQueueNums, data.WriteQueueNums) {
			q := messageQueue{Topic: c.topicName, Broker: data.BrokerName, QueueID: id}
			if id < data.ReadQueueNums {
				c.readable = append(c.readable, q)
			}
			if id < data.WriteQueueNums {
				c.writable = append(c.writable, q)
			}
			if int(id) < len(numbers[q.Broker]) {
				c.partitions[q] = numbers[q.Broker][id]
			}
		}
	}
	slices.SortFunc(c.readable, messageQueue.Compare)
	slices.SortFunc(c.writable, messageQueue.Compare)
	return nil
}

// callBroker sends a request to a broker. Clients before 5.0 do not name the broker.
func (c *remotingClient) callBroker(
	broker string, r *remoting.Command, accepted ...remoting.ResponseCode,
) (*remoting.Command, error) {
	if c.version >= rocketMQ500 {
		r.Field("bname", broker)
	}
	return c.call(c.addresses[broker], r, accepted...)
}

// call returns an error unless the response code is Success or is in accepted. A one-way request has no response.
func (c *remotingClient) call(
	address string, r *remoting.Command, accepted ...remoting.ResponseCode,
) (*remoting.Command, error) {
	responses, err := c.send(address, r)
	if err != nil || r.IsOneWay() {
		return nil, err
	}
	timeout := time.NewTimer(requestTimeout)
	defer timeout.Stop()
	select {
	case response, open := <-responses:
		if !open {
			return nil, errors.New("the connection was closed")
		}
		code := remoting.ResponseCode(response.Code)
		if code != remoting.Success && !slices.Contains(accepted, code) {
			return nil, fmt.Errorf("%v: %v: %s", remoting.RequestCode(r.Code), code, response.Remark)
		}
		return response, nil
	case <-timeout.C:
		return nil, fmt.Errorf("%v timed out", remoting.RequestCode(r.Code))
	}
}

func (c *remotingClient) send(address string, r *remoting.Command) (<-chan *remoting.Command, error) {
	socket, responses, err := c.register(address, r)
	if err != nil {
		return nil, err
	}
	r.Language, r.Version = remoting.LanguageJava, c.version
	if c.user != "" {
		r.Sign(c.user, userPassword)
	}
	return responses, writeCommand(socket, r)
}

// register connects if necessary, and gives a request its id and the channel for its response.
func (c *remotingClient) register(address string, r *remoting.Command) (net.Conn, chan *remoting.Command, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	conn := c.conns[address]
	if conn == nil {
		socket, err := c.link.Dial(c.ctx, address)
		if err != nil {
			return nil, nil, err
		}
		conn = &remotingConn{socket: socket, waiting: map[int32]chan *remoting.Command{}}
		c.conns[address] = conn
		go c.read(address, conn)
	}
	c.opaque++
	r.Opaque = c.opaque
	responses := make(chan *remoting.Command, 1)
	conn.waiting[r.Opaque] = responses
	return conn.socket, responses, nil
}

func writeCommand(socket net.Conn, r *remoting.Command) error {
	frame, err := remoting.AppendFrame(nil, r)
	if err == nil {
		_, err = socket.Write(append(frame, r.Body...))
	}
	return err
}

func (c *remotingClient) read(address string, conn *remotingConn) {
	for in := bufio.NewReader(conn.socket); ; {
		command, err := client.ReadCommand(in)
		if err != nil {
			break
		}
		c.mu.Lock()
		if !command.IsResponse() {
			c.requests = append(c.requests, command)
		} else if responses := conn.waiting[command.Opaque]; responses != nil {
			responses <- command
			delete(conn.waiting, command.Opaque)
		}
		c.mu.Unlock()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.conns, address)
	for _, responses := range conn.waiting {
		close(responses)
	}
}

// takeRequests returns the requests that brokers have sent since the last call.
func (c *remotingClient) takeRequests() []*remoting.Command {
	c.mu.Lock()
	defer c.mu.Unlock()
	requests := c.requests
	c.requests = nil
	return requests
}

func decodeMessages(body []byte) (messages []remoting.Message, ids []string, _ error) {
	for len(body) > 0 {
		m, rest, err := remoting.DecodeMessage(body)
		if err != nil {
			return nil, nil, err
		}
		messages, ids, body = append(messages, m), append(ids, string(m.Body)), rest
	}
	return messages, ids, nil
}
