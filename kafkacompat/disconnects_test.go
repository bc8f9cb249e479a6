package kafkacompat

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// TestMetadataListsFencedCluster: a node keeps answering while the whole cluster stops.
func TestMetadataListsFencedCluster(t *testing.T) {
	d := openServer(t, setup{})
	one, _ := d.node.Image().Node(1)
	d.node.decide(&controller.FenceNode{Node: 1, Incarnation: one.Incarnation, Fenced: true})
	c := d.dial(t)
	metadata := roundTrip(t, c, kmsg.NewPtrMetadataRequest(), 9, kmsg.NewPtrMetadataResponse())
	if len(metadata.Brokers) != 1 || metadata.Brokers[0].NodeID != 1 {
		t.Errorf("Metadata lists %+v, want node 1", metadata.Brokers)
	}
	cluster := roundTrip(t, c, kmsg.NewPtrDescribeClusterRequest(), 2, kmsg.NewPtrDescribeClusterResponse())
	if len(cluster.Brokers) != 1 || !cluster.Brokers[0].IsFenced {
		t.Errorf("DescribeCluster lists %+v, want node 1 as fenced", cluster.Brokers)
	}
}

// TestMetadataWithoutNodesCloses: clients forget a cluster that has no nodes (I-45).
func TestMetadataWithoutNodesCloses(t *testing.T) {
	d := openServer(t, setup{})
	one, _ := d.node.Image().Node(1)
	other := []image.Listener{{Name: "OTHER", Protocol: one.Listeners[0].Protocol, Host: "127.0.0.1", Port: 1}}
	d.node.decide(&controller.RegisterNode{
		ClusterID: d.node.Image().ClusterID(), Node: 1, Directory: one.Directory, Incarnation: one.Incarnation,
		Listeners: other,
	})
	c := d.dial(t)
	send(t, c, kmsg.NewPtrMetadataRequest(), 9)
	if rest, err := io.ReadAll(c); err != nil || len(rest) > 0 {
		t.Errorf("response % x, %v", rest, err)
	}
	bubble.Eventually(t, func() bool {
		return strings.Contains(d.log.String(), "has not registered an address for this listener yet")
	})
}

// disconnectReason identifies a client with ApiVersions, sends frame, and returns the log line that explains why the
// connection was closed.
func disconnectReason(t *testing.T, d *testServer, frame []byte) string {
	t.Helper()
	c := d.dial(t)
	hello := kmsg.NewPtrApiVersionsRequest()
	hello.ClientSoftwareName, hello.ClientSoftwareVersion = "testware", "1.2"
	roundTrip(t, c, hello, 3, kmsg.NewPtrApiVersionsResponse())
	if _, err := c.Write(frame); err != nil {
		t.Fatal(err)
	}
	if rest, _ := io.ReadAll(c); len(rest) > 0 { // a reset counts as a close
		t.Errorf("response % x", rest)
	}
	var line string
	bubble.Eventually(t, func() bool {
		for text := range strings.Lines(d.log.String()) {
			if strings.Contains(text, "connection closed on error") &&
				strings.Contains(text, "client="+c.LocalAddr().String()) {
				line = text
			}
		}
		return line != ""
	})
	for _, want := range []string{"level=WARN", `\"testware\" \"1.2\"`, `client id \"tester\"`} {
		if !strings.Contains(line, want) {
			t.Errorf("the log line lacks %s: %s", want, line)
		}
	}
	return line
}

// TestUnservedRequestsClose: an unsupported request, such as one for streams groups, closes the connection, as in
// Kafka. The log names the client and the request (U4).
func TestUnservedRequestsClose(t *testing.T) {
	d := openServer(t, setup{})
	all := ranges(t, setup{})
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("tester"))
	var unserved []string
	for key := int16(0); key <= kmsg.MaxKey; key++ {
		request := kmsg.RequestForKey(key)
		if request == nil {
			continue
		}
		r, ok := all[kmsg.Key(key)]
		version := int16(0)
		if kmsg.Key(key) == kmsg.ControlledShutdown {
			version = 1 // version 0 has a header of its own
		}
		switch {
		case key == int16(kmsg.ApiVersions):
			continue // always gets a response
		case !ok:
			unserved = append(unserved, kmsg.NameForKey(key))
		case r[1] < request.MaxVersion():
			version = r[1] + 1
		case r[0] > 0:
			version = r[0] - 1
		default:
			continue // every version is served
		}
		request.SetVersion(version)
		want := fmt.Sprintf("unsupported request: key %d (%s)", key, kmsg.NameForKey(key))
		if ok {
			want = fmt.Sprintf("unsupported request: %s version %d, supported versions are", kmsg.NameForKey(key),
				version)
		}
		if line := disconnectReason(t, d, formatter.AppendRequest(nil, request, 7)); !strings.Contains(line, want) {
			t.Errorf("the log line lacks %q: %s", want, line)
		}
	}
	if !slices.Contains(unserved, kmsg.StreamsGroupHeartbeat.Name()) {
		t.Error("streams groups are served: this line says that they are not")
	}
}

// TestGarbageIsNamedInTheLog: the log has the client's software, id and address, and the error (U4).
func TestGarbageIsNamedInTheLog(t *testing.T) {
	d := openServer(t, setup{})
	framed := func(bytes string) []byte {
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(bytes))), bytes...)
	}
	for name, tc := range map[string]struct {
		frame []byte
		says  string
	}{
		"unknown key":  {framed("\x03\xe8\x00\x00\x00\x00\x00\x01\xff\xff"), "unsupported request: key 1000"},
		"negative key": {framed("\xff\xff\x00\x00\x00\x00\x00\x01\xff\xff"), "unsupported request: key -1"},
		"negative version": {
			framed("\x00\x03\xff\xff\x00\x00\x00\x01\xff\xff"), "Metadata version -1, supported versions are",
		},
		"cut in the body": {
			framed("\x00\x03\x00\x01\x00\x00\x00\x01\xff\xff\x00\x00\x00\x09"), "malformed request: Metadata version 1",
		},
		"cut in the head": {framed("\x00\x03\x00\x01\x00"), "malformed request: header of 5 bytes"},
		"2 GiB":           {[]byte("\x7f\xff\xff\xff"), ""},
		"negative length": {[]byte("\xff\xff\xff\xff"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			if line := disconnectReason(t, d, tc.frame); !strings.Contains(line, tc.says) {
				t.Errorf("the log line lacks %q: %s", tc.says, line)
			}
		})
	}
	t.Run("tls", func(t *testing.T) { // fails before the client can identify itself
		c := d.dial(t)
		if _, err := io.WriteString(c, "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03 and so on"); err != nil {
			t.Fatal(err)
		}
		_, _ = io.ReadAll(c)
		bubble.Eventually(t, func() bool {
			return strings.Contains(d.log.String(), "received what looks like TLS on a Kafka listener")
		})
	})
}
