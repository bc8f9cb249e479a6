package broker

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestDiskUsageByTopic(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	for i, topic := range []struct {
		name    string
		configs []controller.Config
		delay   time.Duration
	}{
		{"orders", nil, 0},
		{"archive", []controller.Config{{Name: "retention.ms", Value: new("-1")}}, 0},
		{"reminders", nil, time.Hour},
		{"prices", []controller.Config{{Name: "cleanup.policy", Value: new("compact")}}, 0},
	} {
		spec := controller.NewTopic{
			Name: topic.name, Queues: 1, Replicas: -1, ID: b.meta.NewID(), Configs: topic.configs,
		}
		created, err := controller.EnsureTopic(testContext(t), node{b}, spec, image.ByRocketMQ)
		must.OK(t, err)
		store, _ := node{b}.Store(created.Queues[0].Shard)
		record := message.Record{Key: []byte("k"), Value: make([]byte, (i+1)<<10)}
		a := rocketcore.Append{
			Queue: queue(created, 0), Batch: message.Build([]message.Record{record}, message.BuildOptions{}),
		}
		if topic.delay > 0 {
			a.Due = store.Now() + topic.delay.Milliseconds()
		}
		_, err = store.Append(a).Wait(testContext(t))
		must.OK(t, err)
	}
	var got []string
	for _, u := range b.shards.usage(t.Context()) {
		got = append(got, fmt.Sprint(u.topic, " ", u.kind, " ", u.bytes>>10))
	}
	if want := []string{"prices compacted 4", "reminders delayed 3", "archive unlimited 2",
		"orders retention 1"}; !slices.Equal(got, want) {
		t.Errorf("usage is %q, want %q", got, want)
	}
}

// spaceFS is a file system whose free space the test controls.
type spaceFS struct {
	vfs.FS
	mu   sync.Mutex // guards the fields below
	free uint64     // GiB, of 100
	err  error
}

func (f *spaceFS) Space(string) (free, total uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.free << 30, 100 << 30, f.err
}

func (f *spaceFS) set(free uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.free, f.err = free, err
}
