package nullbroker

import (
	"bytes"
	"context"
	"encoding/binary"
	"maps"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/message"
)

// kafkaFront serves Kafka clients.
type kafkaFront struct {
	mu        sync.Mutex // held while a request is handled
	topics    map[string]*topic
	producers int64
	log       *Log // nil if nothing is stored
}

// A topic counts the records produced to each partition.
type topic struct {
	sent  []int64
	kept  []queue       // used by the bare broker
	batch message.Batch // the largest batch received, returned to all fetches; replaced but never modified
}

// end returns a partition's end offset, rounded to whole batches.
func (t *topic) end(partition int32) int64 {
	if !t.has(partition) {
		return 0
	}
	if t.batch == nil {
		return t.sent[partition]
	}
	count := int64(t.batch.Count())
	return (t.sent[partition] + count - 1) / count * count
}

func (t *topic) has(partition int32) bool { return t != nil && uint(partition) < uint(len(t.sent)) }

// fetchVersion is the last Fetch version without sessions.
const fetchVersion = 6

func newKafka(log *Log) (*kafka.Server, error) {
	k := &kafkaFront{topics: map[string]*topic{}, log: log}
	var rows []kafka.API
	handle := func(key kmsg.Key, from, to int16, reply kafka.Handler) {
		rows = append(rows, kafka.API{Key: key, Min: from, Max: to, ReuseRequest: key == kmsg.Produce,
			Handle: func(r *kafka.Request) kafka.Reply {
				k.mu.Lock()
				defer k.mu.Unlock()
				return reply(r)
			}})
	}
	serve := func(key kmsg.Key, from, to int16, response func(*kafka.Request) kafka.Response) {
		handle(key, from, to, func(r *kafka.Request) kafka.Reply { return kafka.Now(response(r)) })
	}
	serve(kmsg.ApiVersions, 0, 3, func(*kafka.Request) kafka.Response {
		response := kmsg.NewPtrApiVersionsResponse()
		for _, row := range rows {
			response.ApiKeys = append(response.ApiKeys,
				kmsg.ApiVersionsResponseApiKey{ApiKey: int16(row.Key), MinVersion: row.Min, MaxVersion: row.Max})
		}
		return response
	})
	serve(kmsg.InitProducerID, 0, 4, func(*kafka.Request) kafka.Response {
		k.producers++
		return &kmsg.InitProducerIDResponse{ProducerID: k.producers}
	})
	serve(kmsg.Metadata, 1, 9, k.metadata)
	serve(kmsg.CreateTopics, 2, 5, k.createTopics)
	serve(kmsg.ListOffsets, 1, 6, k.listOffsets)
	handle(kmsg.Produce, 3, 9, k.produce)
	handle(kmsg.Fetch, fetchVersion, fetchVersion, k.fetch)
	table, err := kafka.NewTable(rows)
	if err != nil {
		return nil, err
	}
	return kafka.NewServer(table, kafka.Options{})
}

func (k *kafkaFront) metadata(r *kafka.Request) kafka.Response {
	request := r.Body.(*kmsg.MetadataRequest).Topics
	response := kmsg.NewPtrMetadataResponse()
	here := r.Conn.LocalAddr()
	response.ControllerID, response.Brokers = 0,
		[]kmsg.MetadataResponseBroker{{Host: here.Addr().String(), Port: int32(here.Port())}}
	var names []string
	if request == nil {
		names = slices.Collect(maps.Keys(k.topics))
	}
	for _, t := range request {
		names = append(names, *t.Topic)
	}
	replicas := []int32{0}
	for _, name := range names {
		reported := kmsg.MetadataResponseTopic{Topic: &name, ErrorCode: kerr.UnknownTopicOrPartition.Code}
		if t := k.topics[name]; t != nil {
			reported.ErrorCode = 0
			for p := range int32(len(t.sent)) {
				reported.Partitions = append(reported.Partitions, kmsg.MetadataResponseTopicPartition{
					Partition: p, LeaderEpoch: -1, Replicas: replicas, ISR: replicas,
				})
			}
		}
		response.Topics = append(response.Topics, reported)
	}
	return response
}

func (k *kafkaFront) createTopics(r *kafka.Request) kafka.Response {
	response := kmsg.NewPtrCreateTopicsResponse()
	for _, t := range r.Body.(*kmsg.CreateTopicsRequest).Topics {
		if k.topics[t.Topic] == nil {
			k.topics[t.Topic] = &topic{
				sent: make([]int64, max(t.NumPartitions, 1)), kept: make([]queue, max(t.NumPartitions, 1)),
			}
		}
		response.Topics = append(response.Topics, kmsg.CreateTopicsResponseTopic{Topic: t.Topic})
	}
	return response
}

// latest is the ListOffsets timestamp that requests a partition's end offset.
const latest = -1

func (k *kafkaFront) listOffsets(r *kafka.Request) kafka.Response {
	response := kmsg.NewPtrListOffsetsResponse()
	for _, t := range r.Body.(*kmsg.ListOffsetsRequest).Topics {
		reported := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			at := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, LeaderEpoch: -1}
			if p.Timestamp == latest {
				at.Offset = k.topics[t.Topic].end(p.Partition)
			}
			reported.Partitions = append(reported.Partitions, at)
		}
		response.Topics = append(response.Topics, reported)
	}
	return response
}

