package mirror

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"strconv"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/reverse"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
)

// swap makes the source of a promoted mirror, which is a duolog cluster, a mirror of this one; see replace.go for its
// part. It then deletes the mirror here.
func (s *Service) swap(
	ctx context.Context, img *image.Image, m *image.Mirror, primary *client.Client, r *reverse.Request,
	p *mirrorapi.ReversePlan,
) error {
	const advice = "; to copy records back instead, add --copy"
	switch {
	case r.Selects != nil || r.Finish:
		return invalid("two duolog clusters swap their roles for the whole mirror, in one step" + advice)
	case m.State != image.Promoted || len(topicsIn(img, m.Name, image.Switching)) > 0:
		return fault.New(fault.Illegal,
			"promote the whole mirror, or fail it over, before the roles are swapped"+advice)
	}
	create := &mirrorapi.Create{
		Selection: mirrorapi.Selection{Topics: m.Topics, Pattern: m.Pattern}, Exclude: m.Exclude, DryRun: r.DryRun,
		BytesPerSecond: m.BytesPerSecond, NoACLs: m.NoACLs, NoQuotas: m.NoQuotas, KeepBrokerNames: m.KeepBrokerNames,
		Registry: r.Registry,
	}
	var err error
	if create.Source, err = selfAsSource(img, m, r.Self); err != nil {
		return err
	}
	if create.Replace, err = s.copiedRanges(ctx, img, m); err != nil {
		return err
	}
	request := remoting.NewRequest(remoting.CreateMirror).Field("mirror", m.Name)
	if request.Body, err = json.Marshal(create); err != nil {
		return err
	}
	var result mirrorapi.Preflight
	response, err := primary.Call(ctx, request)
	if err == nil {
		err = json.Unmarshal(response.Body, &result)
	}
	if err != nil {
		return fault.New(fault.Illegal, "the source cannot mirror this cluster: %v. It needs the same release as this "+
			"one, a user with Alter on the cluster, and the address and credentials of this cluster (--from-%v)", err,
			m.Source.Protocol)
	}
	for _, t := range result.Topics {
		p.Topics = append(p.Topics,
			mirrorapi.PlannedReversal{Name: t.Name, Partitions: t.Partitions, Offsets: t.Offsets, Change: t.Change})
	}
	p.Groups = append(p.Groups, result.Groups...)
	p.Errors = result.Errors
	p.Warnings = result.Warnings
	if _, ok := img.MirrorRegistry(m.Name); ok && r.Registry == nil {
		p.Warnings = append(p.Warnings, "schemas are not copied to the source; give this cluster's registry with "+
			"--schema-registry")
	}
	if !result.Created || r.DryRun {
		return nil
	}
	remove := &controller.ControlMirror{Mirror: controller.RefOf(m), Do: controller.Remove, All: true}
	if err := s.propose(ctx, remove); err != nil {
		return fmt.Errorf("the source now mirrors this cluster, but the mirror here remains; repeat the command: %w",
			err)
	}
	s.Log.Info("mirror roles swapped", "mirror", m.Name, "standby", m.Source.Addresses)
	p.Applied = true
	return nil
}

// selfAsSource returns the settings with which a mirror's source connects to this cluster.
func selfAsSource(img *image.Image, m *image.Mirror, given *mirrorapi.Source) (mirrorapi.Source, error) {
	if given != nil {
		return *given, nil
	}
	self := mirrorapi.Source{Protocol: m.Source.Protocol.String()}
	listener := map[image.Origin]string{image.ByKafka: "PLAINTEXT", image.ByRocketMQ: "ROCKETMQ"}[m.Source.Protocol]
	for node := range img.Nodes() {
		if l, ok := node.Listener(listener); ok && len(self.Addresses) < image.MaxMirrorAddresses {
			self.Addresses = append(self.Addresses, net.JoinHostPort(l.Host, strconv.Itoa(l.Port)))
		}
	}
	if len(self.Addresses) == 0 || m.Source.TLS || m.Source.User != "" {
		return self, invalid("the source is a duolog cluster, which is going to mirror this one: give this cluster's "+
			"address with --from-%v, and its credentials with the --source-* flags", m.Source.Protocol)
	}
	return self, nil
}

// copiedRanges lists the offsets of the source that this cluster has.
func (s *Service) copiedRanges(ctx context.Context, img *image.Image, m *image.Mirror) ([]mirrorapi.Replaced, error) {
	var topics []*image.MirrorTopic
	var queues []message.Queue
	for t := range img.MirrorTopics(m.Name) {
		if _, exists := img.TopicByID(t.TopicID); exists {
			topics = append(topics, t)
			for i := range t.Partitions {
				queues = append(queues, queueOf(t, &t.Partitions[i]))
			}
		}
	}
	bounds, err := s.Offsets.Bounds(ctx, queues)
	if err != nil {
		return nil, err
	}
	progress, _ := s.gather(ctx, img, m.Name) // without it, the source keeps more than it has to
	var all []mirrorapi.Replaced
	for _, t := range topics {
		replaced := mirrorapi.Replaced{Name: t.SourceName}
		if t.SourceID != (image.UUID{}) {
			replaced.ID = image.FormatUUID(t.SourceID)
		}
		for i := range t.Partitions {
			p, q := &t.Partitions[i], queueOf(t, &t.Partitions[i])
			copied := mirrorapi.ReplacedPartition{
				Broker: p.Broker, Queue: p.Queue, Start: int64(bounds[q].Start), End: p.End,
			}
			if at := progress[q]; at != nil && !t.Detached {
				copied.End = at.Copied
			}
			replaced.Partitions = append(replaced.Partitions, copied)
		}
		if t.Detached && t.Forced { // it had failed, so the source's offsets may hold other records
			replaced.Partitions = nil
		}
		all = append(all, replaced)
	}
	return all, nil
}
