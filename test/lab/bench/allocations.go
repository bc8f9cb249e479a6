package bench

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/test/harness/node"
)

// allocated names the metrics that count the objects and bytes a node has allocated since startup.
var allocated = []string{"go_memstats_mallocs_total", "go_memstats_alloc_bytes_total"}

// measureAllocations counts the node's allocations per request. It repeats the same frame on one connection with eight
// requests in flight, so that only the steady state is counted.
func measureAllocations(ctx context.Context, s settings) error {
	const requests = 100_000
	return withNode(ctx, s, func(n *node.Node) error {
		topic, err := createTopic(ctx, n, "bench", 1)
		if err != nil {
			return err
		}
		send, err := sendFrame(topic.Topic, 1000)
		if err != nil {
			return err
		}
		for _, load := range []struct {
			name, what, address string
			frame               []byte
		}{
			{"produce", "allocated per Produce of 1000 B", n.Kafka, produceFrame(topic, 1000)},
			{"fetch", "allocated per Fetch of 10 batches of 1000 B", n.Kafka, fetchFrame(topic)},
			{"send", "allocated per SEND_MESSAGE_V2 of 1000 B", n.RocketMQ, send},
		} {
			if err := exchangeAll(ctx, load.address, load.frame, requests/5); err != nil { // warm-up
				return err
			}
			before, err := node.Metrics(ctx, n.HTTP, allocated...)
			if err != nil {
				return err
			}
			if err := exchangeAll(ctx, load.address, load.frame, requests); err != nil {
				return err
			}
			after, err := node.Metrics(ctx, n.HTTP, allocated...)
			if err != nil {
				return err
			}
			row(load.what, fmt.Sprintf("%.1f objects", (after[0]-before[0])/requests),
				fmt.Sprintf("%.0f bytes", (after[1]-before[1])/requests))
			if s.profile != "" {
				if err := s.saveAllocations(ctx, n, "allocations-"+load.name); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func createTopic(ctx context.Context, n *node.Node, name string, queues int32) (*kmsg.FetchRequestTopic, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	created, err := kadm.NewClient(client).CreateTopic(ctx, queues, 1, nil, name)
	if err != nil {
		return nil, err
	}
	return &kmsg.FetchRequestTopic{Topic: name, TopicID: created.ID}, nil
}

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench"))

func produceFrame(topic *kmsg.FetchRequestTopic, size int) []byte {
	req := kmsg.NewPtrProduceRequest()
	req.Version = 13
	req.Acks = -1
	req.TimeoutMillis = 10_000
	t := kmsg.NewProduceRequestTopic()
	t.TopicID = topic.TopicID
	p := kmsg.NewProduceRequestTopicPartition()
	p.Records = message.Build([]message.Record{{Timestamp: 1, Value: make([]byte, size)}}, message.BuildOptions{})
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return formatter.AppendRequest(nil, req, 1)
}

func fetchFrame(topic *kmsg.FetchRequestTopic) []byte {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 18
	req.MaxBytes = 1 << 20
	req.SessionEpoch = -1
	t := kmsg.NewFetchRequestTopic()
	t.TopicID = topic.TopicID
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes, p.CurrentLeaderEpoch = 10_800, -1
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return formatter.AppendRequest(nil, req, 1)
}

// sendFrame encodes a send request as the Java client does, with a JSON header.
func sendFrame(topic string, size int) ([]byte, error) {
	request := remoting.NewRequest(remoting.SendMessageV2)
	for _, f := range []remoting.Field{
		{Name: "a", Value: "bench"}, {Name: "b", Value: topic}, {Name: "c", Value: "TBW102"}, {Name: "d", Value: "4"},
		{Name: "e", Value: "0"}, {Name: "f", Value: "0"}, {Name: "g", Value: "1766000000000"}, {Name: "h", Value: "0"},
		{Name: "i", Value: "UNIQ_KEY\x017F0000010E6B18B4AAC20000000000\x02WAIT\x01true\x02"}, {Name: "j", Value: "0"},
		{Name: "k", Value: "false"}, {Name: "m", Value: "false"},
	} {
		request.Field(f.Name, f.Value)
	}
	request.Body = make([]byte, size)
	head, err := remoting.AppendFrame(nil, request)
	return append(head, request.Body...), err
}

// exchangeAll sends a frame n times and waits for n responses.
func exchangeAll(ctx context.Context, address string, frame []byte, n int) error {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // all responses have been read
	inFlight := make(chan struct{}, 8)
	sent := make(chan error, 1)
	go func() {
		for range n {
			inFlight <- struct{}{}
			if _, err := conn.Write(frame); err != nil {
				sent <- err
				return
			}
		}
		sent <- nil
	}()
	in := bufio.NewReaderSize(conn, 64<<10)
	for range n {
		var size [4]byte
		if _, err := io.ReadFull(in, size[:]); err != nil {
			return fmt.Errorf("read response: %w", err)
		}
		if _, err := in.Discard(int(binary.BigEndian.Uint32(size[:]))); err != nil {
			return err
		}
		<-inFlight
	}
	return <-sent
}

// saveAllocations saves the node's allocation profile since startup.
func (s settings) saveAllocations(ctx context.Context, n *node.Node, name string) error {
	profile, err := node.Get(ctx, n.HTTP, "/debug/pprof/allocs")
	if err != nil {
		return err
	}
	return s.writeProfile(name, profile)
}
