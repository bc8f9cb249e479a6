package isolation

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

var remotingFront = front{name: "remoting", entries: remotingEntries, served: func(c *cluster) (names []string) {
	for _, code := range remoting.RequestCodes() {
		// Without ACLs for its empty names, a served request is denied or invalid. Others have a fixed response.
		got, response := c.remotingConn(tenant, 0).request(remoting.NewRequest(code))
		if remoting.ResponseCode(response.Code) != remoting.RequestCodeNotSupported &&
			!strings.Contains(got.status, "external broker") {
			names = append(names, code.String())
		}
	}
	return names
}}

// Fields that several requests share. See target.command for the variables.
const (
	onTopic  = "topic=$topic "
	onQueue  = onTopic + "queueId=0 "
	asGroup  = "consumerGroup=$group "
	sendV1   = onQueue + "producerGroup=p bornTimestamp=1 "
	sendV2   = "a=p b=$topic e=0 g=1 n=$broker "
	pulling  = "queueId=0 queueOffset=0 maxMsgNums=9 sysFlag=4 commitOffset=0 suspendTimeoutMillis=0 subscription=* "
	popping  = asGroup + onQueue + "maxMsgNums=1 invisibleTime=1800000 pollTime=0 initMode=0 "
	finding  = "key=qzkey maxNum=9 beginTimestamp=0 endTimestamp=9000000000000 "
	orderKey = "namespace=" + route.OrderNamespace + " key=$topic "
	locks    = `{"consumerGroup":"$group","clientId":"$client",
		"mqSet":[{"topic":"$topic","brokerName":"$broker","queueId":0}]}`
	// The producer group has the name of the topic, as for gRPC producers.
	beat = `{"clientID":"$client","producerDataSet":[{"groupName":"$topic"}],"consumerDataSet":[{
		"groupName":"$group","messageModel":"CLUSTERING","subscriptionDataSet":[{"topic":"$topic","subString":"*"}]}]}`
)

