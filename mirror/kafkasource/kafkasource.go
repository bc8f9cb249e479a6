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
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/duolog/duolog/mirror/source"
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
	switch credentials := (scram.Auth{User: c.User, Pass: c.Password}); {
	case c.User == "":
	case c.Mechanism == "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: c.User, Pass: c.Password}.AsMechanism()))
	case c.Mechanism == "SCRAM-SHA-512":
		options = append(options, kgo.SASL(credentials.AsSha512Mechanism()))
	case c.Mechanism == "SCRAM-SHA-256", c.Mechanism == "":
		options = append(options, kgo.SASL(credentials.AsSha256Mechanism()))
	default:
		return nil, fmt.Errorf("the SASL mechanism is %.50q; use SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN", c.Mechanism)
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	return &Source{client, kadm.NewClient(client)}, nil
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
		if t.IsInternal || !selection.Selects(*t.Topic) {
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
	if len(c.Topics) == 0 {
		return c, nil
	}
	slices.SortFunc(c.Topics, func(a, b source.Topic) int { return cmp.Compare(a.Name, b.Name) })
	if err := s.addConfigs(ctx, c); err != nil {
		return nil, fmt.Errorf("describe topic configs: %w", err)
	}
	s.addOffsets(ctx, c.Topics)
	return c, ctx.Err()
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
	starts, ends := s.listOffsets(ctx, wanted, earliest), s.listOffsets(ctx, wanted, latest)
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

// clusterConfigs are the prefixes of the topic configs that describe the source's brokers or storage rather than the
// topic's data.
var clusterConfigs = []string{
	"min.insync.replicas", "unclean.leader.election.enable", "leader.replication.", "follower.replication.",
	"message.format.version", "message.downconversion.enable", "remote.", "local.retention.", "rocketmq.",
}

// addConfigs sets the configs that differ from Kafka's defaults, including those that a topic inherits from its broker.
func (s *Source) addConfigs(ctx context.Context, c *source.Catalog) error {
	names, byName := make([]string, len(c.Topics)), map[string]*source.Topic{}
	for i := range c.Topics {
		names[i], byName[c.Topics[i].Name] = c.Topics[i].Name, &c.Topics[i]
	}
	described, err := s.admin.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return err
	}
	for _, d := range described {
		t := byName[d.Name]
		if t == nil {
			continue
		}
		if d.Err != nil {
			t.Unsupported = fmt.Sprintf("its configs cannot be read: %v", d.Err)
			continue
		}
		t.Configs = map[string]string{}
		for _, config := range d.Configs {
			switch {
			case config.Value == nil || config.Source == kmsg.ConfigSourceDefaultConfig:
			case config.Key == "remote.storage.enable" && *config.Value == "true":
				c.Warnings = append(c.Warnings, fmt.Sprintf("topic %q is tiered at the source: all its records are "+
					"copied to local disks, unless you set remote.storage.enable on the copy", t.Name))
			case !slices.ContainsFunc(clusterConfigs, func(p string) bool { return strings.HasPrefix(config.Key, p) }):
				t.Configs[config.Key] = *config.Value
			}
		}
	}
	return nil
}

// undisclosed reports whether a request failed because the source does not offer it to this user.
func undisclosed(err error) bool {
	var denied *kadm.AuthError
	return errors.As(err, &denied) || errors.Is(err, kerr.ClusterAuthorizationFailed) ||
		errors.Is(err, kerr.UnsupportedVersion) ||
		err != nil && strings.Contains(err.Error(), "broker is too old") // franz-go has no sentinel for it
}
