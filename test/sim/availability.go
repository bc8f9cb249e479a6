package sim

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/rocketcore/message"
)

const (
	canaryTopic = "canary"
	// canaryKeys is the number of groups and transactional ids: enough to reach the coordinators of all shards.
	canaryKeys = 8
)

// availability checks that every partition, every coordinator and metadata changes work at the first attempt, for new
// clients that bootstrap from any node.
type availability struct {
	w          *World
	partitions int32 // one on each shard
	topics     int   // created so far
}

func newAvailability(w *World) *availability {
	return &availability{w: w, partitions: int32(w.profile.nodes)}
}

func (a *availability) newClient(bootstrap *node) *kafka {
	k := a.w.newKafka(canaryTopic, 99)
	k.topic, k.bootstrap = canaryTopic, addressOf(bootstrap.host, kafkaPort).String()
	return k
}

func (a *availability) prepare() bool {
	k := a.newClient(a.w.nodes()[0])
	defer k.close()
	if !a.w.awaitNodes(a.w.nodes()...) {
		return false
	}
	err := k.createTopic(a.partitions)
	if err != nil {
		a.w.violate("creating topic %s failed: %v", canaryTopic, err)
	}
	return err == nil
}

// run records a violation if an operation fails, or if it takes longer than latency for each of its requests. A
// metadata change may take metadataLag longer.
func (a *availability) run(latency, metadataLag time.Duration) {
	for i, n := range a.w.nodes() {
		k := a.newClient(n)
		try := func(description string, limit time.Duration, operation func() error) {
			began := time.Now()
			err := operation()
			if took := time.Since(began); err == nil && took > limit {
				err = fmt.Errorf("it took %v", took)
			}
			if err != nil && a.w.ctx.Err() == nil {
				a.w.violate("unavailable %v after the onset: %s, through %v: %v", failoverLimit, description, n, err)
			}
		}
		for p := range a.partitions {
			try(fmt.Sprint("partition ", p), latency, func() error { return writeAndRead(k, p) })
		}
		for key := i; key < canaryKeys+i; key++ {
			name := fmt.Sprint(canaryTopic, "-", key)
			try("the coordinator of group "+name, latency, func() error { return commitOffset(k, name) })
		}
		for key := i; key < canaryKeys; key += len(a.w.nodes()) {
			name := fmt.Sprint(canaryTopic, "-", key)
			try("the coordinator of transactional id "+name, 4*latency, func() error { return a.transact(k, name) })
		}
		try("topic creation", 2*latency+metadataLag, func() error { return a.createTopic(k) })
		k.close()
	}
}

func writeAndRead(k *kafka, partition int32) error {
	records := []message.Record{{Value: []byte(canaryTopic), Timestamp: time.Now().UnixMilli()}}
	offset, err := k.produce(partition, message.Build(records, message.BuildOptions{}))
	if err != nil {
		return err
	}
	read, err := k.fetch(partition, offset)
	if err == nil && len(read) == 0 {
		return fmt.Errorf("offset %d is not readable", offset)
	}
	return err
}

func commitOffset(k *kafka, group string) error {
	coordinator, err := k.coordinator(groupCoordinator, group)
	if err != nil {
		return err
	}
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version = 7
	r.Group = group
	r.Generation = -1
	r.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: canaryTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}}},
	}
	response, err := k.request(coordinator, r)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

// transact commits a transaction on all partitions, and waits until its markers are written.
func (a *availability) transact(k *kafka, id string) error {
	coordinator, err := k.coordinator(transactionCoordinator, id)
	if err != nil {
		return err
	}
	producer, err := initProducer(k, coordinator, id)
	if err != nil {
		return err
	}
	add := kmsg.NewPtrAddPartitionsToTxnRequest()
	add.Version, add.TransactionalID = 3, id
	add.ProducerID, add.ProducerEpoch = producer.ProducerID, producer.ProducerEpoch
	add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: canaryTopic}}
	for p := range a.partitions {
		add.Topics[0].Partitions = append(add.Topics[0].Partitions, p)
	}
	added, err := k.request(coordinator, add)
	if err != nil {
		return err
	}
	end := kmsg.NewPtrEndTxnRequest()
	end.Version = 3
	end.TransactionalID = id
	end.Commit = true
	end.ProducerID, end.ProducerEpoch = producer.ProducerID, producer.ProducerEpoch
	ended, err := k.request(coordinator, end)
	if err != nil {
		return err
	}
	_, err = initProducer(k, coordinator, id)
	return cmp.Or(kerr.ErrorForCode(added.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode),
		kerr.ErrorForCode(ended.(*kmsg.EndTxnResponse).ErrorCode), err)
}

// initProducer retries only while the previous transaction is completing.
func initProducer(k *kafka, coordinator, id string) (*kmsg.InitProducerIDResponse, error) {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.Version = 4
	r.TransactionalID = &id
	r.TransactionTimeoutMillis = 60_000
	for deadline := time.Now().Add(2 * requestTimeout); ; {
		response, err := k.request(coordinator, r)
		if err != nil {
			return nil, err
		}
		result := response.(*kmsg.InitProducerIDResponse)
		err = kerr.ErrorForCode(result.ErrorCode)
		if !errors.Is(err, kerr.ConcurrentTransactions) || time.Now().After(deadline) || !k.pause() {
			return result, err
		}
	}
}

// createTopic creates a topic as admin clients do: at the controller that the bootstrap node names.
func (a *availability) createTopic(k *kafka) error {
	r := kmsg.NewPtrMetadataRequest()
	r.Version, r.Topics = 9, []kmsg.MetadataRequestTopic{}
	response, err := k.request(k.bootstrap, r)
	if err != nil {
		return err
	}
	a.topics++
	k.bootstrap = addressOf(hostID(response.(*kmsg.MetadataResponse).ControllerID), kafkaPort).String()
	k.topic = fmt.Sprint(canaryTopic, "-", a.topics)
	return k.createTopic(a.partitions)
}
