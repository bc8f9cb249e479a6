package pairwise

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// kafkaClient holds the connections and the metadata of a scripted Kafka client of one topic. franz-go's consumer does
// not fit: its goroutines cannot be paused, and wait for mutexes during a rebalance, which stops virtual time.
type kafkaClient struct {
	ctx            context.Context
	link           *link
	clientID, user string
	topicName      string
	versions       *kversion.Versions
	longPoll       time.Duration

	bootstrap *kafkaConn
	brokers   map[int32]*kafkaConn
	topicID   [16]byte
	leaders   map[int32]kmsg.MetadataResponseTopicPartition
	metadata  schedule
}

// metadataAge is five minutes in the Java client. Producers write to an added partition before either time has passed.
const metadataAge = 30 * time.Second

var latestVersions = kversion.Stable()

func newKafkaClient(c *cell, l *link, n *testNode, topic, user string) *kafkaClient {
	k := &kafkaClient{
		ctx: c.bed.ctx, link: l, clientID: "consumer", user: user, topicName: topic, versions: latestVersions,
		longPoll: c.longPoll(), brokers: map[int32]*kafkaConn{},
	}
	k.bootstrap = &kafkaConn{client: k, address: n.address("PLAINTEXT")}
	if user != "" {
		k.bootstrap.address = n.address("SASL_PLAINTEXT")
	}
	return k
}

func (k *kafkaClient) connTo(host string, port int32) *kafkaConn {
	return &kafkaConn{client: k, address: net.JoinHostPort(host, itoa(int(port)))}
}

// refreshMetadata fetches the metadata if it is old or has been invalidated.
func (k *kafkaClient) refreshMetadata() error {
	if !k.metadata.due(metadataAge) {
		return nil
	}
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &k.topicName}}}
	response, err := request.RequestWith(k.ctx, k.bootstrap)
	if err == nil {
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
	}
	if err != nil {
		return k.invalidate(fmt.Errorf("metadata: %w", err))
	}
	for _, b := range response.Brokers {
		if k.brokers[b.NodeID] == nil {
			k.brokers[b.NodeID] = k.connTo(b.Host, b.Port)
		}
	}
	k.topicID, k.leaders = response.Topics[0].TopicID, map[int32]kmsg.MetadataResponseTopicPartition{}
	for _, p := range response.Topics[0].Partitions {
		k.leaders[p.Partition] = p
	}
	return nil
}

// invalidate makes the next poll refresh the metadata if err is not nil, and returns err.
func (k *kafkaClient) invalidate(err error) error {
	if err != nil {
		k.metadata = schedule{}
	}
	return err
}

// byLeader groups partitions by their leader, and also returns the leaders.
func (k *kafkaClient) byLeader(partitions []int32) (leaders []int32, led map[int32][]int32) {
	led = map[int32][]int32{}
	for _, number := range partitions {
		if p, ok := k.leaders[number]; ok && k.brokers[p.Leader] != nil {
			led[p.Leader] = append(led[p.Leader], number)
		} else {
			k.metadata = schedule{}
		}
	}
	return slices.Sorted(maps.Keys(led)), led
}

// listOffset returns the first offset of a partition for the timestamp -2, and its end for -1.
func (k *kafkaClient) listOffset(partition int32, timestamp int64) (int64, error) {
	leaders, _ := k.byLeader([]int32{partition})
	if len(leaders) == 0 {
		return 0, kerr.LeaderNotAvailable
	}
	request, p := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = partition, timestamp
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: k.topicName, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}},
	}
	response, err := request.RequestWith(k.ctx, k.brokers[leaders[0]])
	if err != nil {
		return 0, k.invalidate(err)
	}
	listed := response.Topics[0].Partitions[0]
	return listed.Offset, k.invalidate(kerr.ErrorForCode(listed.ErrorCode))
}