func (k *kafkaFront) produce(r *kafka.Request) kafka.Reply {
	response := kmsg.NewPtrProduceResponse()
	var last *round
	for _, sent := range r.Body.(*kmsg.ProduceRequest).Topics {
		t, reported := k.topics[sent.Topic], kmsg.ProduceResponseTopic{Topic: sent.Topic}
		for _, p := range sent.Partitions {
			at := kmsg.ProduceResponseTopicPartition{
				Partition: p.Partition, LogAppendTime: -1, ErrorCode: kerr.UnknownTopicOrPartition.Code,
			}
			if batch := message.Batch(p.Records); t.has(p.Partition) && len(batch) > message.BatchHeaderBytes {
				at.ErrorCode, at.BaseOffset = 0, t.sent[p.Partition]
				t.sent[p.Partition] += int64(batch.Count())
				if k.log != nil {
					binary.BigEndian.PutUint64(batch, uint64(at.BaseOffset))
					last = k.log.append(&t.kept[p.Partition], t.sent[p.Partition], batch, r.Memory)
				} else if len(batch) > len(t.batch) {
					t.batch = bytes.Clone(batch)
				}
			}
			reported.Partitions = append(reported.Partitions, at)
		}
		response.Topics = append(response.Topics, reported)
	}
	if last == nil {
		return kafka.Now(response)
	}
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) { return response, last.wait(ctx) })
}

// fetch responds immediately. The bare broker waits until data is available.
func (k *kafkaFront) fetch(r *kafka.Request) kafka.Reply {
	request := r.Body.(*kmsg.FetchRequest)
	if k.log == nil {
		response, _, _ := k.read(request) // fails only with a log
		return kafka.Now(response)
	}
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		for late := time.After(time.Duration(request.MaxWaitMillis) * time.Millisecond); ; {
			grown := k.log.grown.Next()
			k.mu.Lock()
			response, bytes, err := k.read(request)
			k.mu.Unlock()
			if bytes > 0 || err != nil {
				return response, err
			}
			select {
			case <-grown:
			case <-late:
				return response, nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
	})
}

// read encodes a fetch response manually, because kmsg would copy the batches. It also returns their total size.
func (k *kafkaFront) read(r *kmsg.FetchRequest) (response fetchResponse, bytes int, err error) {
	be := binary.BigEndian
	response = fetchResponse{be.AppendUint32(make([]byte, 4), uint32(len(r.Topics)))} // after the throttle time
	for _, request := range r.Topics {
		t := k.topics[request.Topic]
		head := append(be.AppendUint16(nil, uint16(len(request.Topic))), request.Topic...)
		response = append(response, be.AppendUint32(head, uint32(len(request.Partitions))))
		for _, p := range request.Partitions {
			var batches [][]byte
			if k.log == nil || !t.has(p.Partition) {
				batches = t.repeat(&p)
			} else if batches, err = k.log.read(&t.kept[p.Partition], p.FetchOffset, math.MaxInt,
				int64(p.PartitionMaxBytes)); err != nil {
				return nil, 0, err
			}
			end, size := t.end(p.Partition), 0
			for _, b := range batches {
				size += len(b)
			}
			head := be.AppendUint16(be.AppendUint32(nil, uint32(p.Partition)), 0)
			// high watermark, last stable offset
			head = be.AppendUint64(be.AppendUint64(head, uint64(end)), uint64(end))
			// log start offset, no aborted transactions
			head = be.AppendUint32(be.AppendUint64(head, 0), 0)
			response, bytes = append(append(response, be.AppendUint32(head, uint32(size))), batches...), bytes+size
		}
	}
	return response, bytes, nil
}

// offsetBytes is the size of a batch's base offset, which the checksum does not cover.
const offsetBytes = 8

// repeat returns as many copies of the topic's batch as fit in the fetch.
func (t *topic) repeat(p *kmsg.FetchRequestTopicPartition) (pieces [][]byte) {
	end, size := t.end(p.Partition), 0
	for at := p.FetchOffset; at < end &&
		(size == 0 || size+len(t.batch) <= int(p.PartitionMaxBytes)); at += int64(t.batch.Count()) {
		pieces, size = append(pieces, binary.BigEndian.AppendUint64(nil, uint64(at)), t.batch[offsetBytes:]),
			size+len(t.batch)
	}
	return pieces
}

// fetchResponse is a fetch response that implements kafka.Gatherer.
type fetchResponse net.Buffers

func (fetchResponse) Key() int16                       { return int16(kmsg.Fetch) }
func (fetchResponse) SetVersion(int16)                 {}
func (fetchResponse) IsFlexible() bool                 { return false }
func (fetchResponse) Release()                         {}
func (f fetchResponse) AppendTo(dst []byte) []byte     { return append(dst, bytes.Join(f, nil)...) }
func (f fetchResponse) Gather(head []byte) net.Buffers { return append(net.Buffers{head}, f...) }
