package differential

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupRun drives the members of one group in a scenario. Each client age uses its own group.
type groupRun struct {
	*scenarioRun
	group string
}

func (s *scenarioRun) newGroupRun(name string) groupRun {
	return groupRun{s, fmt.Sprintf("d-%s-v%d", name, s.age)}
}

// member is a group member's client-side state.
type member struct {
	id, instance string
	generation   int32
}

func (c groupRun) joinRequest(m member, protocols ...string) *kmsg.JoinGroupRequest {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group = c.group
	req.MemberID = m.id
	req.ProtocolType = "consumer"
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = 30000, 30000
	if m.instance != "" {
		req.InstanceID = kmsg.StringPtr(m.instance)
	}
	if protocols == nil {
		protocols = []string{"range"}
	}
	for _, name := range protocols {
		p := kmsg.NewJoinGroupRequestProtocol()
		p.Name, p.Metadata = name, subscription
		req.Protocols = append(req.Protocols, p)
	}
	return req
}

// subscription is an encoded consumer subscription to d-orders.
var subscription = append([]byte{0, 0, 0, 0, 0, 1, 0, 8}, "d-orders\xff\xff\xff\xff"...)

// join joins the group. From version 4 on, it retries with the member id that the broker assigns.
func (c groupRun) join(description string, m member, protocols ...string) member {
	resp, _ := c.request(description, c.joinRequest(m, protocols...)).(*kmsg.JoinGroupResponse)
	if resp != nil && resp.ErrorCode == 79 { // MEMBER_ID_REQUIRED
		m.id = resp.MemberID
		resp, _ = c.request(description+" with its id", c.joinRequest(m, protocols...)).(*kmsg.JoinGroupResponse)
	}
	if resp != nil {
		m.id, m.generation = resp.MemberID, resp.Generation
	}
	return m
}

func (c groupRun) sync(description string, m member, change func(*kmsg.SyncGroupRequest), assigned ...member) {
	req := kmsg.NewPtrSyncGroupRequest()
	req.Group = c.group
	req.MemberID = m.id
	req.Generation = m.generation
	req.ProtocolType, req.Protocol = kmsg.StringPtr("consumer"), kmsg.StringPtr("range")
	if m.instance != "" {
		req.InstanceID = kmsg.StringPtr(m.instance)
	}
	for _, a := range assigned {
		req.GroupAssignment = append(req.GroupAssignment,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: a.id, MemberAssignment: []byte("yours")})
	}
	if change != nil {
		change(req)
	}
	c.request(description, req)
}

func (c groupRun) heartbeat(description string, m member) {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group = c.group
	req.MemberID = m.id
	req.Generation = m.generation
	if m.instance != "" {
		req.InstanceID = kmsg.StringPtr(m.instance)
	}
	c.request(description, req)
}

func (c groupRun) commit(description string, m member) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = c.group
	req.MemberID = m.id
	req.Generation = m.generation
	if m.instance != "" {
		req.InstanceID = kmsg.StringPtr(m.instance)
	}
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic, t.TopicID = orders, c.broker.id(orders)
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset, p.Metadata = 5, kmsg.StringPtr("note")
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	c.request(description, req)
}

func (c groupRun) leave(description string, members ...member) {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group = c.group
	for _, m := range members {
		req.MemberID = m.id
		l := kmsg.NewLeaveGroupRequestMember()
		l.MemberID = m.id
		if m.instance != "" {
			l.InstanceID = kmsg.StringPtr(m.instance)
		}
		req.Members = append(req.Members, l)
	}
	c.request(description, req)
}

// inspect describes and lists the group, and fetches its offsets.
func (c groupRun) inspect(description string) {
	describe := kmsg.NewPtrDescribeGroupsRequest()
	describe.Groups = []string{c.group}
	c.request(description, describe)
	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Group = c.group
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = c.group
	places := []int32{0, 1}
	fetch.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: orders, Partitions: places}}
	g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: orders, TopicID: c.broker.id(orders), Partitions: places}}
	fetch.Groups = append(fetch.Groups, g)
	c.request(description, fetch)
}

func (c groupRun) remove(description string) {
	req := kmsg.NewPtrDeleteGroupsRequest()
	req.Groups = []string{c.group}
	c.request(description, req)
}

func (c groupRun) removeOffsets(description string) {
	req := kmsg.NewPtrOffsetDeleteRequest()
	req.Group = c.group
	req.Topics = []kmsg.OffsetDeleteRequestTopic{{
		Topic: orders, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}},
	},
		{Topic: empty, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}}}}
	c.request(description, req)
}

func groupScenarios() []scenario {
	return []scenario{
		{"one member", [2]int16{0, 10}, oneMember},
		{"two members", [2]int16{0, 10}, twoMembers},
		{"a static member", [2]int16{5, 10}, staticMember},
	}
}

