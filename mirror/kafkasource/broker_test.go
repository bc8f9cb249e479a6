package kafkasource

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
)

const port = 9092

var ordersID = image.UUID{1}

// handler returns the response to a request. The server sets its version.
type handler func(kmsg.Request) kmsg.Response

// script holds the responses of a scripted broker, which supports no other requests.
type script map[kmsg.Key]handler

func always(response kmsg.Response) handler {
	return func(kmsg.Request) kmsg.Response { return response }
}

// codeOf returns the code of an error, or 0 for nil.
func codeOf(err *kerr.Error) int16 {
	if err == nil {
		return 0
	}
	return err.Code
}

// serve runs a test in virtual time, with a client of a scripted broker. The broker leads partition 0 of the topic
// "orders" in epoch 5, with the offsets 3 to 10. Partition 1 has no leader, and the topic "secret" is hidden.
func serve(t *testing.T, s script, test func(*testing.T, *Destination)) {
	t.Helper()
	all := script{
		kmsg.Metadata: metadata, kmsg.FindCoordinator: findCoordinator, kmsg.ListOffsets: listOffsets,
		kmsg.DescribeConfigs: configs(nil),
		kmsg.Produce:         always(&kmsg.ProduceResponse{}), // franz-go trusts only a list of versions that has it
	}
	maps.Copy(all, s)
	all[kmsg.ApiVersions] = all.versions
	bubble.Test(t, func(t *testing.T) {
		network, address := new(memnet.Network), fmt.Sprint("127.0.0.1:", port)
		listener, err := network.Listen(address)
		must.OK(t, err)
		defer listener.Close()
		var responding sync.Mutex // handlers may share their responses
		go func() {
			for {
				conn, err := listener.Accept()
				if err != nil {
					return
				}
				go all.serveConn(t, conn, &responding)
			}
		}()
		d, err := NewDestination(source.Config{Addresses: []string{address}, Dial: network.Dial, ClientID: "test"})
		must.OK(t, err)
		defer bubble.Sleep(time.Minute) // the client's goroutines end
		defer d.Close()
		test(t, d)
	})
}

func (s script) serveConn(t *testing.T, conn net.Conn, responding *sync.Mutex) {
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
		responding.Lock()
		response, err := s.respond(frame)
		responding.Unlock()
		if err != nil {
			t.Error(err)
			return
		}
		if _, err := conn.Write(response); err != nil {
			return
		}
	}
}

func (s script) respond(frame []byte) ([]byte, error) {
	in := kbin.Reader{Src: frame}
	key := kmsg.Key(in.Int16())
	request := key.Request()
	request.SetVersion(in.Int16())
	out := kbin.AppendInt32(make([]byte, 4), in.Int32())
	in.NullableString() // client id
	if request.IsFlexible() {
		kmsg.SkipTags(&in)
	}
	if err := request.ReadFrom(in.Src); err != nil || s[key] == nil {
		return nil, fmt.Errorf("unexpected %s request: %v", key.Name(), err)
	}
	response := s[key](request)
	response.SetVersion(request.GetVersion())
	if response.IsFlexible() && key != kmsg.ApiVersions {
		out = append(out, 0) // no tags
	}
	out = response.AppendTo(out)
	binary.BigEndian.PutUint32(out, uint32(len(out)-4))
	return out, nil
}

func (s script) versions(kmsg.Request) kmsg.Response {
	byName := map[kmsg.Key]int16{kmsg.OffsetFetch: 9, kmsg.OffsetCommit: 9} // later versions have topic ids
	response := kmsg.NewPtrApiVersionsResponse()
	for key := range s {
		response.ApiKeys = append(response.ApiKeys, kmsg.ApiVersionsResponseApiKey{
			ApiKey: key.Int16(), MaxVersion: cmp.Or(byName[key], key.Request().MaxVersion()),
		})
	}
	return response
}

func metadata(request kmsg.Request) kmsg.Response {
	response := &kmsg.MetadataResponse{
		Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: port}}, ControllerID: 1,
	}
	topics := request.(*kmsg.MetadataRequest).Topics
	if topics == nil {
		topics = []kmsg.MetadataRequestTopic{{Topic: new("orders")}, {Topic: new(image.OffsetsTopic)}}
	}
	for _, asked := range topics {
		t := kmsg.MetadataResponseTopic{Topic: asked.Topic, AuthorizedOperations: 1 << kmsg.ACLOperationRead}
		switch *asked.Topic {
		case "orders":
			t.TopicID = ordersID
			t.Partitions = []kmsg.MetadataResponseTopicPartition{
				{Leader: 1, LeaderEpoch: 5}, {Partition: 1, Leader: -1, ErrorCode: kerr.LeaderNotAvailable.Code},
			}
		case image.OffsetsTopic:
			t.IsInternal = true
			t.Partitions = []kmsg.MetadataResponseTopicPartition{{Leader: -1}}
		case "secret", probeTopic:
			t.ErrorCode = kerr.TopicAuthorizationFailed.Code
		default:
			t.ErrorCode = kerr.UnknownTopicOrPartition.Code
		}
		response.Topics = append(response.Topics, t)
	}
	return response
}

func findCoordinator(request kmsg.Request) kmsg.Response {
	response := &kmsg.FindCoordinatorResponse{}
	for _, key := range request.(*kmsg.FindCoordinatorRequest).CoordinatorKeys {
		response.Coordinators = append(response.Coordinators,
			kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: 1, Host: "127.0.0.1", Port: port})
	}
	return response
}

func listOffsets(request kmsg.Request) kmsg.Response {
	offset := int64(10)
	asked := request.(*kmsg.ListOffsetsRequest).Topics
	if len(asked) > 0 && asked[0].Partitions[0].Timestamp == earliest {
		offset = 3
	}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{
		{Topic: "orders", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}}},
	}}
}

// configs describes every resource with max.message.bytes=1000 and further configs, or with an error.
func configs(err *kerr.Error, names ...string) handler {
	return func(request kmsg.Request) kmsg.Response {
		response := &kmsg.DescribeConfigsResponse{}
		for _, r := range request.(*kmsg.DescribeConfigsRequest).Resources {
			described := kmsg.DescribeConfigsResponseResource{
				ErrorCode: codeOf(err), ResourceType: r.ResourceType, ResourceName: r.ResourceName,
			}
			for _, name := range append([]string{"max.message.bytes"}, names...) {
				described.Configs = append(described.Configs,
					kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: new("1000")})
			}
			response.Resources = append(response.Resources, described)
		}
		return response
	}
}

// checkError checks that an error contains a text, or is nil if the text is empty.
func checkError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("the error is %v, want %q", err, want)
	}
}
