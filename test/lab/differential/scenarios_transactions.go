package differential

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// writer is a transactional producer in a scenario. Each client age uses its own transactional id.
type writer struct {
	*scenarioRun
	id         string
	producerID int64
	epoch      int16
}

func (s *scenarioRun) writer(name string) *writer {
	w := &writer{scenarioRun: s, id: fmt.Sprintf("d-%s-v%d", name, s.age), producerID: -1, epoch: -1}
	w.retry("the coordinator of its id", func() kmsg.Request {
		// Apache Kafka creates its transaction state topic on first use
		return &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: w.id, CoordinatorKeys: []string{w.id}}
	}, func(r kmsg.Response) int16 {
		if resp := r.(*kmsg.FindCoordinatorResponse); len(resp.Coordinators) > 0 {
			return resp.Coordinators[0].ErrorCode
		}
		return r.(*kmsg.FindCoordinatorResponse).ErrorCode
	})
	return w
}

// retriableCodes are the error codes of transient failures.
var retriableCodes = map[int16]bool{14: true, 15: true, 16: true, 51: true}

// retry repeats a request until the response is final, and records only that response, because the number of attempts
// depends on timing.
func (w *writer) retry(description string, request func() kmsg.Request, code func(kmsg.Response) int16) kmsg.Response {
	for {
		before := len(w.responses)
		resp := w.request(description, request())
		if resp == nil || !retriableCodes[code(resp)] {
			return resp
		}
		if w.ctx.Err() != nil {
			w.err = fmt.Errorf("%s: still failing with code %d", description, code(resp))
			return nil
		}
		w.responses = w.responses[:before]
		time.Sleep(20 * time.Millisecond)
	}
}

func (w *writer) init(description string, change func(*kmsg.InitProducerIDRequest)) {
	resp, _ := w.retry(description, func() kmsg.Request {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = &w.id, 60000
		if change != nil {
			change(req)
		}
		return req
	}, func(r kmsg.Response) int16 { return r.(*kmsg.InitProducerIDResponse).ErrorCode }).(*kmsg.InitProducerIDResponse)
	if resp != nil && resp.ErrorCode == 0 {
		w.producerID, w.epoch = resp.ProducerID, resp.ProducerEpoch
	}
}

// add adds partitions of a topic to the transaction. From version 4 on, it uses the inter-broker form, which can be
// verify-only.
func (w *writer) add(description string, verify bool, topic string, partitions ...int32) {
	w.retry(description, func() kmsg.Request {
		req := kmsg.NewPtrAddPartitionsToTxnRequest()
		req.TransactionalID = w.id
		req.ProducerID = w.producerID
		req.ProducerEpoch = w.epoch
		req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: partitions}}
		req.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{TransactionalID: w.id, ProducerID: w.producerID,
			ProducerEpoch: w.epoch, VerifyOnly: verify,
			Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: topic, Partitions: partitions}}}}
		return req
	}, func(r kmsg.Response) int16 {
		resp := r.(*kmsg.AddPartitionsToTxnResponse)
		if len(resp.Transactions) > 0 {
			return resp.Transactions[0].Topics[0].Partitions[0].ErrorCode
		}
		return resp.Topics[0].Partitions[0].ErrorCode
	})
}

func (w *writer) addGroup(description, group string) {
	w.retry(description, func() kmsg.Request {
		return &kmsg.AddOffsetsToTxnRequest{
			TransactionalID: w.id, ProducerID: w.producerID, ProducerEpoch: w.epoch, Group: group,
		}
	}, func(r kmsg.Response) int16 { return r.(*kmsg.AddOffsetsToTxnResponse).ErrorCode })
}

func (w *writer) end(description string, commit bool) {
	resp, _ := w.retry(description, func() kmsg.Request {
		return &kmsg.EndTxnRequest{
			TransactionalID: w.id, ProducerID: w.producerID, ProducerEpoch: w.epoch, Commit: commit,
		}
	}, func(r kmsg.Response) int16 { return r.(*kmsg.EndTxnResponse).ErrorCode }).(*kmsg.EndTxnResponse)
	if resp != nil && resp.ErrorCode == 0 && resp.Version >= 5 {
		w.producerID, w.epoch = resp.ProducerID, resp.ProducerEpoch
	}
}

func (w *writer) commitOffset(description, group string, change func(*kmsg.TxnOffsetCommitRequest)) {
	w.retry(description, func() kmsg.Request {
		req := kmsg.NewPtrTxnOffsetCommitRequest()
		req.TransactionalID = w.id
		req.Group = group
		req.ProducerID = w.producerID
		req.ProducerEpoch = w.epoch
		req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: orders, TopicID: w.broker.id(orders),
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
				{Partition: 0, Offset: 7, LeaderEpoch: -1, Metadata: kmsg.StringPtr("note")},
				{Partition: 99, LeaderEpoch: -1},
			}}}
		if change != nil {
			change(req)
		}
		return req
	}, func(r kmsg.Response) int16 {
		return r.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
	})
}

// inspect describes and lists the transaction, and fetches a group's offsets.
func (w *writer) inspect(description, group string) {
	w.request(description, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{w.id, "nobody's", ""}})
	list := kmsg.NewPtrListTransactionsRequest()
	list.ProducerIDFilters = []int64{w.producerID}
	w.request(description, list)
	if group == "" {
		return
	}
	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Group, fetch.RequireStable = group, true
	fetch.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: orders, Partitions: []int32{0, 1}}}
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group, g.Topics = group,
		[]kmsg.OffsetFetchRequestGroupTopic{{Topic: orders, TopicID: w.broker.id(orders), Partitions: []int32{0, 1}}}
	fetch.Groups = append(fetch.Groups, g)
	w.request(description, fetch)
}

