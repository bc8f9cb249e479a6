package differential

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/rocketcore/message"
)

// A topicPartition identifies a partition in a request.
type topicPartition struct {
	topic     string
	partition int32
}

func readProbes() []probe {
	return append(append(listProbes(), epochProbes()...), fetchProbes()...)
}

func listProbes() []probe {
	list := func(name string, min int16, at int64, epoch int32, isolation int8, places ...topicPartition) probe {
		return probe{name, func(b *broker, _ int16) kmsg.Request {
			req := kmsg.NewPtrListOffsetsRequest()
			req.ReplicaID, req.IsolationLevel = -1, isolation
			for _, pl := range places {
				t := kmsg.NewListOffsetsRequestTopic()
				t.Topic = pl.topic
				p := kmsg.NewListOffsetsRequestTopicPartition()
				p.Partition = pl.partition
				p.Timestamp = at
				p.CurrentLeaderEpoch = epoch
				t.Partitions = append(t.Partitions, p)
				req.Topics = append(req.Topics, t)
			}
			return req
		}, min}
	}
	first := topicPartition{orders, 0}
	return []probe{
		list("latest", 0, -1, -1, 0, first, topicPartition{empty, 0}),
		list("latest with read_committed", 2, -1, -1, 1, first),
		list("earliest", 0, -2, -1, 0, first, topicPartition{empty, 0}),
		list("the highest time", 7, -3, -1, 0, first, topicPartition{empty, 0}),
		list("the earliest local", 8, -4, -1, 0, first, topicPartition{empty, 0}),
		list("the latest tiered", 9, -5, -1, 0, first, topicPartition{empty, 0}),
		list("the earliest pending upload", 11, -6, -1, 0, first, topicPartition{empty, 0}),
		list("an unknown special time", 0, -99, -1, 0, first),
		list("the highest time in a version before it", 0, -3, -1, 0, first),
		list("by time", 0, firstTime+1500, -1, 0, first),
		list("by a time before all", 0, 1, -1, 0, first),
		list("by a time after all", 0, firstTime+1_000_000, -1, 0, first, topicPartition{empty, 0}),
		list("missing topics and partitions", 0, -1, -1, 0, topicPartition{missing, 0}, topicPartition{orders, 99},
			topicPartition{empty, -1}),
		list("the same partition twice", 0, -1, -1, 0, first, first),
		list("with an epoch of the future", 4, -1, 1000, 0, first),
	}
}

func epochProbes() []probe {
	ends := func(name string, current, requested int32, places ...topicPartition) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrOffsetForLeaderEpochRequest()
			req.ReplicaID = -1
			for _, pl := range places {
				t := kmsg.NewOffsetForLeaderEpochRequestTopic()
				t.Topic = pl.topic
				p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
				p.Partition = pl.partition
				p.CurrentLeaderEpoch = current
				p.LeaderEpoch = requested
				t.Partitions = append(t.Partitions, p)
				req.Topics = append(req.Topics, t)
			}
			return req
		}, 0}
	}
	return []probe{
		ends("epoch 0", -1, 0, topicPartition{empty, 0}, topicPartition{missing, 0}, topicPartition{orders, 99}),
		ends("an epoch of the future", -1, 1000, topicPartition{orders, 0}),
		ends("a current epoch of the future", 1000, 0, topicPartition{orders, 0}),
		ends("a negative epoch", -1, -5, topicPartition{orders, 0}),
	}
}

func fetchProbes() []probe {
	fetch := func(
		name string, min int16, places []topicPartition, change func(
			*kmsg.FetchRequest, *kmsg.FetchRequestTopicPartition,
		),
	) probe {
		return probe{name, func(b *broker, version int16) kmsg.Request {
			req := kmsg.NewPtrFetchRequest()
			req.MaxBytes, req.SessionEpoch = 1<<20, -1
			for _, pl := range places {
				t := kmsg.NewFetchRequestTopic()
				t.Topic, t.TopicID = pl.topic, b.id(pl.topic)
				p := kmsg.NewFetchRequestTopicPartition()
				p.Partition = pl.partition
				p.PartitionMaxBytes = 1 << 20
				p.CurrentLeaderEpoch = -1
				change(req, &p)
				t.Partitions = append(t.Partitions, p)
				req.Topics = append(req.Topics, t)
			}
			if len(places) == 0 {
				change(req, new(kmsg.FetchRequestTopicPartition))
			}
			return req
		}, min}
	}
	type partition = kmsg.FetchRequestTopicPartition
	plain := func(*kmsg.FetchRequest, *partition) {}
	first := []topicPartition{{orders, 0}}
	return []probe{
		fetch("from the beginning", 0, first, plain),
		fetch("from the middle of a batch", 0, first, func(_ *kmsg.FetchRequest, p *partition) { p.FetchOffset = 4 }),
		fetch("at the end", 0, first, func(_ *kmsg.FetchRequest, p *partition) { p.FetchOffset = recordCount }),
		fetch("beyond the end", 0, first, func(_ *kmsg.FetchRequest, p *partition) { p.FetchOffset = 1000 }),
		fetch("from a negative offset", 0, first, func(_ *kmsg.FetchRequest, p *partition) { p.FetchOffset = -1 }),
		fetch("of one byte", 0, first, func(r *kmsg.FetchRequest, p *partition) {
			r.MaxBytes, p.PartitionMaxBytes = 1, 1
		}),
		fetch("with read_committed", 0, first, func(r *kmsg.FetchRequest, _ *partition) { r.IsolationLevel = 1 }),
		fetch("missing topics and partitions", 0, []topicPartition{{missing, 0}, {orders, 99}, {empty, -1}}, plain),
		fetch("nothing", 0, nil, plain),
		fetch("one partition twice", 0, []topicPartition{{orders, 0}, {orders, 0}}, plain),
		fetch("with a future last fetched epoch", 12, first, func(_ *kmsg.FetchRequest, p *partition) {
			p.LastFetchedEpoch, p.FetchOffset = 1000, 3
		}),
		fetch("no bytes at all", 0, first, func(r *kmsg.FetchRequest, p *partition) {
			r.MaxBytes, p.PartitionMaxBytes = 0, 0
		}),
		fetch("a negative number of bytes", 0, first, func(r *kmsg.FetchRequest, p *partition) {
			r.MaxBytes, p.PartitionMaxBytes = -1, -1
		}),
		fetch("with an epoch of the future", 9, first, func(_ *kmsg.FetchRequest, p *partition) {
			p.CurrentLeaderEpoch = 1000
		}),
		fetch("in an unknown session", 7, first, func(r *kmsg.FetchRequest, _ *partition) {
			r.SessionID, r.SessionEpoch = 12345, 3
		}),
		fetch("in no session with a wrong epoch", 7, first, func(r *kmsg.FetchRequest, _ *partition) {
			r.SessionEpoch = 3
		}),
	}
}

