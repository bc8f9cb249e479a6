package mirror

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/rpc"
)

// The part of a mirror that runs on a group's coordinator.

// copiedExpiry is the expiry time of a copied offset, which must not expire while the group is at the source. Any other
// commit replaces it, so it also tells, in replicated state, whether a partition has moved.
const copiedExpiry = math.MaxInt64

const offsetsPerCommit = 1000

type positionsRequest struct {
	Group string `json:"group"`
}

// positions is the state of a group in this cluster.
type positions struct {
	Offsets []position   `json:"offsets"`
	Members bool         `json:"members,omitempty"`
	Reads   []image.UUID `json:"reads,omitempty"` // the topics that its members consume
}

type position struct {
	Topic     image.UUID `json:"topic"`
	Partition int32      `json:"partition"`
	Offset    int64      `json:"offset"`
	Copied    bool       `json:"copied,omitempty"`
}

func (p *positions) byQueue() map[message.Queue]position {
	index := make(map[message.Queue]position, len(p.Offsets))
	for _, o := range p.Offsets {
		index[message.Queue{Topic: message.TopicID(o.Topic), Number: o.Partition}] = o
	}
	return index
}

func (s *Service) servePositions(ctx context.Context, _ rpc.Origin, r *positionsRequest) (p positions, _ error) {
	host, err := s.Coordinators.GroupHost(r.Group)
	if err != nil {
		return p, err
	}
	described, err := host.Describe(r.Group)
	if err != nil && !errors.Is(err, group.ErrUnknownGroup) {
		return p, err
	}
	if err := host.Barrier(ctx); err != nil {
		return p, err
	}
	img := s.Image()
	names := host.MemberTopics(r.Group)
	for _, consumer := range described.Consumers {
		names = append(names, consumer.Topics...)
	}
	for _, name := range names {
		if t, ok := img.Resolve(name); ok {
			p.Reads = append(p.Reads, t.ID)
		}
	}
	p.Members = len(described.Members)+len(described.Consumers) > 0
	for _, o := range s.Coordinators.Positions(img, host, r.Group) {
		if o.Offset >= 0 && !offsets.IsAdded(o.Offset, o.Metadata) {
			p.Offsets = append(p.Offsets,
				position{image.UUID(o.Queue.Topic), o.Queue.Number, int64(o.Offset), o.Expires == copiedExpiry})
		}
	}
	return p, nil
}

// offsetsRequest asks a group's coordinator to store copied offsets.
type offsetsRequest struct {
	Group   string         `json:"group"`
	Offsets []copiedOffset `json:"offsets"`
}

type copiedOffset struct {
	Topic     image.UUID `json:"topic"`
	Partition int32      `json:"partition"`
	Offset    int64      `json:"offset"`
	Metadata  []byte     `json:"metadata,omitempty"`
	Previous  int64      `json:"previous"` // the offset that it is meant to replace, or -1
}

type offsetsResponse struct {
	Members bool `json:"members,omitempty"` // members consume some of the topics, whose offsets were not stored
	Ahead   bool `json:"ahead,omitempty"`   // some offsets were not stored, because they are higher here
}

// serveOffsets stores offsets whatever other topics the group's members consume. It lowers only the offsets that the
// manager has seen.
func (s *Service) serveOffsets(ctx context.Context, from rpc.Origin, r *offsetsRequest) (out offsetsResponse, _ error) {
	current, err := s.servePositions(ctx, from, &positionsRequest{r.Group})
	if err != nil {
		return out, err
	}
	store, err := s.Router.CoordinatorStore(r.Group)
	if err != nil {
		return out, err
	}
	committed := current.byQueue()
	var changed []rocketcore.CommittedOffset
	for _, o := range r.Offsets {
		q := message.Queue{Topic: message.TopicID(o.Topic), Number: o.Partition}
		switch here, exists := committed[q]; {
		case slices.Contains(current.Reads, o.Topic):
			out.Members = true
		case exists && here.Offset > o.Offset && here.Offset != o.Previous:
			out.Ahead = true
		default: // without an epoch, consumers do not validate the offset
			changed = append(changed, rocketcore.CommittedOffset{
				Queue: q, Offset: message.Offset(o.Offset), LeaderEpoch: -1, Metadata: string(o.Metadata),
				Expires: copiedExpiry,
			})
		}
	}
	for part := range slices.Chunk(changed, offsetsPerCommit) {
		c := offsets.Committer{Image: s.Image(), Store: store, Change: rocketcore.NewChange(0)}
		for _, o := range part {
			c.Commit(r.Group, o)
		}
		if err := store.Records().Write(ctx, c.Change); err != nil {
			return out, err
		}
	}
	return out, nil
}
