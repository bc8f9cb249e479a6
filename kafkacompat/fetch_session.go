package kafkacompat

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kafkacompat/fetchsession"
	"github.com/duolog/duolog/rocketcore/message"
)

// sessionsSince is the first Fetch version that supports sessions.
const sessionsSince = 7

// sessionRequest extracts the session fields of a request.
func sessionRequest(req *kmsg.FetchRequest) fetchsession.Request {
	r := fetchsession.Request{ID: req.SessionID, Epoch: req.SessionEpoch, ByID: req.Version >= 13}
	for i := range req.Topics {
		r.Count += len(req.Topics[i].Partitions)
	}
	r.Partitions = func(yield func(fetchsession.Partition, fetchsession.Params) bool) {
		for i := range req.Topics {
			t := &req.Topics[i]
			for j := range t.Partitions {
				p := &t.Partitions[j]
				key := fetchsession.Partition{
					Topic: fetchsession.Topic{Name: t.Topic, ID: t.TopicID}, Number: p.Partition,
				}
				params := fetchsession.Params{
					Offset: p.FetchOffset, MaxBytes: p.PartitionMaxBytes, Epoch: p.CurrentLeaderEpoch,
					LastEpoch: p.LastFetchedEpoch,
				}
				if !yield(key, params) {
					return
				}
			}
		}
	}
	r.Forgotten = func(yield func(fetchsession.Partition) bool) {
		for i := range req.ForgottenTopics {
			t := &req.ForgottenTopics[i]
			for _, number := range t.Partitions {
				if !yield(fetchsession.Partition{Topic: fetchsession.Topic{Name: t.Topic, ID: t.TopicID},
					Number: number}) {
					return
				}
			}
		}
	}
	return r
}

// takeMembers copies the session's partitions into the fetch.
func (x *fetch) takeMembers() {
	for m := range x.session.Members() {
		x.parts = append(x.parts, fetchPartition{
			member: m, name: m.Topic.Name, id: m.Topic.ID, sessionName: m.Topic.Known, reported: m.Error,
			number: m.Number,
			from:   message.Offset(m.Params.Offset), epoch: m.Params.Epoch, last: m.Params.LastEpoch,
			max: int(m.Params.MaxBytes),
		})
	}
}

// updateSession selects the partitions that the response includes, and records their reported state in the session.
func (x *fetch) updateSession() {
	if x.session == nil {
		return
	}
	t := x.session.BeginResponse(x.epoch, x.full)
	defer t.End()
	for i := range x.parts {
		p := &x.parts[i]
		p.member.Topic.Known = p.sessionName
		p.omitted = !t.Include(p.member, fetchsession.State{
			High: int64(p.end), Start: int64(p.start), Records: len(p.found.Batches) > 0, Must: p.err != nil ||
				p.diverged != nil || p.preferred >= 0,
			Error: readCode(p.err),
		})
	}
}