func remotingEntries() []entry {
	const notConnected = "is not connected|replies must be sent"
	entries := []entry{
		rocket(remoting.SendMessage, denied, topic, sendV1+"body=v"),
		rocket(remoting.SendMessageV2, denied, topic, sendV2+"body=v"),
		rocket(remoting.SendBatchMessage, denied, topic,
			sendV2+"body="+string(remoting.AppendBatchItem(nil, remoting.BatchItem{Body: []byte("v")}))),
		rocket(remoting.SendReplyMessage, denied, topic, sendV1+"body=v").accepting(notConnected),
		rocket(remoting.SendReplyMessageV2, denied, topic, sendV2+"body=v").accepting(notConnected),
		rocket(remoting.RecallMessage, denied, topic, onTopic+"recallHandle=$delayed").changing(),
		rocket(remoting.DeliverDelayed, denied, topic, "handle=$delayed").changing(),
		rocket(remoting.DeliverDelayed, denied, topic, onTopic).changing(),
		prepared(remoting.EndTransaction, topic, func(t *target, r *remoting.Command) {
			number, position := t.sendHalf()
			r.Field("producerGroup", "p").IntField("tranStateTableOffset", number).
				IntField("commitLogOffset", position).
				IntField("commitOrRollback", int64(rocketfmt.SysTransactionCommit))
		}),
		prepared(remoting.ResumeCheckHalfMessage, topic, func(t *target, r *remoting.Command) {
			position := t.discardHalf(message.Queue{Topic: t.target(topic, true).id})
			r.Field("msgId", rocketfmt.OffsetMessageID(netip.MustParseAddrPort(t.address(0, "ROCKETMQ")), position))
		}).byCluster(),
		rocket(remoting.ListDelayed, filtered, 0, ""),
		rocket(remoting.ListDelayed, filtered, topic, "topic=$topic").orDenied(),
		rocket(remoting.ListHalfMessages, filtered, 0, ""),
		rocket(remoting.TrimQueue, denied, topic, onQueue+"offset=1").changing(),

		rocket(remoting.PullMessage, deniedRead, topic, asGroup+onTopic+pulling),
		rocket(remoting.PullMessage, denied, group, asGroup+onTopic+pulling),
		rocket(remoting.LitePullMessage, deniedRead, topic, "consumerGroup="+route.ToolsGroup+" "+onTopic+pulling),
		rocket(remoting.PopMessage, denied, topic|group, popping).changing(),
		rocket(remoting.Notification, denied, topic|group, popping).changing(),
		rocket(remoting.PollingInfo, denied, topic|group, asGroup+onQueue),
		prepared(remoting.AckMessage, topic|group, (*target).acknowledge),
		prepared(remoting.ChangeMessageInvisibleTime, topic|group, (*target).acknowledge),
		prepared(remoting.BatchAckMessage, topic|group, func(t *target, r *remoting.Command) {
			h := t.pop()
			r.Body = remoting.EncodeBody(remoting.BatchAck{Broker: t.broker, Acks: []remoting.BatchAckEntry{{
				Group: t.group, Topic: t.topic, Retry: h.Retry, StartOffset: h.Offset, ReviveQueue: h.ReviveQueue,
				PopTime: h.PopTime, Bits: []byte{1},
			}}})
		}),
		rocket(remoting.ConsumerSendMessageBack, denied, topic|group, "group=$group offset=$position delayLevel=-1").
			changing(),
		rocket(remoting.ListLeases, filtered, 0, ""),
		rocket(remoting.HeartBeat, denied, topic|group, "body="+beat).changing(),
		rocket(remoting.UnregisterClient, denied, group, asGroup).changing(),
		rocket(remoting.LockBatchMQ, denied, topic|group, "body="+locks).changing(),
		rocket(remoting.UnlockBatchMQ, denied, topic|group, "body="+locks).changing(),
		rocket(remoting.QueryAssignment, denied, topic|group,
			`body={"consumerGroup":"$group","topic":"$topic","clientId":"$client","strategyName":"AVG"}`),

		rocket(remoting.QueryConsumerOffset, denied, topic|group, asGroup+onQueue),
		rocket(remoting.UpdateConsumerOffset, denied, topic|group, asGroup+onQueue+"commitOffset=1").changing(),
		rocket(remoting.InvokeBrokerToResetOffset, denied, topic|group, onTopic+"group=$group timestamp=-1").changing(),
		rocket(remoting.CloneGroupOffset, denied, topic|group, onTopic+"srcGroup=$group destGroup=shared-copy").
			changing(),
		rocket(remoting.CloneGroupOffset, denied, group, "srcGroup=shared destGroup=$group").changing(),
		// the visible source group has an offset in the hidden topic
		rocket(remoting.CloneGroupOffset, ignored, topic, "srcGroup=shared destGroup=$group").changing(),
		rocket(remoting.GetMaxOffset, denied, topic, onQueue),
		rocket(remoting.GetMinOffset, denied, topic, onQueue),
		rocket(remoting.SearchOffsetByTimestamp, denied, topic, onQueue+"timestamp=1"),
		rocket(remoting.GetEarliestMessageStoreTime, denied, topic, onQueue),
		rocket(remoting.QueryMessage, deniedRead, topic, onTopic+finding),
		rocket(remoting.ViewMessageByID, deniedRead, topic, "offset=$position"),
		rocket(remoting.ViewMessageByID, deniedRead, topic, onTopic+"offset=$position"),
		rocket(remoting.QueryConsumeQueue, denied, topic|group, asGroup+onQueue+"index=0 count=1"),

		rocket(remoting.GetRouteInfoByTopic, denied, topic, onTopic),
		rocket(remoting.GetAllTopicListFromNameServer, filtered, 0, ""),
		rocket(remoting.GetTopicsByCluster, filtered, 0, "cluster=DefaultCluster"),
		rocket(remoting.UpdateAndCreateTopic, denied, topic, onTopic+"readQueueNums=2 writeQueueNums=2").
			changing().creating(),
		rocket(remoting.UpdateAndCreateTopicList, denied, topic,
			`body={"topicConfigList":[{"topicName":"$topic","readQueueNums":2,"writeQueueNums":2,"perm":6}]}`).
			changing().creating(),
		rocket(remoting.DeleteTopicInBroker, denied, topic, onTopic).changing(),
		rocket(remoting.DeleteTopicInNameServer, denied, topic, onTopic),
		rocket(remoting.GetTopicConfig, denied, topic, onTopic),
		rocket(remoting.GetAllTopicConfig, filtered, 0, ""),

		rocket(remoting.GetTopicStatsInfo, denied, topic, onTopic),
		rocket(remoting.GetConsumeStats, denied, topic|group, asGroup+onTopic),
		rocket(remoting.GetConsumeStats, denied, topic, asGroup+"topicList=orders;$topic"),
		rocket(remoting.GetConsumeStats, filtered, 0, asGroup),
		rocket(remoting.GetBrokerConsumeStats, filtered, 0, ""),
		rocket(remoting.GetAllConsumerOffset, filtered, 0, ""),
		rocket(remoting.GetTimerMetrics, filtered, 0, ""),
		rocket(remoting.QueryTopicConsumeByWho, denied, topic, onTopic),
		rocket(remoting.QueryTopicConsumeByWho, filtered, 0, onTopic),
		rocket(remoting.QueryTopicsByConsumer, denied, group, "group=$group"),
		rocket(remoting.QueryTopicsByConsumer, filtered, 0, "group=$group"),
		rocket(remoting.QuerySubscriptionByConsumer, denied, topic|group, onTopic+"group=$group"),
		rocket(remoting.QueryConsumeTimeSpan, denied, topic|group, onTopic+"group=$group"),
		rocket(remoting.QueryCorrectionOffset, denied, topic|group, onTopic+"compareGroup=$group"),
		rocket(remoting.ViewBrokerStatsData, denied, topic|group, "statsName=GROUP_GET_NUMS statsKey=$topic@$group").
			accepting("no traffic"),

		rocket(remoting.GetConsumerListByGroup, denied, group, asGroup),
		rocket(remoting.GetConsumerConnectionList, denied, group, asGroup),
		rocket(remoting.GetConsumerConnectionList, filtered, 0, asGroup),
		rocket(remoting.GetAllProducerInfo, filtered, 0, ""),
		rocket(remoting.GetProducerConnectionList, denied, topic, "producerGroup=$topic"),
		rocket(remoting.InvokeBrokerToGetConsumerStatus, denied, topic|group, onTopic+"group=$group"),
		rocket(remoting.GetConsumerRunningInfo, denied, group, asGroup+"clientId=$client"),
		rocket(remoting.GetConsumerRunningInfo, deniedRead, 0, asGroup+"clientId=$client"),
		rocket(remoting.ConsumeMessageDirectly, denied, topic|group,
			asGroup+"clientId=$client msgId=$id brokerName=$broker"),

		rocket(remoting.UpdateAndCreateSubscriptionGroup, denied, group, `body={"groupName":"$group"}`).changing(),
		rocket(remoting.UpdateAndCreateSubscriptionGroupList, denied, group,
			`body={"groupConfigList":[{"groupName":"$group"}]}`).changing(),
		rocket(remoting.DeleteSubscriptionGroup, denied, group, "groupName=$group cleanOffset=true").changing(),
		rocket(remoting.GetSubscriptionGroupConfig, denied, group, "group=$group"),
		rocket(remoting.GetAllSubscriptionGroupConfig, filtered, 0, ""),
		rocket(remoting.UpdateAndGetGroupForbidden, denied, topic|group, onTopic+"group=$group readable=false").
			changing(),
		rocket(remoting.SetMessageRequestMode, denied, topic|group,
			`body={"consumerGroup":"$group","topic":"$topic","mode":"POP"}`).changing().byCluster(),
		rocket(remoting.GetAllMessageRequestMode, filtered, 0, ""),
		rocket(remoting.UpdateColdDataFlowConfig, denied, group, "body=$group=1000").changing().byCluster(),
		rocket(remoting.RemoveColdDataFlowConfig, denied, group, "body=$group").changing().byCluster(),
		rocket(remoting.GetColdDataFlowInfo, filtered, 0, ""),
		rocket(remoting.PutKVConfig, denied, topic, orderKey+"value=v").changing().byCluster(),
		rocket(remoting.DeleteKVConfig, denied, topic, orderKey).changing().byCluster(),
		rocket(remoting.GetKVConfig, denied, topic, orderKey).byCluster(),
		rocket(remoting.GetKVListByNamespace, filtered, 0, "namespace="+route.OrderNamespace).byCluster(),

		rocket(remoting.AuthListACL, filtered, 0, "").exempt(),
		rocket(remoting.AuthGetACL, filtered, 0, "subject=User:"+blocked).exempt(),
		rocket(remoting.ExportRocksDBConfig, clusterOnly, 0, "configType=topics"),
		rocket(remoting.CheckClientConfig, unrelated, 0, ""),
		rocket(remoting.ListMQTTRetained, filtered, 0, "filter=#"),
		retaining(rocket(remoting.DeleteMQTTRetained, denied, 0, "mqttTopic=hidden/deleted")),
		rocket(remoting.ReleasePort, unrelated, 0, ""),
		// A backup has all data, and needs ClusterAction.
		rocket(remoting.OfferBackup, denied, 0, ""),
		rocket(remoting.ReadBackup, denied, 0, "").accepting("^(SYSTEM_ERROR|INVALID_PARAMETER)"),
		rocket(remoting.QueryMessage, filtered, 0, "topic="+deadLetters+" "+finding).accepting("QUERY_NOT_FOUND"),
		rocket(remoting.QueryMessage, filtered, 0, "topic="+route.DiscardTopic+" "+finding).accepting("QUERY_NOT_FOUND"),
		rocket(remoting.PullMessage, unrelated, 0, asGroup+"topic=RMQ_SYS_TRANS_HALF_TOPIC "+pulling),
		rocket(remoting.PullMessage, unrelated, 0, asGroup+"topic=SCHEDULE_TOPIC_XXXX "+pulling),
		// The name of a POP retry topic is also that of another group's retry topic.
		prepared(remoting.BatchAckMessage, topic, func(t *target, r *remoting.Command) {
			r.Body = remoting.EncodeBody(remoting.BatchAck{Broker: t.broker, Acks: []remoting.BatchAckEntry{{
				Group: t.group, Topic: image.LegacyPopRetryTopic(t.group, t.topic), Retry: rocketfmt.PopRetryV1,
			}}})
		}),
	}
	for _, copies := range topicsOfCopies {
		entries = append(entries, rocket(remoting.PullMessage, filtered, 0, asGroup+"topic="+copies+" "+pulling).
			accepting("NO_MATCHED_MESSAGE"))
	}
	for _, code := range []remoting.RequestCode{
		remoting.GetBrokerClusterInfo, remoting.GetBrokerMemberGroup,
		remoting.AuthCreateUser, remoting.AuthUpdateUser, remoting.AuthDeleteUser, remoting.AuthGetUser,
		remoting.AuthListUser, remoting.AuthCreateACL, remoting.AuthUpdateACL, remoting.AuthDeleteACL,
		remoting.UpdateAndCreateACLConfig, remoting.DeleteACLConfig, remoting.GetBrokerClusterACLInfo,
		remoting.UpdateBrokerConfig, remoting.GetBrokerConfig, remoting.GetNameServerConfig,
		remoting.UpdateNameServerConfig, remoting.GetControllerConfig, remoting.UpdateControllerConfig,
		remoting.SetCommitLogReadMode, remoting.ControllerGetMetadataInfo, remoting.ControllerGetSyncStateData,
		remoting.GetBrokerEpochCache, remoting.ControllerElectMaster, remoting.CleanBrokerData,
		remoting.WipeWritePermOfBroker, remoting.AddWritePermOfBroker, remoting.CleanExpiredConsumeQueue,
		remoting.CleanUnusedTopic, remoting.DeleteExpiredCommitLog, remoting.GetSystemTopicListFromNameServer,
		remoting.GetSystemTopicListFromBroker, remoting.GetBrokerRuntimeInfo, remoting.GetBrokerHAStatus,
		remoting.GetAllDelayOffset, remoting.GetTimerCheckPoint, remoting.GetUnitTopicList,
		remoting.GetHasUnitSubTopicList, remoting.GetHasUnitSubUnunitTopicList, remoting.ListMQTTSessions,
		remoting.DescribeMirrors, remoting.CreateMirror, remoting.AlterMirror,
		remoting.DescribeMQTTSession, remoting.DeleteMQTTSession, remoting.DeleteMQTTSubscription,
	} {
		entries = append(entries, rocket(code, clusterOnly, 0, ""))
	}
	return entries
}

