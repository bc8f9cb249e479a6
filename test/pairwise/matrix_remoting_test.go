package pairwise

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
)

// errorDelay is how long a queue rests after a failed request (pullTimeDelayMillsWhenException).
const errorDelay = 3 * time.Second

// remotingMember is the part that pull and POP consumers have in common.
type remotingMember struct {
	*process
	client                      *remotingClient
	data                        remoting.ConsumerData
	route, heartbeat, rebalance schedule
	retryAt                     map[messageQueue]time.Time
}

func newRemotingMember(p *process, oldVersion int32) remotingMember {
	m := remotingMember{
		process: p, client: newRemotingClient(p.cell, p.link, p.bootNode), retryAt: map[messageQueue]time.Time{},
		data: remoting.ConsumerData{
			Group: p.group(), Type: remoting.ConsumePassively, Model: remoting.Clustering, From: remoting.ConsumeFromLast,
			Subscriptions: []remoting.SubscriptionData{{Topic: p.topic(), Expression: "*", ExpressionType: "TAG"}},
		},
	}
	m.client.user = p.user()
	if p.old() {
		m.client.version = oldVersion
	}
	return m
}

// maintain refreshes the route and sends heartbeats, each every 30 seconds.
func (m *remotingMember) maintain() (err error) {
	if m.route.due(30 * time.Second) {
		err = m.client.refreshRoute()
	}
	if !m.heartbeat.due(30 * time.Second) {
		return err
	}
	for broker := range m.client.addresses {
		r := remoting.NewRequest(remoting.HeartBeat)
		r.Body = remoting.EncodeBody(remoting.Heartbeat{ClientID: m.clientID, Consumers: []remoting.ConsumerData{m.data}})
		_, failed := m.client.callBroker(broker, r)
		err = errors.Join(err, failed)
	}
	return err
}

func (m *remotingMember) request(code remoting.RequestCode, q messageQueue) *remoting.Command {
	return remoting.NewRequest(code).Field("consumerGroup", m.group()).Field("topic", q.Topic).
		IntField("queueId", int64(q.QueueID))
}

// ready omits the queues that rest after an error.
func (m *remotingMember) ready(queues []messageQueue) []messageQueue {
	return slices.DeleteFunc(slices.Clone(queues), func(q messageQueue) bool { return time.Now().Before(m.retryAt[q]) })
}

func (m *remotingMember) leave() {
	for broker := range m.client.addresses {
		r := remoting.NewRequest(remoting.UnregisterClient).Field("clientID", m.clientID).
			Field("consumerGroup", m.group())
		_, _ = m.client.callBroker(broker, r) // the process ends in any case
	}
}

type pullMode int

const (
	pushMode      pullMode = iota // DefaultMQPushConsumer with a concurrent listener
	orderlyMode                   // with an orderly listener, which locks its queues
	broadcastMode                 // with MessageModel.BROADCASTING, which stores offsets in a local file
	assignMode                    // DefaultLitePullConsumer, whose application assigns each queue that it ever sees
)

// pullMember is a consumer that pulls, with CONSUME_FROM_LAST_OFFSET. The old version is RocketMQ 4.9.
type pullMember struct {
	remotingMember
	mode            pullMode
	offsets         map[messageQueue]int64 // of the queues that the member holds
	lockedAt        map[messageQueue]time.Time
	persist, relock schedule
}

func startPull(mode pullMode) func(*process) member {
	return func(p *process) member {
		m := &pullMember{
			remotingMember: newRemotingMember(p, rocketMQ494), mode: mode, offsets: map[messageQueue]int64{},
			lockedAt: map[messageQueue]time.Time{},
		}
		switch mode {
		case broadcastMode:
			m.data.Model = remoting.Broadcasting
		case assignMode:
			m.data.Type, m.data.Subscriptions = remoting.ConsumeActively, nil
		}
		if p.offsetFile == nil {
			p.offsetFile = map[messageQueue]int64{}
		}
		return m
	}
}

func (m *pullMember) poll() error {
	return m.inEitherOrder(m.consume, func() error {
		err := errors.Join(m.maintain(), m.serveRequests())
		if m.rebalance.due(20 * time.Second) {
			err = errors.Join(err, m.rebalanceQueues())
		}
		if m.mode == orderlyMode && m.relock.due(20*time.Second) {
			for q := range m.offsets {
				err = errors.Join(err, m.lock(q))
			}
		}
		if m.persist.due(5 * time.Second) {
			for q := range m.offsets {
				err = errors.Join(err, m.store(q))
			}
		}
		return err
	})
}

// serveRequests handles the requests of brokers (class ClientRemotingProcessor).
func (m *pullMember) serveRequests() error {
	for _, r := range m.client.takeRequests() {
		switch remoting.RequestCode(r.Code) {
		case remoting.NotifyConsumerIDsChanged:
			m.rebalance = schedule{}
		case remoting.ResetConsumerClientOffset:
			table, err := remoting.DecodeQueueOffsets(r.Body, "offsetTable")
			if err != nil {
				return err
			}
			for q, offset := range table {
				if _, held := m.offsets[q]; held && m.mode != assignMode {
					m.offsets[q] = offset
					m.release(q)
				}
			}
		}
	}
	return nil
}