// fetch reads from positions, passes the values to deliver, and advances the positions unless that fails. It removes
// the positions that are out of range, and returns their partitions.
func (k *kafkaClient) fetch(positions map[int32]int64, deliver func([]string) error) (outOfRange []int32, _ error) {
	leaders, led := k.byLeader(slices.Sorted(maps.Keys(positions)))
	responses := concurrently(leaders, func(leader int32) (*kmsg.FetchResponse, error) {
		request, topic := kmsg.NewPtrFetchRequest(), kmsg.FetchRequestTopic{Topic: k.topicName, TopicID: k.topicID}
		request.MaxWaitMillis, request.MinBytes = int32(k.longPoll.Milliseconds()), 1
		for _, number := range led[leader] {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = number, positions[number], 1<<20
			p.CurrentLeaderEpoch = k.leaders[number].LeaderEpoch
			topic.Partitions = append(topic.Partitions, p)
		}
		request.Topics = append(request.Topics, topic)
		return request.RequestWith(k.ctx, k.brokers[leader])
	})
	var errs []error
	for _, r := range responses {
		if r.err != nil {
			errs = append(errs, k.invalidate(r.err))
			continue
		}
		for _, topic := range r.value.Topics {
			for i := range topic.Partitions {
				p := &topic.Partitions[i]
				records, next, err := decodeRecords(p, positions[p.Partition])
				if errors.Is(err, kerr.OffsetOutOfRange) {
					delete(positions, p.Partition)
					outOfRange = append(outOfRange, p.Partition)
				}
				if err != nil {
					errs = append(errs, k.invalidate(fmt.Errorf("fetch of partition %d: %w", p.Partition, err)))
					continue
				}
				if err := deliver(valuesOf(records)); err != nil {
					return outOfRange, err
				}
				positions[p.Partition] = next
			}
		}
	}
	return outOfRange, errors.Join(errs...)
}

func decodeRecords(p *kmsg.FetchResponseTopicPartition, from int64) (_ []*kgo.Record, next int64, _ error) {
	if len(p.RecordBatches) == 0 {
		return nil, from, kerr.ErrorForCode(p.ErrorCode)
	}
	options := kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadUncommitted()}
	fetched, next := kgo.ProcessFetchPartition(options, p, kgo.DefaultDecompressor(), nil)
	return fetched.Records, next, fetched.Err
}

func valuesOf(records []*kgo.Record) (values []string) {
	for _, r := range records {
		values = append(values, string(r.Value))
	}
	return values
}

// kafkaConn is a connection with one request at a time. It connects on demand, and implements kmsg.Requestor.
type kafkaConn struct {
	client  *kafkaClient
	address string
	socket  net.Conn
	served  map[int16]int16 // the highest version of each API
}

func (c *kafkaConn) Request(ctx context.Context, request kmsg.Request) (response kmsg.Response, err error) {
	if c.socket == nil {
		err = c.connect(ctx)
	}
	if err == nil {
		response, err = c.exchange(request)
	}
	if err != nil && c.socket != nil {
		_ = c.socket.Close() // closing a pipe cannot fail
		c.socket = nil
	}
	return response, err
}

func (c *kafkaConn) connect(ctx context.Context) (err error) {
	c.socket, err = c.client.link.Dial(ctx, c.address)
	if err != nil {
		return err
	}
	c.served = map[int16]int16{}
	response, err := c.exchange(kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return err
	}
	for _, api := range response.(*kmsg.ApiVersionsResponse).ApiKeys {
		c.served[api.ApiKey] = api.MaxVersion
	}
	if c.client.user == "" {
		return nil
	}
	if _, err := c.exchange(&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}); err != nil {
		return err
	}
	credentials := "\x00" + c.client.user + "\x00" + userPassword
	response, err = c.exchange(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(credentials)})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.(*kmsg.SASLAuthenticateResponse).ErrorCode)
}

func (c *kafkaConn) exchange(request kmsg.Request) (kmsg.Response, error) {
	known, _ := c.client.versions.LookupMaxKeyVersion(request.Key())
	request.SetVersion(min(known, request.MaxVersion(), c.served[request.Key()]))
	if err := c.socket.SetDeadline(time.Now().Add(rebalanceTimeout + requestTimeout)); err != nil {
		return nil, err
	}
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.client.clientID))
	if _, err := c.socket.Write(formatter.AppendRequest(nil, request, 1)); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(c.socket, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c.socket, frame); err != nil {
		return nil, err
	}
	response, header := request.ResponseKind(), 4
	if response.IsFlexible() {
		header++ // no tagged fields
	}
	return response, response.ReadFrom(frame[header:])
}

// topicReader reads all partitions of a topic from their first records, without a group.
type topicReader struct {
	*kafkaClient
	positions map[int32]int64
}

func newTopicReader(c *cell, n *testNode, topic string) *topicReader {
	client := newKafkaClient(c, &link{Network: &c.bed.network}, n, topic, "")
	return &topicReader{kafkaClient: client, positions: map[int32]int64{}}
}

func (r *topicReader) restart() {
	clear(r.positions)
	r.metadata = schedule{}
}

func (r *topicReader) read() (values []string, _ error) {
	if err := r.refreshMetadata(); err != nil {
		return nil, err
	}
	for number := range r.leaders {
		if _, known := r.positions[number]; known {
			continue
		}
		first, err := r.listOffset(number, -2)
		if err != nil {
			return nil, err
		}
		r.positions[number] = first
	}
	_, err := r.fetch(r.positions, func(fetched []string) error {
		values = append(values, fetched...)
		return nil
	})
	return values, err
}
