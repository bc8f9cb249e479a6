// Package kafkasource reads a Kafka cluster, or a duolog cluster through its Kafka listener, for a mirror.
package kafkasource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// retryTimeout limits the retries of one request. The mirror reports the failure, and tries again later.
const retryTimeout = 2 * time.Second

// Source implements source.Source.
type Source struct {
	client *kgo.Client
	admin  *kadm.Client
}

// New returns a source, which connects on first use.
func New(c source.Config) (*Source, error) {
	options := []kgo.Opt{
		kgo.SeedBrokers(c.Addresses...), kgo.ClientID(c.ClientID), kgo.DisableClientMetrics(),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return c.Dial(ctx, address) }),
		kgo.RequestTimeoutOverhead(source.RequestTimeout), kgo.RetryTimeout(retryTimeout),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryTimeout / 8 }),
		kgo.MetadataMinAge(100 * time.Millisecond),
	}
	mechanism, err := mechanismOf(&c)
	if err != nil {
		return nil, err
	}
	if mechanism != nil {
		options = append(options, kgo.SASL(mechanism))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	return &Source{client, kadm.NewClient(client)}, nil
}

// mechanismOf returns nil for a source without SASL.
func mechanismOf(c *source.Config) (sasl.Mechanism, error) {
	credentials := scram.Auth{User: c.User, Pass: c.Password}
	switch {
	case c.User == "":
		return nil, nil
	case c.Mechanism == "PLAIN":
		return plain.Auth{User: c.User, Pass: c.Password}.AsMechanism(), nil
	case c.Mechanism == "SCRAM-SHA-512":
		return credentials.AsSha512Mechanism(), nil
	case c.Mechanism == "SCRAM-SHA-256", c.Mechanism == "":
		return credentials.AsSha256Mechanism(), nil
	}
	return nil, fmt.Errorf("the SASL mechanism is %.50q; use SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN", c.Mechanism)
}

// Close implements source.Source.
func (s *Source) Close() { s.client.Close() }

// metadata returns the current metadata of the named topics, or of all if there are none. It never creates a topic.
func (s *Source) metadata(ctx context.Context, topics ...string) (*kmsg.MetadataResponse, error) {
	r := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := r.RequestWith(ctx, s.client)
	if err != nil {
		return nil, err
	}
	response.Topics = slices.DeleteFunc(response.Topics,
		func(t kmsg.MetadataResponseTopic) bool { return t.Topic == nil })
	return response, nil
}

// Catalog implements source.Source.
func (s *Source) Catalog(ctx context.Context, selection *source.Selection) (*source.Catalog, error) {
	known, err := s.metadata(ctx)
	if err != nil {
		return nil, err
	}
	c := &source.Catalog{}
	if known.ClusterID != nil {
		c.ClusterID = *known.ClusterID
	}
	for _, t := range known.Topics {
		if t.IsInternal {
			c.Skipped = append(c.Skipped, mirrorapi.SkippedTopic{Name: *t.Topic, Reason: "internal topic"})
			c.Gaps = append(c.Gaps, offlineGroups(&t)...)
			continue
		}
		if !selection.Selects(*t.Topic) {
			c.Skipped = append(c.Skipped, selection.Skipped(*t.Topic))
			continue
		}
		topic := source.Topic{Name: *t.Topic, SourceName: *t.Topic, ID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Epoch, topic.Replicas = max(topic.Epoch, p.LeaderEpoch), max(topic.Replicas, len(p.Replicas))
		}
		for number := range int32(len(t.Partitions)) {
			topic.Partitions = append(topic.Partitions,
				source.Partition{Queue: source.Queue{Number: number}, Start: -1, End: -1})
		}
		c.Topics = append(c.Topics, topic)
	}
	if err := s.addHidden(ctx, selection, c); err != nil || len(c.Topics) == 0 {
		return c, err
	}
	slices.SortFunc(c.Topics, func(a, b source.Topic) int { return cmp.Compare(a.Name, b.Name) })
	if err := s.addConfigs(ctx, c); err != nil {
		return nil, fmt.Errorf("describe topic configs: %w", err)
	}
	s.addOffsets(ctx, c.Topics)
	return c, ctx.Err()
}

// offlineGroups reports the groups that no broker lists because their coordinator is down.
func offlineGroups(t *kmsg.MetadataResponseTopic) []mirrorapi.Finding {
	leaderless := func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 }
	if *t.Topic != image.OffsetsTopic || !slices.ContainsFunc(t.Partitions, leaderless) {
		return nil
	}
	return []mirrorapi.Finding{{
		Name: "coordinators", Temporary: true,
		Text: "partitions of __consumer_offsets have no leader at the source, so their groups cannot be listed",
	}}
}

// Timestamps of ListOffsets.
const latest, earliest = -1, -2

// addOffsets sets the offsets of the partitions that are available.
func (s *Source) addOffsets(ctx context.Context, topics []source.Topic) {
	wanted := map[string][]int32{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			wanted[t.Name] = append(wanted[t.Name], p.Number)
		}
	}
	starts := s.listOffsets(ctx, wanted, earliest)
	ends := s.listOffsets(ctx, wanted, latest)
	for _, t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			start, hasStart := starts[partition{t.Name, p.Number}]
			if end, hasEnd := ends[partition{t.Name, p.Number}]; hasStart && hasEnd {
				p.Start, p.End = start, end
			}
		}
	}
}

type partition struct {
	topic  string
	number int32
}

// listOffsets omits the partitions that fail.
func (s *Source) listOffsets(ctx context.Context, wanted map[string][]int32, timestamp int64) map[partition]int64 {
	r := kmsg.NewPtrListOffsetsRequest()
	for name, numbers := range wanted {
		t := kmsg.ListOffsetsRequestTopic{Topic: name}
		for _, number := range numbers {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = number, timestamp
			t.Partitions = append(t.Partitions, p)
		}
		r.Topics = append(r.Topics, t)
	}
	found := map[partition]int64{}
	for _, shard := range s.client.RequestSharded(ctx, r) {
		if shard.Err != nil {
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.Offset >= 0 {
					found[partition{t.Topic, p.Partition}] = p.Offset
				}
			}
		}
	}
	return found
}

// undisclosed reports whether a request failed because the source does not offer it to this user.
func undisclosed(err error) bool {
	tooOld := err != nil && strings.Contains(err.Error(), "broker is too old") // franz-go has no sentinel for it
	return denied(err) || errors.Is(err, kerr.UnsupportedVersion) || tooOld
}

// denied reports whether a request failed because the user lacks a right on the cluster.
func denied(err error) bool {
	_, ok := errors.AsType[*kadm.AuthError](err)
	return ok || errors.Is(err, kerr.ClusterAuthorizationFailed)
}
