package stats

import (
	"fmt"
	"net/netip"
	"strconv"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/mqttcompat"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/protocol/wire"
)

// Client is a connection to a client listener.
type Client struct {
	Node      int32  `json:"node"`
	Address   string `json:"address"`
	Listener  string `json:"listener"`
	Protocol  string `json:"protocol"`
	Principal string `json:"principal"`        // of the connection; signatures apply to single requests
	Signer    string `json:"signer,omitempty"` // principal that signed a RocketMQ client's heartbeat
	ClientID  string `json:"clientId"`
	Software  string `json:"software"`
	Version   string `json:"version"`
	Since     int64  `json:"since"` // ms
}

// Listener is a client listener.
type Listener struct {
	*wire.Listener
	Name     string
	Protocol config.Protocol
}

// eachConn calls visit for every client connection to this node.
func (s *Collector) eachConn(visit func(Listener, *wire.Conn)) {
	for _, l := range s.node.Listeners() {
		for _, conn := range l.Conns() {
			visit(l, conn)
		}
	}
}

func (s *Collector) disconnect(address netip.AddrPort) (closed []Client) {
	s.eachConn(func(_ Listener, conn *wire.Conn) {
		if conn.RemoteAddr() == address {
			conn.Close(nil)
			closed = append(closed, Client{Address: address.String()})
		}
	})
	return closed
}

func (s *Collector) clients() (all []Client) {
	heartbeats := s.registry.Connected()
	short := func(s string) string { return fmt.Sprintf("%.255s", s) } // these values are client-controlled
	s.eachConn(func(l Listener, conn *wire.Conn) {
		principal, state := conn.Identity()
		c := Client{
			Node: s.node.Options().NodeID, Address: conn.RemoteAddr().String(), Listener: l.Name, Protocol: "rocketmq",
			Principal: principal, Since: conn.Opened().UnixMilli(),
		}
		switch l.Protocol {
		case config.Kafka:
			c.Protocol = "kafka"
		case config.GRPC:
			c.Protocol = "grpc"
		case config.MQTT:
			c.Protocol = "mqtt"
		}
		if k, ok := state.(*kafka.Conn); ok {
			name, version := k.Software()
			c.ClientID = short(k.ClientID())
			c.Software = short(name)
			c.Version = short(version)
		} else if m, ok := state.(mqttcompat.Client); ok {
			c.ClientID = short(m.ID)
			c.Software = "MQTT"
			c.Version = m.Version.String()
		} else if info, ok := heartbeats[conn.RemoteAddr()]; ok {
			c.ClientID = short(info.ID)
			c.Software = short(info.Language)
			c.Version = strconv.Itoa(int(info.Version))
			if info.Principal != principal {
				c.Signer = info.Principal
			}
		}
		all = append(all, c)
	})
	return all
}
