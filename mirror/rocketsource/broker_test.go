package rocketsource

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/remoting"
)

const address = "127.0.0.1:9876"

// handler returns the response to a request, or nil to leave it without one.
type handler func(r *remoting.Command) *remoting.Command

// script holds the responses of a scripted server. Other requests are rejected as unsupported.
type script map[remoting.RequestCode]handler

// server is a name server, and the master of broker-a in the cluster east.
type server struct {
	script script

	mu       sync.Mutex
	received []*remoting.Command
}

// serve runs a test in virtual time, with a client of a scripted server.
func serve(t *testing.T, s script, test func(*testing.T, *Destination, *server)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		listener, err := network.Listen(address)
		must.OK(t, err)
		defer listener.Close()
		b := &server{script: script{remoting.GetBrokerClusterInfo: listing(map[string]string{"broker-a": "east"})}}
		maps.Copy(b.script, s)
		go func() {
			for {
				conn, err := listener.Accept()
				if err != nil {
					return
				}
				go b.serveConn(t, conn)
			}
		}()
		// Nothing listens on the first address, so every test also fails over between name servers.
		d := NewDestination(source.Config{Addresses: []string{"127.0.0.1:1", address}, Dial: network.Dial})
		defer d.Close()
		test(t, d, b)
	})
}

func (s *server) serveConn(t *testing.T, conn net.Conn) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		request, err := remoting.Decode(frame)
		if err != nil {
			t.Errorf("request: %v", err)
			return
		}
		response := s.handle(request)
		if response == nil {
			continue
		}
		header, err := remoting.AppendFrame(nil, response)
		if err != nil {
			t.Errorf("response: %v", err)
			return
		}
		if _, err := conn.Write(append(header, response.Body...)); err != nil {
			return
		}
	}
}

func (s *server) handle(r *remoting.Command) *remoting.Command {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.received = append(s.received, r)
	if h := s.script[remoting.RequestCode(r.Code)]; h != nil {
		return h(r)
	}
	return r.Response(remoting.RequestCodeNotSupported, "")
}

// requests returns the received requests with a code.
func (s *server) requests(code remoting.RequestCode) []*remoting.Command {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.received), func(r *remoting.Command) bool { return r.Code != int32(code) })
}

// fieldsOf returns the values of some fields, separated by spaces.
func fieldsOf(r *remoting.Command, names ...string) string {
	var values []string
	for _, name := range names {
		value, _ := r.Fields.Get(name)
		values = append(values, value)
	}
	return strings.TrimSpace(strings.Join(values, " "))
}

func status(code remoting.ResponseCode) handler {
	return func(r *remoting.Command) *remoting.Command { return r.Response(code, "scripted") }
}

func body(text string) handler {
	return func(r *remoting.Command) *remoting.Command {
		response := r.Response(remoting.Success, "")
		response.Body = []byte(text)
		return response
	}
}

func number(field string, value int64) handler {
	return func(r *remoting.Command) *remoting.Command {
		return r.Response(remoting.Success, "").IntField(field, value)
	}
}

// inTurn uses each handler for one request, and the last one for all further requests.
func inTurn(handlers ...handler) handler {
	return func(r *remoting.Command) *remoting.Command {
		next := handlers[0]
		if len(handlers) > 1 {
			handlers = handlers[1:]
		}
		return next(r)
	}
}

// listing lists brokers, given with their clusters.
func listing(clusters map[string]string) handler {
	var info remoting.ClusterInfo
	for name, cluster := range clusters {
		info.Brokers = append(info.Brokers,
			remoting.BrokerData{Name: name, Cluster: cluster, Addresses: map[int64]string{0: address}})
	}
	return body(string(info.Encode()))
}

// topicsOf lists topics.
func topicsOf(topics map[string]remoting.TopicConfig) handler {
	return body(string(remoting.EncodeBody(map[string]any{"topicConfigTable": topics})))
}

// writable returns the config of an ordinary topic.
func writable(queues int) remoting.TopicConfig {
	return remoting.TopicConfig{Perm: rocketfmt.PermRead | rocketfmt.PermWrite, ReadQueues: queues, WriteQueues: queues}
}

// queue serves pulls from a queue that holds messages from an offset on. Each was born at 1000 plus its offset.
func queue(start int64, messages ...remoting.Message) handler {
	host := netip.MustParseAddrPort(address)
	return func(r *remoting.Command) *remoting.Command {
		from, end := r.Reader().Int64("queueOffset"), start+int64(len(messages))
		response := r.Response(remoting.PullNotFound, "")
		next := from
		if from < start || from > end {
			response.Code = int32(remoting.PullOffsetMoved)
		}
		for limit := min(end, from+r.Reader().Int64("maxMsgNums")); from >= start && next < limit; next++ {
			m := messages[next-start]
			m.Topic = "orders"
			m.QueueOffset = next
			m.BornTime = 1000 + next
			m.BornHost, m.StoreHost = host, host
			response.Code = int32(remoting.Success)
			response.Body, _ = m.AppendTo(response.Body) // small messages always encode
		}
		return response.IntField("minOffset", start).IntField("maxOffset", end).IntField("nextBeginOffset", next)
	}
}

// checkError checks that an error contains a text, or is nil if the text is empty.
func checkError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Fatalf("the error is %v, want %q", err, want)
	}
}