// awaitCompletion waits until a transaction is complete, so that both brokers handle the next request in the same
// state.
func (w *writer) awaitCompletion() {
	for w.ctx.Err() == nil && w.err == nil {
		req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{w.id}}
		resp, err := w.broker.request(w.ctx, req)
		if err != nil {
			w.err = err
			return
		}
		switch resp.(*kmsg.DescribeTransactionsResponse).TransactionStates[0].State {
		case "PrepareCommit", "PrepareAbort":
			time.Sleep(10 * time.Millisecond)
		default:
			return
		}
	}
}

func transactionScenarios() []scenario {
	return []scenario{
		{"a transaction", [2]int16{1, 6}, oneTransaction},
		{"two producers with one id", [2]int16{1, 6}, fencedProducer},
		{"a producer that goes on", [2]int16{3, 6}, resumedProducer},
	}
}

// oneTransaction covers the lifecycle of a transactional producer, including invalid requests.
func oneTransaction(s *scenarioRun) {
	w := s.writer("txn")
	group := w.id + "-group"
	w.init("without an id", func(r *kmsg.InitProducerIDRequest) { r.TransactionalID = kmsg.StringPtr("") })
	w.init("without a time-out", func(r *kmsg.InitProducerIDRequest) { r.TransactionTimeoutMillis = 0 })
	w.init("with a time-out that is too long", func(r *kmsg.InitProducerIDRequest) {
		r.TransactionTimeoutMillis = 900_001
	})
	w.add("before it has begun", false, orders, 0)
	w.end("before it has begun", true)
	w.init("it begins", nil)
	w.inspect("when it has begun", "")
	w.end("it commits nothing", true)
	w.end("it aborts nothing", false)
	w.awaitCompletion()
	w.inspect("when it has aborted nothing", "")
	w.add("a topic that is not there", false, missing, 0)
	w.add("a partition that is not there", false, orders, 0, 99)
	if w.version(int16(kmsg.AddPartitionsToTxn)) >= 4 {
		w.add("verify before any partition is added", true, orders, 0)
	}
	w.add("two partitions", false, orders, 0, 1)
	w.add("one of them again", false, orders, 1)
	if w.version(int16(kmsg.AddPartitionsToTxn)) >= 4 {
		w.add("verify added and other partitions", true, orders, 0, 2)
	}
	w.inspect("ongoing", "")
	stranger := *w
	stranger.producerID++
	stranger.add("another producer id", false, orders, 0)
	stranger.end("another producer id", true)
	stranger = *w
	stranger.epoch++
	stranger.add("a future epoch", false, orders, 0)
	stranger.end("a future epoch", true)
	w.commitOffset("offsets before the group was added", group, nil)
	w.addGroup("a group", group)
	w.commitOffset("offsets", group, nil)
	w.commitOffset("offsets of a member that is none", group, func(r *kmsg.TxnOffsetCommitRequest) {
		r.MemberID, r.Generation = "stranger", 3
	})
	w.commitOffset("offsets of no group", "", nil)
	w.inspect("with offsets", group)
	before := *w
	w.end("it commits", true)
	w.awaitCompletion()
	w.inspect("when it has committed", group)
	again := before
	again.end("retried commit", true)
	again = before
	again.end("abort after commit", false)
	w.awaitCompletion()
	w.add("the next one", false, orders, 0)
	before = *w
	w.end("it aborts", false)
	w.awaitCompletion()
	again = before
	again.end("retried abort", false)
	again = before
	again.end("commit after abort", true)
	w.inspect("when it has aborted", group)
}

// fencedProducer starts a second producer with the same id in the middle of a transaction.
func fencedProducer(s *scenarioRun) {
	first := s.writer("fenced")
	first.init("the first begins", nil)
	first.add("the first adds", false, orders, 0)
	second := s.writer("fenced")
	second.init("the second begins", nil)
	second.inspect("when the second has begun", "")
	first.add("the first adds once more", false, orders, 0)
	first.addGroup("the first adds a group", "d-fenced-group")
	first.commitOffset("the first commits an offset", "d-fenced-group", nil)
	first.end("the first commits", true)
	first.end("the first aborts", false)
	second.add("the second adds", false, orders, 0)
	second.end("the second commits", true)
}

// resumedProducer covers an epoch bump after an error (KIP-360).
func resumedProducer(s *scenarioRun) {
	w := s.writer("resumed")
	w.init("it begins", nil)
	had := func(principal int64, epoch int16) func(*kmsg.InitProducerIDRequest) {
		return func(r *kmsg.InitProducerIDRequest) { r.ProducerID, r.ProducerEpoch = principal, epoch }
	}
	principal, epoch := w.producerID, w.epoch
	w.init("it goes on", had(principal, epoch))
	w.init("retried epoch bump", had(principal, epoch))
	w.init("a future epoch", had(principal, w.epoch+5))
	w.init("another producer id", had(principal+1, epoch))
	w.init("an id without an epoch", had(principal, -1))
	w.add("it adds", false, orders, 0)
	w.init("it goes on in the middle of a transaction", had(w.producerID, w.epoch))
	w.inspect("in the end", "")
}