// rocket returns an entry for a request in the notation of target.command.
func rocket(code remoting.RequestCode, want expectation, hide scope, fields string) entry {
	return entry{
		request: code.String(), want: want, hide: hide, optionalTopic: strings.Contains(fields, "$topic"),
		build: func(t *target) call { return t.remotingCall(t.command(code, fields)) },
	}
}

// prepared returns an entry for a request that changes a message, which edit stores first.
func prepared(code remoting.RequestCode, hide scope, edit func(*target, *remoting.Command)) entry {
	return entry{request: code.String(), hide: hide, changes: true, build: func(t *target) call {
		r := t.command(code, "")
		edit(t, r)
		return t.remotingCall(r)
	}}
}

func (t *target) remotingCall(r *remoting.Command) call {
	return func(user string, node int, yield func(reply) bool) {
		got, _ := t.remotingConn(user, node).request(r)
		yield(got)
	}
}

// command builds a request from name=value pairs, with the body last. It goes to the broker of the target's topic.
func (t *target) command(code remoting.RequestCode, fields string) *remoting.Command {
	r := remoting.NewRequest(code)
	fields, body, _ := strings.Cut(t.expand(fields), "body=")
	for field := range strings.FieldsSeq(fields) {
		name, value, _ := strings.Cut(field, "=")
		r.Field(name, value)
	}
	r.Field("bname", t.broker).Body = []byte(body)
	return r
}

