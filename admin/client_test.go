package admin

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/internal/testing/must"
)

// fakeBroker serves requests with respond until the test ends. It advertises itself as node 1.
func fakeBroker(t *testing.T, respond func(r kmsg.Request) kmsg.Response) string {
	t.Helper()
	var one sync.Mutex // serializes calls to respond
	return loopback.Serve(t, func(socket net.Conn) {
		serveFake(socket, func(r kmsg.Request) kmsg.Response {
			one.Lock()
			defer one.Unlock()
			response := respond(r)
			if metadata, ok := response.(*kmsg.MetadataResponse); ok {
				address := socket.LocalAddr().(*net.TCPAddr)
				metadata.ControllerID = 1
				metadata.Brokers = []kmsg.MetadataResponseBroker{
					{NodeID: 1, Host: address.IP.String(), Port: int32(address.Port)},
				}
			}
			return response
		})
	})
}

func serveFake(socket net.Conn, respond func(r kmsg.Request) kmsg.Response) {
	for {
		var size [4]byte
		if _, err := io.ReadFull(socket, size[:]); err != nil {
			return
		}
		frame := make([]byte, binary.BigEndian.Uint32(size[:]))
		if _, err := io.ReadFull(socket, frame); err != nil {
			return
		}
		r := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		r.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		correlation := frame[4:8]
		body := frame[8:]
		if r.Key() != 18 || r.GetVersion() > 0 {
			body = body[2+binary.BigEndian.Uint16(body):] // client id
		}
		if r.IsFlexible() {
			body = body[1:]
		}
		if err := r.ReadFrom(body); err != nil {
			return
		}
		response := respond(r)
		if response == nil {
			return
		}
		response.SetVersion(r.GetVersion())
		out := append([]byte{0, 0, 0, 0}, correlation...)
		if response.IsFlexible() && response.Key() != 18 {
			out = append(out, 0)
		}
		out = response.AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if _, err := socket.Write(out); err != nil {
			return
		}
	}
}

// versions returns an ApiVersions response with the newest version of every API.
func versions() kmsg.Response {
	response := kmsg.NewPtrApiVersionsResponse()
	for key := range int16(100) {
		if r := kmsg.RequestForKey(key); r != nil {
			k := kmsg.NewApiVersionsResponseApiKey()
			k.ApiKey, k.MaxVersion = key, r.MaxVersion()
			response.ApiKeys = append(response.ApiKeys, k)
		}
	}
	return response
}

// dialTest connects to a fake broker, until the test ends.
func dialTest(t *testing.T, address string) *Client {
	t.Helper()
	c, err := Dial(t.Context(), address, "test")
	must.OK(t, err)
	t.Cleanup(c.Close)
	return c
}

func TestOperations(t *testing.T) {
	c := dialTest(t, fakeBroker(t, func(r kmsg.Request) kmsg.Response {
		switch r := r.(type) {
		case *kmsg.ApiVersionsRequest:
			return versions()
		case *kmsg.CreateTopicsRequest:
			response := kmsg.NewPtrCreateTopicsResponse()
			one := kmsg.NewCreateTopicsResponseTopic()
			one.Topic = r.Topics[0].Topic
			if one.Topic == "old" {
				one.ErrorCode, one.ErrorMessage = kerr.TopicAlreadyExists.Code, kmsg.StringPtr(`topic "old" is there`)
			}
			response.Topics = append(response.Topics, one)
			return response
		case *kmsg.MetadataRequest:
			response := kmsg.NewPtrMetadataResponse()
			for _, requested := range r.Topics {
				response.Topics = append(response.Topics,
					kmsg.MetadataResponseTopic{Topic: requested.Topic, ErrorCode: kerr.UnknownTopicOrPartition.Code})
			}
			return response
		}
		return nil // close the connection
	}))
	if err := c.CreateTopic(t.Context(), NewTopic{Name: "new"}); err != nil {
		t.Errorf("create: %v", err)
	}
	err := c.CreateTopic(t.Context(), NewTopic{Name: "old"})
	if !errors.Is(err, kerr.TopicAlreadyExists) || err.Error() != `topic "old" is there` {
		t.Errorf("create of an old one: %v", err)
	}
	if _, err = c.TopicConfigs(t.Context(), "closes"); err == nil {
		t.Error("a broker that hangs up has no configs")
	}
}

// TestNonKafkaPeer checks that a non-Kafka peer causes a clear error and no allocation of the claimed frame size.
func TestNonKafkaPeer(t *testing.T) {
	for _, test := range []struct {
		bytes string
		want  error
	}{
		{"HTTP/1.1 400 Bad Request\r\n\r\n", ErrHTTP}, {"\x00\x00\x00\x03\x00\x00\x00\x01", ErrProtocol},
		{"", ErrProtocol},
		{"\x7f\xff\xff\xff\x00\x00\x00\x01", ErrProtocol},
	} {
		address := loopback.Serve(t, func(socket net.Conn) {
			var request [8]byte
			_, _ = io.ReadFull(socket, request[:])
			_, _ = socket.Write([]byte(test.bytes))
			_ = socket.(*net.TCPConn).CloseWrite()
			_, _ = io.Copy(io.Discard, socket)
		})
		if _, err := Dial(t.Context(), address, "test"); !errors.Is(err, test.want) {
			t.Errorf("%q: %v", test.bytes, err)
		}
	}
}

func TestConnectionRefused(t *testing.T) {
	const address = "127.0.0.1:1" // no program listens on this port
	if _, err := Dial(t.Context(), address, "test"); err == nil || !strings.Contains(err.Error(), address) ||
		errors.Is(err, ErrProtocol) {
		t.Errorf("got %v", err)
	}
}

// TestLeadersChange checks that an operation retries while there is no leader and then finds the new one.
func TestLeadersChange(t *testing.T) {
	responses := 0
	c := dialTest(t, fakeBroker(t, func(r kmsg.Request) kmsg.Response {
		switch r.(type) {
		case *kmsg.ApiVersionsRequest:
			return versions()
		case *kmsg.MetadataRequest:
			return kmsg.NewPtrMetadataResponse()
		case *kmsg.DescribeQuorumRequest:
			responses++
			response := kmsg.NewPtrDescribeQuorumResponse()
			p := kmsg.NewDescribeQuorumResponseTopicPartition()
			p.LeaderID = 7
			if responses == 1 {
				p.ErrorCode, p.ErrorMessage = kerr.NotLeaderForPartition.Code, kmsg.StringPtr("there is no leader")
			}
			response.Topics = []kmsg.DescribeQuorumResponseTopic{
				{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{p}},
			}
			return response
		}
		return nil
	}))
	if q, err := c.Quorum(t.Context()); err != nil || q.Leader != 7 || responses != 2 {
		t.Errorf("after %d responses: %+v, %v", responses, q, err)
	}
	// When the context is done, the last error is returned.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := retryOnLeaderChange(ctx, time.Hour, func() error {
		return responseError(kerr.NotLeaderForPartition, "there is no leader")
	})
	if !errors.Is(err, kerr.NotLeaderForPartition) || err.Error() != "there is no leader" {
		t.Errorf("got %v", err)
	}
}
