package workload

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/protocol/wire"
)

// scripted serves one partition of topic "orders". The nth Produce request fails with script(n).
func scripted(t *testing.T, script func(number int64) *kerr.Error) string {
	var rows []kafka.API
	var requests atomic.Int64
	serve := func(key kmsg.Key, from, to int16, response func(*kafka.Request) kafka.Response) {
		rows = append(rows, kafka.API{Key: key, Min: from, Max: to, Handle: func(r *kafka.Request) kafka.Reply {
			return kafka.Now(response(r))
		}})
	}
	serve(kmsg.ApiVersions, 0, 3, func(*kafka.Request) kafka.Response {
		response := kmsg.NewPtrApiVersionsResponse()
		for _, row := range rows {
			response.ApiKeys = append(response.ApiKeys,
				kmsg.ApiVersionsResponseApiKey{ApiKey: int16(row.Key), MinVersion: row.Min, MaxVersion: row.Max})
		}
		return response
	})
	serve(kmsg.InitProducerID, 0, 4, func(*kafka.Request) kafka.Response { return &kmsg.InitProducerIDResponse{} })
	serve(kmsg.Metadata, 1, 9, func(r *kafka.Request) kafka.Response {
		here := r.Conn.LocalAddr()
		return &kmsg.MetadataResponse{
			Brokers: []kmsg.MetadataResponseBroker{{Host: here.Addr().String(), Port: int32(here.Port())}},
			Topics: []kmsg.MetadataResponseTopic{
				{Topic: new("orders"), Partitions: make([]kmsg.MetadataResponseTopicPartition, 1)},
			},
		}
	})
	serve(kmsg.Produce, 3, 9, func(*kafka.Request) kafka.Response {
		partitions := []kmsg.ProduceResponseTopicPartition{{ErrorCode: script(requests.Add(1)).Code}}
		return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Topic: "orders", Partitions: partitions}}}
	})
	table, err := kafka.NewTable(rows)
	must.OK(t, err)
	server, err := kafka.NewServer(table, kafka.Options{})
	must.OK(t, err)
	l, err := wire.Listen("127.0.0.1:0", wire.Options{Name: "KAFKA"})
	must.OK(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = l.Serve(server.Serve) }) // returns an error when closed
	t.Cleanup(func() {
		must.OK(t, l.Close(context.Background()))
		serving.Wait()
	})
	return l.Addr().String()
}

// A raw workload continues after a leader change and stops on any other error.
func TestRawLoadSurvivesLeaderChange(t *testing.T) {
	const accepted = 3 * rawRequests
	address := scripted(t, func(number int64) *kerr.Error {
		switch {
		case number <= rawRequests:
			return kerr.NotLeaderForPartition
		case number <= rawRequests+accepted:
			return &kerr.Error{}
		}
		return kerr.InvalidRecord
	})
	b, err := newKafka(&Options{
		Address: address, Topic: "orders", Size: 100, Batch: 1000, Time: time.Hour, Security: &admin.Security{},
	})
	must.OK(t, err)
	defer b.close()
	p := NewProgress()
	if _, err := b.(*kafkaBroker).writeRaw(t.Context(), p); !errors.Is(err, kerr.InvalidRecord) ||
		p.Records.Load() == 0 {
		t.Errorf("%v after %d records, want some and then %v", err, p.Records.Load(), kerr.InvalidRecord)
	}
}