// expand replaces the variables in a request. $id and $position store a new message, and $delayed a delayed one.
func (t *target) expand(s string) string {
	if strings.Contains(s, "$id") || strings.Contains(s, "$position") {
		id, _ := t.send("").Fields.Get("msgId")
		_, position, err := rocketfmt.ParseOffsetMessageID(id)
		must.OK(t.t, err)
		s = strings.NewReplacer("$id", id, "$position", fmt.Sprint(position)).Replace(s)
	}
	if strings.Contains(s, "$delayed") {
		s = strings.ReplaceAll(s, "$delayed", t.sendDelayed())
	}
	return strings.NewReplacer("$topic", t.topic, "$group", t.group, "$txn", t.txn, "$broker", t.broker,
		"$client", t.client).Replace(s)
}

// requireRemoting sends a request of the setup, which refers to the topic that exists.
func (t *target) requireRemoting(code remoting.RequestCode, fields string, more ...remoting.Field) *remoting.Command {
	exact := *t
	exact.topic = t.stored.Name
	r := exact.command(code, fields)
	r.Fields = append(r.Fields, more...)
	got, response := t.remotingConn(owner, 0).request(r)
	t.require(got)
	return response
}

// send stores a message with additional properties. Its key, tag and body are marked if the topic is hidden.
func (t *target) send(properties string, more ...remoting.Field) *remoting.Command {
	mark := "plain"
	if t.hide == topic {
		mark = "qz"
	}
	t.messages++
	properties += fmt.Sprintf("KEYS\x01%skey\x02TAGS\x01%stag\x02UNIQ_KEY\x01%032X\x02", mark, mark, t.messages)
	return t.requireRemoting(remoting.SendMessage, sendV1+"body="+mark+"body",
		append(more, remoting.Field{Name: "properties", Value: properties})...)
}