// oneMember covers the lifecycle of a single-member group, including invalid requests.
func oneMember(s *scenarioRun) {
	c := s.newGroupRun("alone")
	m := c.join("it joins", member{}, "range", "sticky")
	c.heartbeat("heartbeat before sync", m)
	c.commit("it commits before it has synced", m)
	c.inspect("before it has synced")
	c.sync("it syncs by another protocol", m, func(r *kmsg.SyncGroupRequest) {
		r.Protocol = kmsg.StringPtr("sticky")
	}, m)
	c.sync("it syncs as another type", m, func(r *kmsg.SyncGroupRequest) {
		r.ProtocolType = kmsg.StringPtr("connect")
	}, m)
	c.sync("it syncs", m, nil, m)
	c.sync("it syncs again", m, nil)
	c.heartbeat("heartbeat", m)
	late := m
	late.generation--
	c.heartbeat("heartbeat with a stale generation", late)
	c.sync("it syncs in an old generation", late, nil)
	c.commit("it commits in an old generation", late)
	late.generation += 2
	c.heartbeat("heartbeat with a future generation", late)
	c.commit("it commits", m)
	c.commit("a non-member commits", member{generation: -1})
	c.heartbeat("heartbeat from an unknown member", member{id: "stranger", generation: m.generation})
	c.commit("an unknown member commits", member{id: "stranger", generation: m.generation})
	c.leave("an unknown member leaves", member{id: "stranger"})
	c.request("an unknown member joins", c.joinRequest(member{id: "stranger"}))
	c.request("one joins that shares no protocol", c.joinRequest(member{}, "other"))
	connect := c.joinRequest(member{})
	connect.ProtocolType = "connect"
	c.request("one joins of another type", connect)
	c.inspect("while it is stable")
	c.remove("it is deleted while it has a member")
	c.removeOffsets("offsets are deleted while it has a member")
	again := c.join("it joins again", m, "range", "sticky")
	c.sync("it syncs after that", again, nil, again)
	c.leave("it leaves", again)
	c.heartbeat("heartbeat after leaving", again)
	c.leave("it leaves once more", again)
	c.inspect("when it is empty")
	c.commit("a non-member commits to the empty group", member{generation: -1})
	c.removeOffsets("offsets are deleted of the empty group")
	c.remove("it is deleted")
	c.remove("it is deleted again")
	c.inspect("when it is gone")
}

// twoMembers covers a rebalance: a second member joins a stable group.
func twoMembers(s *scenarioRun) {
	c := s.newGroupRun("two")
	first := c.join("the first joins", member{})
	c.sync("the first syncs", first, nil, first)
	second := member{}
	if c.version(int16(kmsg.JoinGroup)) >= 4 {
		if resp, ok := c.request("the second requests an id", c.joinRequest(second)).(*kmsg.JoinGroupResponse); ok {
			second.id = resp.MemberID
		}
	}
	waiting := c.start("the second joins", c.joinRequest(second))
	for range 100 { // the rebalance begins when the join has arrived
		req := kmsg.NewPtrHeartbeatRequest()
		req.SetVersion(c.version(req.Key()))
		req.Group = c.group
		req.MemberID = first.id
		req.Generation = first.generation
		if resp, err := c.broker.request(c.ctx, req); err != nil || resp.(*kmsg.HeartbeatResponse).ErrorCode != 0 {
			break
		}
	}
	c.heartbeat("heartbeat during the rebalance", first)
	c.sync("the first syncs during the rebalance", first, nil, first)
	c.commit("the first commits during the rebalance", first)
	c.inspect("during the rebalance")
	first = c.join("the first joins again", first)
	if resp, ok := waiting().(*kmsg.JoinGroupResponse); ok {
		second.id, second.generation = resp.MemberID, resp.Generation
	}
	c.commit("the second commits before the leader has synced", second)
	following := c.start("the second syncs, before the leader", func() kmsg.Request {
		req := kmsg.NewPtrSyncGroupRequest()
		req.Group = c.group
		req.MemberID = second.id
		req.Generation = second.generation
		req.ProtocolType, req.Protocol = kmsg.StringPtr("consumer"), kmsg.StringPtr("range")
		return req
	}())
	c.sync("the leader syncs", first, nil, first, second)
	following()
	c.heartbeat("heartbeat after the rebalance", first)
	c.inspect("when the group is stable")
	c.leave("the second leaves", second)
	c.heartbeat("heartbeat after the second has left", first)
	c.leave("both leave, of whom one has left", first, second)
}

// staticMember covers a member with an instance id (KIP-345) and a second process with the same id.
func staticMember(s *scenarioRun) {
	c := s.newGroupRun("static")
	m := c.join("it joins", member{instance: "one"})
	c.sync("it syncs", m, nil, m)
	c.heartbeat("heartbeat", m)
	next := c.join("another process joins by its instance id", member{instance: "one"})
	c.heartbeat("heartbeat from the fenced process", m)
	c.sync("the first process syncs", m, nil)
	c.commit("the first process commits", m)
	c.request("the first process joins", c.joinRequest(m))
	c.sync("the second process syncs", next, nil, next)
	c.commit("the second process commits", next)
	c.heartbeat("heartbeat from an unknown instance", member{id: next.id, instance: "two", generation: next.generation})
	c.inspect("with a static member")
	c.leave("the first process leaves", m)
	c.leave("an instance leaves that is not there", member{instance: "two"})
	c.leave("an administrator removes it", member{instance: "one"})
	c.inspect("when it was removed")
}