func writeProbes() []probe {
	now := time.Now().UnixMilli()
	record := func(change func(r *message.Record)) []message.Record {
		r := message.Record{Timestamp: now, Key: []byte("k"), Value: []byte("v")}
		change(&r)
		return []message.Record{r}
	}
	plain := message.Build(record(func(*message.Record) {}), message.BuildOptions{})
	changed := func(change func(b []byte)) []byte {
		b := append([]byte(nil), plain...)
		change(b)
		return b
	}
	sealed := func(change func(b []byte)) []byte {
		b := changed(change)
		binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
		return b
	}
	control := message.Build(record(func(*message.Record) {}), message.BuildOptions{Control: true})
	transactional := message.Build(record(func(*message.Record) {}), message.BuildOptions{Transactional: true,
		Producer: &message.Producer{ID: 987655}})
	write := func(name string, topic string, partition int32, batch []byte, change func(*kmsg.ProduceRequest)) probe {
		return probe{name, func(b *broker, _ int16) kmsg.Request {
			req := produceTo(b, topic, partition, batch)
			change(req)
			return req
		}, 3}
	}
	as := func(*kmsg.ProduceRequest) {}
	large := message.Build(record(func(r *message.Record) { r.Value = make([]byte, 2000) }), message.BuildOptions{})
	old := message.Build(record(func(r *message.Record) { r.Timestamp = -1 }), message.BuildOptions{})
	future := message.Build(record(func(r *message.Record) { r.Timestamp = now + 48*3600*1000 }),
		message.BuildOptions{})
	zstd := message.Build(record(func(*message.Record) {}), message.BuildOptions{Codec: message.CodecZstd})
	producer := message.Build(record(func(*message.Record) {}),
		message.BuildOptions{Producer: &message.Producer{ID: 987654, Epoch: 0, Sequence: 5}})
	return []probe{
		write("a record", empty, 0, plain, as),
		write("a record with acks=1", empty, 0, plain, func(r *kmsg.ProduceRequest) { r.Acks = 1 }),
		write("acks=2", empty, 0, plain, func(r *kmsg.ProduceRequest) { r.Acks = 2 }),
		write("the broker's time", stamped, 0, plain, as),
		write("a missing topic", missing, 0, plain, as),
		write("a missing partition", empty, 99, plain, as),
		write("a negative partition", empty, -1, plain, as),
		write("no records", empty, 0, []byte{}, as),
		write("two partitions, of which one is missing", empty, 0, plain, func(r *kmsg.ProduceRequest) {
			p := kmsg.NewProduceRequestTopicPartition()
			p.Partition, p.Records = 7, plain
			r.Topics[0].Partitions = append(r.Topics[0].Partitions, p)
		}),
		write("no topics", empty, 0, plain, func(r *kmsg.ProduceRequest) { r.Topics = nil }),
		write("a control batch", empty, 0, control, as),
		write("a batch with the transactional flag", empty, 0, transactional, as),
		write("wrong offset deltas", empty, 0, sealed(func(b []byte) { b[26] = 5 }), as),
		write("a wrong number of records", empty, 0, sealed(func(b []byte) { b[60] = 5 }), as),
		write("the flag of the broker's time", empty, 0, sealed(func(b []byte) { b[22] |= 8 }), as),
		write("an unknown codec", empty, 0, sealed(func(b []byte) { b[22] |= 7 }), as),
		write("a wrong CRC", empty, 0, changed(func(b []byte) { b[len(b)-1] ^= 1 }), as),
		write("a truncated batch", empty, 0, plain[:len(plain)-3], as),
		write("two batches", empty, 0, append(append([]byte(nil), plain...), plain...), as),
		write("an unknown format", empty, 0, changed(func(b []byte) { b[16] = 9 }), as),
		write("a batch too large for the topic", small, 0, large, as),
		write("a record without a time", empty, 0, old, as),
		write("a record of the day after tomorrow", empty, 0, future, as),
		write("zstd", empty, 0, zstd, as),
		write("a producer that starts in the middle", empty, 0, producer, as),
	}
}
