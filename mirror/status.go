package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

// List returns the summaries of all mirrors, by name.
func (s *Service) List(ctx context.Context) ([]mirrorapi.Summary, error) {
	all, img := []mirrorapi.Summary{}, s.current(ctx)
	for m := range img.Mirrors() {
		seen, progress, problems := s.observe(ctx, img, m)
		status := s.report(img, m, seen, progress, problems, nil)
		s.addReversal(ctx, img, m, status)
		all = append(all, status.Summary)
	}
	return all, ctx.Err()
}

// current returns the latest image. Without a metadata quorum it returns this node's, which is still informative.
func (s *Service) current(ctx context.Context) *image.Image {
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	_ = s.Barrier(ctx)
	return s.Image()
}

func find(img *image.Image, name string) (*image.Mirror, error) {
	if m, ok := img.Mirror(name); ok {
		return m, nil
	}
	return nil, fault.New(fault.NotFound, "mirror %q does not exist", fault.Clip(name))
}

// selectTopics returns the topics of a mirror that a request names, by name.
func selectTopics(img *image.Image, m *image.Mirror, s *mirrorapi.Selection) (topics []*image.MirrorTopic, _ error) {
	for _, name := range s.Topics {
		if t, ok := img.MirrorTopic(name); !ok || t.Mirror != m.Name {
			return nil, fault.New(fault.NotFound, "mirror %q has no topic %q", m.Name, fault.Clip(name))
		}
	}
	selects, err := matcher(s.Topics, s.Pattern)
	if err != nil {
		return nil, err
	}
	for t := range img.MirrorTopics(m.Name) {
		if s.All() || selects(t.Name) {
			topics = append(topics, t)
		}
	}
	if len(topics) == 0 && !s.All() {
		return nil, fault.New(fault.NotFound, "no topic of mirror %q matches %q", m.Name, fault.Clip(s.Pattern))
	}
	return topics, nil
}

// maxDetails limits the partitions that one status lists.
const maxDetails = 20_000

// Status describes a mirror and its selected topics.
func (s *Service) Status(ctx context.Context, name string, q *mirrorapi.Query) (*mirrorapi.Status, error) {
	img := s.current(ctx)
	m, err := find(img, name)
	if err != nil {
		return nil, err
	}
	topics, err := selectTopics(img, m, &q.Selection)
	if err != nil {
		return nil, err
	}
	shown, partitions := map[string]bool{}, 0
	for _, t := range topics {
		shown[t.Name] = q.Partitions
		partitions += len(t.Partitions)
	}
	if q.Partitions && partitions > maxDetails {
		return nil, invalid("the topics have %d partitions, and at most %d can be listed: select fewer topics",
			partitions, maxDetails)
	}
	seen, progress, problems := s.observe(ctx, img, m)
	status := s.report(img, m, seen, progress, problems, shown)
	s.addReversal(ctx, img, m, status)
	findings := open(seen.Findings, selector(topics, q.All()))
	status.Findings = append(status.Findings, findings[:min(len(findings), maxRemarks)]...)
	return status, nil
}

// observe returns what the manager knows, and what the shard leaders do.
func (s *Service) observe(
	ctx context.Context, img *image.Image, m *image.Mirror,
) (*observation, map[message.Queue]*progress, []string) {
	progress, problems := s.gather(ctx, img, m.Name)
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	seen, err := s.observationCalls.Call(ctx, firstShard(img), &mirrorRequest{m.Name})
	if err != nil {
		seen.Waiting = []string{fmt.Sprintf("the mirror's manager does not respond: %v", err)}
		if s.Now().Sub(time.UnixMilli(m.Created)) > roundInterval {
			problems = append(problems, seen.Waiting...)
		}
	}
	return &seen, progress, problems
}

// sourceEnd returns the last known end offset of a topic's i-th partition at the source, or -1.
func (o *observation) sourceEnd(t *image.MirrorTopic, i int, p *progress) int64 {
	end := t.Partitions[i].SourceEnd
	if ends := o.Ends[image.FormatUUID(t.TopicID)]; i < len(ends) && !t.Detached {
		end = max(end, ends[i])
	}
	if p != nil {
		end = max(end, p.SourceEnd)
	}
	return end
}