// rebalanceQueues releases and takes queues (class RebalanceImpl).
func (m *pullMember) rebalanceQueues() error {
	wanted, err := m.allocate()
	if err != nil {
		return err
	}
	for q := range m.offsets {
		if !slices.Contains(wanted, q) && m.mode != assignMode {
			m.release(q)
		}
	}
	for _, q := range wanted {
		if _, held := m.offsets[q]; !held {
			err = errors.Join(err, m.take(q))
		}
	}
	return err
}

func (m *pullMember) allocate() (mine []messageQueue, _ error) {
	all := m.client.readable
	if m.mode == broadcastMode || m.mode == assignMode || len(all) == 0 {
		return all, nil
	}
	request := remoting.NewRequest(remoting.GetConsumerListByGroup).Field("consumerGroup", m.group())
	response, err := m.client.callBroker(all[m.random.IntN(len(all))].Broker, request)
	if err != nil {
		return nil, err
	}
	var list remoting.ConsumerList
	if err := remoting.DecodeBody(response.Body, &list); err != nil {
		return nil, err
	}
	slices.Sort(list.IDs)
	for i, q := range all {
		if list.IDs[i%len(list.IDs)] == m.clientID {
			mine = append(mine, q)
		}
	}
	return mine, nil
}

// take starts to consume a queue at the stored offset, or at its end if there is none.
func (m *pullMember) take(q messageQueue) error {
	if m.mode == orderlyMode {
		if err := m.lock(q); err != nil {
			m.rebalance = schedule{}
			return err
		}
	}
	if offset, ok := m.offsetFile[q]; ok {
		m.offsets[q] = offset
		return nil
	}
	var response *remoting.Command
	var err error
	if m.mode != broadcastMode {
		response, err = m.client.callBroker(q.Broker, m.request(remoting.QueryConsumerOffset, q), remoting.QueryNotFound)
	}
	if err == nil && (response == nil || remoting.ResponseCode(response.Code) == remoting.QueryNotFound) {
		request := remoting.NewRequest(remoting.GetMaxOffset).Field("topic", q.Topic).
			IntField("queueId", int64(q.QueueID))
		response, err = m.client.callBroker(q.Broker, request)
	}
	if err != nil {
		return err
	}
	m.offsets[q] = response.Reader().Int64("offset")
	m.logf("queue %d of %s starts at offset %d", q.QueueID, q.Broker, m.offsets[q])
	return nil
}

// release stores the offset of a queue, and stops consuming it until the next rebalance. The client only logs errors.
func (m *pullMember) release(q messageQueue) {
	_ = m.store(q)
	if m.mode == orderlyMode {
		_, _ = m.client.callBroker(q.Broker, m.lockRequest(remoting.UnlockBatchMQ, q))
	}
	delete(m.offsets, q)
	m.rebalance = schedule{}
}

func (m *pullMember) store(q messageQueue) error {
	if m.mode == broadcastMode {
		m.offsetFile[q] = m.offsets[q]
		return nil
	}
	r := m.request(remoting.UpdateConsumerOffset, q).IntField("commitOffset", m.offsets[q])
	r.Flag |= remoting.FlagOneWay
	_, err := m.client.callBroker(q.Broker, r)
	return err
}

func (m *pullMember) lockRequest(code remoting.RequestCode, q messageQueue) *remoting.Command {
	r := remoting.NewRequest(code)
	r.Body = remoting.EncodeBody(remoting.QueueLocks{ClientID: m.clientID, Group: m.group(), Queues: []messageQueue{q}})
	return r
}

func (m *pullMember) lock(q messageQueue) error {
	response, err := m.client.callBroker(q.Broker, m.lockRequest(remoting.LockBatchMQ, q))
	if err != nil {
		return err
	}
	var locked remoting.LockedQueues
	if err := remoting.DecodeBody(response.Body, &locked); err != nil {
		return err
	}
	if len(locked.Queues) == 0 {
		delete(m.lockedAt, q)
		return errors.New("a queue lock was not granted")
	}
	m.lockedAt[q] = time.Now()
	return nil
}

func (m *pullMember) consume() error {
	queues := m.ready(slices.SortedFunc(maps.Keys(m.offsets), messageQueue.Compare))
	if m.mode == orderlyMode {
		queues = slices.DeleteFunc(queues,
			func(q messageQueue) bool { return time.Since(m.lockedAt[q]) > 30*time.Second })
	}
	var errs []error
	for i, r := range concurrently(queues, m.pull) {
		q := queues[i]
		if r.err != nil {
			m.retryAt[q] = r.arrived.Add(errorDelay)
			errs = append(errs, r.err)
			continue
		}
		_, ids, err := decodeMessages(r.value.Body)
		if err == nil {
			err = m.deliver(ids)
		}
		if err != nil {
			return err
		}
		m.offsets[q] = r.value.Reader().Int64("nextBeginOffset")
		if remoting.ResponseCode(r.value.Code) == remoting.PullOffsetMoved {
			m.logf("the offset in queue %d of %s is moved to %d", q.QueueID, q.Broker, m.offsets[q])
			if m.mode != assignMode {
				m.release(q)
			}
		}
	}
	return errors.Join(errs...)
}