// sendDelayed stores a delayed message and returns its recall handle.
func (t *target) sendDelayed() string {
	handle, _ := t.send(fmt.Sprintf("TIMER_DELIVER_MS\x01%d\x02", time.Now().Add(time.Hour).UnixMilli())).Fields.
		Get("recallHandle")
	t.encoded = t.stored.Name
	return handle
}

// sendHalf stores a transactional message.
func (t *target) sendHalf() (number, position int64) {
	fields := t.send("TRAN_MSG\x01true\x02PGROUP\x01p\x02",
		remoting.Field{Name: "sysFlag", Value: strconv.Itoa(int(rocketfmt.SysTransactionPrepared))}).Reader()
	_, position, err := rocketfmt.ParseOffsetMessageID(fields.String("msgId"))
	must.OK(t.t, err)
	return fields.Int64("queueOffset"), position
}

func (t *target) commit() {
	t.requireRemoting(remoting.UpdateConsumerOffset, asGroup+onQueue+"commitOffset=0")
	for _, n := range t.nodes { // a node looks a group up in its own replica
		bubble.Eventually(t.t, func() bool {
			store, err := n.Service().Router.CoordinatorStore(t.group)
			return err == nil && len(store.Offsets().OfGroup(t.group)) > 0
		})
	}
}