// report builds a status. It lists the topics in shown, with their partitions if the value is true.
func (s *Service) report(
	img *image.Image, m *image.Mirror, seen *observation, progress map[message.Queue]*progress, problems []string,
	shown map[string]bool,
) *mirrorapi.Status {
	r := &mirrorapi.Status{
		Summary: mirrorapi.Summary{
			Name: m.Name, Protocol: m.Source.Protocol.String(), Addresses: m.Source.Addresses, User: m.Source.User,
			TLS: m.Source.TLS, Created: time.UnixMilli(m.Created).UTC(), State: m.State.String(),
			TopicStates: map[string]int{}, BytesPerSecond: m.BytesPerSecond, LastContact: seen.LastContact.UTC(),
		},
		Selection: mirrorapi.Selection{Topics: m.Topics, Pattern: m.Pattern}, Exclude: m.Exclude, Cluster: m.Cluster,
		Topics: []mirrorapi.Topic{}, Groups: append([]mirrorapi.Group{}, seen.Groups...), Pending: seen.Pending,
		Warnings: clipped(seen.Warnings), Waiting: clipped(seen.Waiting), Findings: []mirrorapi.Finding{},
		Registry: seen.Registry,
	}
	f := remarks{problems: slices.Concat(seen.Problems, problems)}
	for _, found := range open(seen.Findings, selector(nil, true)) {
		if !found.Temporary && !found.Required { // reportTopic describes a copy that has stopped
			f.problems = append(f.problems, found.String())
		}
	}
	for t := range img.MirrorTopics(m.Name) {
		if _, exists := img.TopicByID(t.TopicID); !exists {
			continue
		}
		topic := s.reportTopic(m, t, seen, progress, shown[t.Name], &f)
		r.TopicStates[topic.State]++
		r.Lost += topic.Lost
		addLag(&r.Lag, topic.Lag)
		if _, listed := shown[t.Name]; listed {
			r.Topics = append(r.Topics, topic)
		}
	}
	if m.State == image.Promoted { // the last round may be older than a failover
		r.Waiting = []string{}
	}
	if r.TopicStates[mirrorapi.Switching] > 0 {
		r.Waiting = append(r.Waiting, "partitions are becoming writable")
	}
	r.Problems = clipped(f.problems)
	return r
}

// addLag adds a lag to a total, which is unknown if any part is.
func addLag(total *mirrorapi.Lag, part mirrorapi.Lag) {
	total.Ms = max(total.Ms, part.Ms)
	if total.Offsets < 0 || part.Offsets < 0 {
		total.Offsets = -1
	} else {
		total.Offsets += part.Offsets
	}
}

// lagOf returns the distance between two offsets, or -1 if either is unknown.
func lagOf(copied, end int64) mirrorapi.Lag {
	if copied < 0 || end < 0 {
		return mirrorapi.Lag{Offsets: -1}
	}
	return mirrorapi.Lag{Offsets: max(end-copied, 0)}
}

func (s *Service) reportTopic(
	m *image.Mirror, t *image.MirrorTopic, seen *observation, progress map[message.Queue]*progress, details bool,
	f *remarks,
) mirrorapi.Topic {
	r := mirrorapi.Topic{Name: t.Name, State: t.State.String(), Failover: t.Forced, Partitions: len(t.Partitions)}
	var atSwitch mirrorapi.Lag
	var failing []mirrorapi.Partition
	for i := range t.Partitions {
		placed := &t.Partitions[i]
		at := progress[queueOf(t, placed)]
		p := mirrorapi.Partition{
			Partition: placed.Partition, Source: sourceQueueOf(placed).String(), Copied: -1,
			SourceEnd: seen.sourceEnd(t, i, at),
		}
		if at != nil {
			p.Copied, p.Error = max(at.Copied, placed.Start), at.Err
		}
		lag := lagOf(p.Copied, p.SourceEnd)
		if lag.Offsets > 0 && at.Time > 0 && !placed.Stopped {
			lag.Ms = max(s.Now().UnixMilli()-at.Time, 0)
		}
		if t.Detached && m.Source.Protocol == image.ByRocketMQ {
			lag = mirrorapi.Lag{} // its read position is deleted
		}
		addLag(&r.Lag, lag)
		if placed.Stopped {
			addLag(&atSwitch, lagOf(max(placed.End, placed.Start), placed.SourceEnd))
			r.Late += max(p.Copied-max(placed.End, placed.Start), 0)
		}
		for _, x := range placed.Aborted {
			r.Aborted = append(r.Aborted,
				mirrorapi.Transaction{Partition: placed.Partition, ProducerID: x.Producer, FirstOffset: x.First})
		}
		if p.Error != "" {
			failing = append(failing, p)
		}
		if details {
			r.Details = append(r.Details, p)
		}
	}
	for _, e := range t.Events {
		r.Lost += e.Lost
		r.Events = append(r.Events, mirrorapi.Event{Time: time.UnixMilli(e.Time).UTC(), Text: e.Text})
	}
	if t.State == image.Promoted {
		r.LagAtSwitch = &atSwitch.Offsets
	}
	if isReversed(s.Image(), t) { // the source's later offsets are mostly copies from here
		r.Lag, r.Late = mirrorapi.Lag{}, 0
	}
	switch {
	case t.State == image.Failed && len(t.Events) > 0:
		f.problemf("topic %q has failed: %s; delete the topic to copy it again", t.Name, t.Events[len(t.Events)-1].Text)
	case t.State == image.Promoted && seen.Deleted[image.FormatUUID(t.TopicID)]: // nothing more can arrive
	case len(failing) > 0:
		f.problemf("topic %q: %d of %d partitions are not being copied; partition %d: %s", t.Name, len(failing),
			len(t.Partitions), failing[0].Partition, failing[0].Error)
	}
	return r
}
