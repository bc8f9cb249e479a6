package conformance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// mirrorProperties configure MirrorMaker 2 between the broker under test and a second broker. It syncs the offset of
// every record, so translated group offsets are exact, and it checks for changes every second.
const mirrorProperties = `clusters=here,there
here.bootstrap.servers=%s
there.bootstrap.servers=%s
here->there.enabled=true
there->here.enabled=true
topics=mirrored-.*
groups=mirrored-.*
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset-syncs.topic.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
config.storage.replication.factor=1
offset.storage.partitions=1
status.storage.partitions=1
offset.lag.max=0
sync.group.offsets.enabled=true
sync.group.offsets.interval.seconds=1
emit.checkpoints.interval.seconds=1
plugin.discovery=service_load
`

// mirrorCount is the number of records on each side.
const mirrorCount = 300

// mirrorBothWays mirrors one topic in each direction with one MirrorMaker and checks that consumer group offsets are
// translated.
func mirrorBothWays(s *stage) {
	sides := []struct{ name, broker string }{{"here", s.runner.kafka}, {"there", s.runner.other}}
	for _, side := range sides {
		admin := kadm.NewClient(s.franz(kgo.SeedBrokers(side.broker)))
		topic := "mirrored-" + side.name
		_, err := admin.CreateTopic(s.ctx, 1, 1, nil, topic)
		s.check(err, "create %s", topic)
		records := make([]*kgo.Record, mirrorCount)
		for i := range records {
			records[i] = &kgo.Record{
				Topic: topic, Key: fmt.Appendf(nil, "key-%d", i), Value: fmt.Appendf(nil, "%s %d", side.name, i),
			}
		}
		s.write(side.broker, records...)
		s.check(admin.CommitAllOffsets(s.ctx, topic+"-readers", kadm.OffsetsFromRecords(*records[mirrorCount-1])),
			"commit for %s-readers", topic)
	}
	conf := s.file("mm2.properties", fmt.Sprintf(mirrorProperties, s.runner.kafka, s.runner.other))
	mirror := s.launchJVM("mirrormaker", "org.apache.kafka.connect.mirror.MirrorMaker", conf)
	for i, side := range sides {
		target := sides[1-i]
		topic, group := side.name+".mirrored-"+side.name, "mirrored-"+side.name+"-readers"
		records := s.followAt(target.broker, topic)
		mirror.expect(fmt.Sprintf("records that came from %s to %s", side.name, target.name),
			fmt.Sprint(mirrorCount, " in order"), func() (any, error) {
				got := records()
				for i, r := range got {
					if want := fmt.Sprintf("%s %d", side.name, i); string(r.Value) != want ||
						string(r.Key) != fmt.Sprint("key-", i) {
						return nil, fmt.Errorf("record %d is %q with the key %q, not %q", i, r.Value, r.Key, want)
					}
				}
				return fmt.Sprint(len(got), " in order"), nil
			})
		admin := kadm.NewClient(s.franz(kgo.SeedBrokers(target.broker)))
		mirror.expect(fmt.Sprintf("offset of the group %s on the side %s", group, target.name), int64(mirrorCount),
			func() (any, error) {
				offsets, err := admin.FetchOffsets(s.ctx, group)
				if err != nil {
					return nil, err
				}
				at, ok := offsets.Lookup(topic, 0)
				if !ok {
					return nil, errors.New("none committed yet")
				}
				return at.At, at.Err
			})
	}
}

// followAt consumes a topic on broker from the beginning. The returned function returns all records received so far.
func (s *stage) followAt(broker, topic string, opts ...kgo.Opt) func() []*kgo.Record {
	client := s.franz(append([]kgo.Opt{kgo.SeedBrokers(broker), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(time.Second)}, opts...)...)
	var all []*kgo.Record
	return func() []*kgo.Record {
		ctx, cancel := context.WithTimeout(s.ctx, 200*time.Millisecond)
		defer cancel()
		all = append(all, client.PollFetches(ctx).Records()...)
		return all
	}
}