func (m *pullMember) pull(q messageQueue) (*remoting.Command, error) {
	r, flags, commit := m.request(remoting.PullMessage, q), remoting.PullSuspend, int64(0)
	switch {
	case m.mode == assignMode:
		flags |= remoting.PullSubscription | remoting.PullLite
		r.Field("subscription", "*")
	case m.mode != broadcastMode && m.offsets[q] > 0:
		flags |= remoting.PullCommitOffset
		commit = m.offsets[q]
	}
	r.IntField("queueOffset", m.offsets[q]).IntField("maxMsgNums", 32).IntField("sysFlag", int64(flags)).
		IntField("commitOffset", commit).IntField("suspendTimeoutMillis", m.longPoll().Milliseconds()).
		IntField("subVersion", 0).Field("expressionType", "TAG")
	return m.client.callBroker(q.Broker, r,
		remoting.PullNotFound, remoting.PullRetryImmediately, remoting.PullOffsetMoved)
}

func (m *pullMember) leave() {
	for q := range m.offsets {
		m.release(q)
	}
	m.remotingMember.leave()
}

// popMember is a push consumer with broker-side rebalancing in POP mode. The old version is RocketMQ 5.0.
type popMember struct {
	remotingMember
	assigned []messageQueue
}

const invisibleTime = time.Minute

func startPop(p *process) member {
	return &popMember{remotingMember: newRemotingMember(p, rocketMQ500)}
}

func (m *popMember) poll() error {
	return m.inEitherOrder(m.consume, func() error { return errors.Join(m.maintain(), m.queryAssignment()) })
}

func (m *popMember) queryAssignment() error {
	if len(m.client.readable) == 0 || !m.rebalance.due(20*time.Second) {
		return nil
	}
	r := remoting.NewRequest(remoting.QueryAssignment)
	r.Body = remoting.EncodeBody(map[string]string{
		"topic": m.topic(), "consumerGroup": m.group(), "clientId": m.clientID, "strategyName": "AVG",
		"messageModel": string(remoting.Clustering),
	})
	response, err := m.client.callBroker(m.client.readable[0].Broker, r)
	if err != nil {
		return err
	}
	var body struct {
		MessageQueueAssignments []struct{ MessageQueue messageQueue }
	}
	if err := remoting.DecodeResponse(response.Body, &body); err != nil {
		return err
	}
	m.assigned = nil
	for _, a := range body.MessageQueueAssignments {
		m.assigned = append(m.assigned, a.MessageQueue)
		if m.client.addresses[a.MessageQueue.Broker] == "" {
			m.route = schedule{}
		}
	}
	return nil
}

func (m *popMember) consume() error {
	queues := m.ready(m.assigned)
	var errs []error
	for i, r := range concurrently(queues, m.pop) {
		if r.err != nil {
			m.retryAt[queues[i]] = r.arrived.Add(errorDelay)
			errs = append(errs, r.err)
			continue
		}
		messages, ids, err := decodeMessages(r.value.Body)
		if err == nil {
			err = m.deliver(ids)
		}
		if err != nil {
			return err
		}
		for j := range messages {
			errs = append(errs, m.acknowledge(queues[i].Broker, r.value, &messages[j]))
		}
	}
	return errors.Join(errs...)
}

func (m *popMember) pop(q messageQueue) (*remoting.Command, error) {
	r := m.request(remoting.PopMessage, q).IntField("maxMsgNums", 32).
		IntField("invisibleTime", invisibleTime.Milliseconds()).IntField("pollTime", m.longPoll().Milliseconds()).
		IntField("bornTime", time.Now().UnixMilli()).IntField("initMode", remoting.PopFromMax).
		Field("expType", "TAG").Field("exp", "*").BoolField("order", false)
	return m.client.callBroker(q.Broker, r, remoting.PollingTimeout, remoting.PullNotFound)
}

func (m *popMember) acknowledge(broker string, popped *remoting.Command, message *remoting.Message) error {
	fields := popped.Reader()
	handle := rocketfmt.PopHandle{
		PopTime: fields.Int64("popTime"), InvisibleMillis: fields.Int64("invisibleTime"),
		ReviveQueue: fields.Int32("reviveQid"), Retry: rocketfmt.PopNormal, Broker: broker, QueueID: message.QueueID,
		StartOffset: message.QueueOffset, Offset: message.QueueOffset,
	}
	q := messageQueue{Topic: m.topic(), Broker: broker, QueueID: message.QueueID}
	r := m.request(remoting.AckMessage, q).Field("extraInfo", handle.String()).IntField("offset", handle.Offset)
	_, err := m.client.callBroker(broker, r)
	return err
}