// pop leases a message to the target's group.
func (t *target) pop() rocketfmt.PopHandle {
	t.send("")
	response := t.requireRemoting(remoting.PopMessage, popping)
	m, _, err := remoting.DecodeMessage(response.Body)
	must.OK(t.t, err)
	fields := response.Reader()
	return rocketfmt.PopHandle{
		StartOffset: m.QueueOffset, PopTime: fields.Int64("popTime"), InvisibleMillis: fields.Int64("invisibleTime"),
		ReviveQueue: fields.Int32("reviveQid"), Retry: rocketfmt.PopNormal, Broker: t.broker, Offset: m.QueueOffset,
		Position: m.PhysicalOffset,
	}
}

func (t *target) acknowledge(r *remoting.Command) {
	h := t.pop()
	r.Field("consumerGroup", t.group).Field("topic", t.topic).IntField("queueId", 0).IntField("offset", h.Offset).
		Field("extraInfo", h.String()).IntField("invisibleTime", 1_800_000)
}

func (t *target) setOrderConfig() {
	t.requireRemoting(remoting.PutKVConfig, orderKey+"value=$broker:1")
}

// sendBack stores a message and reports that a group failed to consume it. A negative level makes it a dead letter.
func (t *target) sendBack(group string, level int) {
	t.requireRemoting(remoting.ConsumerSendMessageBack,
		fmt.Sprintf("group=%s offset=$position delayLevel=%d", group, level))
}

// joinRemoting connects a member of the target's group, and waits until all nodes know it.
func (t *target) joinRemoting() {
	got, _ := t.dialRemoting(owner, 0, t.topic).request(t.command(remoting.HeartBeat, "body="+beat))
	t.require(got)
	for node := range t.nodes {
		bubble.Eventually(t.t, func() bool {
			got, _ := t.remotingConn(owner, node).request(t.command(remoting.GetConsumerListByGroup, asGroup))
			return got.ok
		})
	}
}

// remotingConn is a connection that signs its requests, and responds to those of the node.
type remotingConn struct {
	user      string
	socket    net.Conn
	writing   sync.Mutex
	responses chan *remoting.Command
}

func (c *cluster) remotingConn(user string, node int) *remotingConn {
	if c.remotingConns[session{user, node}] == nil {
		c.remotingConns[session{user, node}] = c.dialRemoting(user, node, "")
	}
	return c.remotingConns[session{user, node}]
}

// dialRemoting opens a connection whose responses to the node name a subscribed topic, as those of consumers do.
func (c *cluster) dialRemoting(user string, node int, subscribed string) *remotingConn {
	socket, err := net.Dial("tcp", c.address(node, "ROCKETMQ"))
	must.OK(c.t, err)
	c.cleanup(func() { _ = socket.Close() })
	conn := &remotingConn{user: user, socket: socket, responses: make(chan *remoting.Command, 1)}
	go func() {
		defer close(conn.responses)
		for {
			switch r, err := client.ReadCommand(socket); {
			case err != nil:
				return
			case r.IsResponse():
				conn.responses <- r
			case !r.IsOneWay():
				response := r.Response(remoting.Success, "")
				response.Body = fmt.Appendf(nil, `{"messageQueueTable":{},"subscriptionSet":[{"topic":%q}]}`,
					subscribed)
				conn.write(response)
			}
		}
	}()
	return conn
}

func (k *remotingConn) write(r *remoting.Command) (sent string) {
	k.writing.Lock()
	defer k.writing.Unlock()
	frame, _ := remoting.AppendFrame(nil, r) // an error leads to a closed connection, which request reports
	frame = append(frame, r.Body...)
	_, _ = k.socket.Write(frame)
	return string(frame)
}

func (k *remotingConn) request(unsigned *remoting.Command) (reply, *remoting.Command) {
	r := *unsigned
	r.Fields = slices.Clone(r.Fields)
	r.Sign(k.user, password)
	sent := k.write(&r)
	response, ok := <-k.responses
	if !ok {
		return reply{sent: sent, status: "connection closed"}, r.Response(remoting.SystemError, "")
	}
	code := remoting.ResponseCode(response.Code)
	return reply{
		sent: sent, received: fmt.Sprint(response.Remark, response.Fields, string(response.Body)),
		status: code.String() + " " + response.Remark, ok: code == remoting.Success,
		redirected: strings.Contains(response.Remark, "refresh routes"),
		denied:     code == remoting.NoPermission && strings.Contains(response.Remark, "not authorized"),
	}, response
}
