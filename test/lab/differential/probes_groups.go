package differential

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func groupProbes() []probe {
	return append(append(memberProbes(), offsetProbes()...), coordinatorProbes()...)
}

func coordinatorProbes() []probe {
	find := func(name string, min int16, kind int8, keys ...string) probe {
		return probe{name, func(_ *broker, version int16) kmsg.Request {
			req := kmsg.NewPtrFindCoordinatorRequest()
			req.CoordinatorType = kind
			req.CoordinatorKeys = keys
			if version < 4 && len(keys) > 0 {
				req.CoordinatorKey = keys[0]
			}
			return req
		}, min}
	}
	return []probe{
		find("groups", 0, 0, group, missing),
		find("no name", 0, 0, ""),
		find("one group twice", 4, 0, group, group),
		find("nothing", 4, 0),
		find("an unknown kind", 1, 7, group),
		find("a share group's key that is none", 6, 2, "nonsense"),
	}
}

func memberProbes() []probe {
	join := func(name string, min int16, change func(*kmsg.JoinGroupRequest)) probe {
		return probe{name, func(_ *broker, version int16) kmsg.Request {
			req := kmsg.NewPtrJoinGroupRequest()
			req.Group = versioned("d-join",
				version)
			req.SessionTimeoutMillis = 10000
			req.RebalanceTimeoutMillis = 10000
			req.ProtocolType = "consumer"
			p := kmsg.NewJoinGroupRequestProtocol()
			p.Name, p.Metadata = "range", []byte{0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff}
			req.Protocols = append(req.Protocols, p)
			change(req)
			return req
		}, min}
	}
	request := func(name string, min int16, build func() kmsg.Request) probe {
		return probe{name, func(*broker, int16) kmsg.Request { return build() }, min}
	}
	heartbeat := func(group, member string, generation int32) func() kmsg.Request {
		return func() kmsg.Request {
			req := kmsg.NewPtrHeartbeatRequest()
			req.Group = group
			req.MemberID = member
			req.Generation = generation
			return req
		}
	}
	sync := func(group, member string, generation int32) func() kmsg.Request {
		return func() kmsg.Request {
			req := kmsg.NewPtrSyncGroupRequest()
			req.Group = group
			req.MemberID = member
			req.Generation = generation
			req.ProtocolType, req.Protocol = kmsg.StringPtr("consumer"), kmsg.StringPtr("range")
			return req
		}
	}
	leave := func(group, member string) func() kmsg.Request {
		return func() kmsg.Request {
			req := kmsg.NewPtrLeaveGroupRequest()
			m := kmsg.NewLeaveGroupRequestMember()
			req.Group = group
			req.MemberID = member
			m.MemberID = member
			req.Members = append(req.Members, m)
			return req
		}
	}
	return []probe{
		join("a member without an id", 4, func(*kmsg.JoinGroupRequest) {}),
		join("an unknown member", 0, func(r *kmsg.JoinGroupRequest) { r.MemberID = "nobody" }),
		join("a short session", 0, func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 1 }),
		join("a long session", 0, func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 1 << 30 }),
		join("no group", 0, func(r *kmsg.JoinGroupRequest) { r.Group = "" }),
		join("no protocols", 0, func(r *kmsg.JoinGroupRequest) { r.Protocols = nil }),
		join("no protocol type", 0, func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "" }),
		request("an unknown member", 0, heartbeat(group, "nobody", 1)),
		request("an unknown group", 0, heartbeat(missing, "nobody", 1)),
		request("no group", 0, heartbeat("", "nobody", 1)),
		request("an unknown member", 0, sync(group, "nobody", 1)),
		request("an unknown group", 0, sync(missing, "nobody", 1)),
		request("no group", 0, sync("", "nobody", 1)),
		request("an unknown member", 0, leave(group, "nobody")),
		request("an unknown group", 0, leave(missing, "nobody")),
		request("no group", 0, leave("", "nobody")),
	}
}

func offsetProbes() []probe {
	commit := func(
		name string, min int16, offset int64, metadata string, change func(*kmsg.OffsetCommitRequest),
		places ...topicPartition,
	) probe {
		return probe{name, func(b *broker, version int16) kmsg.Request {
			req := kmsg.NewPtrOffsetCommitRequest()
			req.Group, req.Generation = versioned("d-commit", version), -1
			for _, pl := range places {
				t := kmsg.NewOffsetCommitRequestTopic()
				t.Topic, t.TopicID = pl.topic, b.id(pl.topic)
				p := kmsg.NewOffsetCommitRequestTopicPartition()
				p.Partition = pl.partition
				p.Offset = offset
				p.Metadata = &metadata
				t.Partitions = append(t.Partitions, p)
				req.Topics = append(req.Topics, t)
			}
			change(req)
			return req
		}, min}
	}
	fetch := func(name string, min int16, group string, all bool, places ...topicPartition) probe {
		return probe{name, func(b *broker, version int16) kmsg.Request {
			req := kmsg.NewPtrOffsetFetchRequest()
			req.Group = group
			g := kmsg.NewOffsetFetchRequestGroup()
			g.Group = group
			if !all {
				req.Topics, g.Topics = []kmsg.OffsetFetchRequestTopic{}, []kmsg.OffsetFetchRequestGroupTopic{}
			}
			for _, pl := range places {
				req.Topics = append(req.Topics,
					kmsg.OffsetFetchRequestTopic{Topic: pl.topic, Partitions: []int32{pl.partition}})
				g.Topics = append(g.Topics, kmsg.OffsetFetchRequestGroupTopic{
					Topic: pl.topic, TopicID: b.id(pl.topic), Partitions: []int32{pl.partition},
				})
			}
			req.Groups = append(req.Groups, g)
			return req
		}, min}
	}
	as := func(*kmsg.OffsetCommitRequest) {}
	first := topicPartition{orders, 0}
	return []probe{
		commit("from outside", 1, 3, "a note", as, first),
		commit("missing topics and partitions", 1, 3, "", as, topicPartition{missing, 0}, topicPartition{orders, 99},
			topicPartition{empty, -1}),
		commit("too much metadata", 1, 3, strings.Repeat("x", 5000), as, first),
		commit("a negative offset", 1, -1, "", as, topicPartition{orders, 1}),
		commit("an unknown member", 1, 3, "", func(r *kmsg.OffsetCommitRequest) {
			r.Generation, r.MemberID = 1, "nobody"
		}, first),
		commit("a generation without a member", 1, 3, "", func(r *kmsg.OffsetCommitRequest) {
			r.Generation = 1
		}, first),
		commit("a member of a missing group", 1, 3, "", func(r *kmsg.OffsetCommitRequest) {
			r.Group = missing
			r.Generation = 1
			r.MemberID = "nobody"
		}, first),
		commit("no group", 1, 3, "", func(r *kmsg.OffsetCommitRequest) { r.Group = "" }, first),
		commit("no topics", 1, 3, "", as),
		fetch("some", 1, group, false, first, topicPartition{orders, 1}),
		fetch("all", 2, group, true),
		fetch("no topics", 2, group, false),
		fetch("missing topics and partitions", 1, group, false, topicPartition{missing, 0}, topicPartition{orders, 99},
			topicPartition{empty, -1}),
		fetch("a missing group's", 1, missing, false, first),
		fetch("all of a missing group", 2, missing, true),
		fetch("no group's", 1, "", false, first),
	}
}
