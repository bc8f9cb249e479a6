package sim

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

var (
	scaleNodes      = flag.String("sim.nodes", "3,6", "cluster sizes that TestScale measures, in ascending order")
	scalePartitions = flag.Int("sim.partitions", 100, "partitions per node in TestScale; a multiple of 100")
)

const (
	partitionsPerTopic = 100
	idleWindow         = 5 * time.Second
)

// scale holds the measurements of one cluster size.
type scale struct {
	nodes, partitions int
	metadataBytes     int
	// Bytes per second that nodes send while no client is connected.
	medianTraffic, maxTraffic int64
}

// TestScale measures idle clusters of several sizes; see make scale. Sizes and traffic must grow no faster than the
// number of nodes. BenchmarkPlanning in kraft/placement measures the balancer.
func TestScale(t *testing.T) {
	var previous scale
	for size := range strings.SplitSeq(*scaleNodes, ",") {
		nodes, err := strconv.Atoi(size)
		must.OK(t, err)
		s := measureCluster(t, nodes)
		t.Logf("%d nodes, %d partitions: metadata %d bytes; idle traffic per node %d bytes/s, at most %d", s.nodes,
			s.partitions, s.metadataBytes, s.medianTraffic, s.maxTraffic)
		if previous.nodes > 0 {
			// A node has one peer fewer than the cluster has nodes, and ids take more bytes in a large cluster.
			limit := 1.25 * float64(s.nodes-1) / float64(previous.nodes-1)
			for name, growth := range map[string]float64{
				"metadata":        float64(s.metadataBytes) / float64(previous.metadataBytes),
				"median traffic":  float64(s.medianTraffic) / float64(previous.medianTraffic),
				"highest traffic": float64(s.maxTraffic) / float64(previous.maxTraffic),
			} {
				if growth > limit {
					t.Errorf("from %d to %d nodes, %s grows %.1f times", previous.nodes, s.nodes, name, growth)
				}
			}
		}
		previous = s
	}
}

func measureCluster(t *testing.T, nodes int) (s scale) {
	var img *image.Image
	p := NewProfile(1)
	p.idle()
	p.delay, p.diskTime, p.recoveryTimeout, p.smallSegments = 200*time.Microsecond, 0, 10*time.Minute, false
	var echo func(string)
	if *trace {
		echo = func(line string) { fmt.Println(line) }
	}
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(1, p, echo)
		if growTo(w, nodes) {
			s.medianTraffic, s.maxTraffic = idleTraffic(w)
		}
		w.end()
		if len(w.violations) > 0 {
			t.Fatal(formatTrace(&Report{Violations: w.violations, Events: w.events}))
		}
		var err error
		img, err = kraft.ReadImage(w.nodes()[0].disk, "data/"+kraft.MetadataDir)
		must.OK(t, err)
	})
	s.nodes, s.partitions = img.NodeCount(), img.QueueCount()
	if s.nodes != nodes || img.ShardCount() != nodes || s.partitions < nodes**scalePartitions {
		t.Fatalf("the cluster has %d nodes, %d shards and %d partitions", s.nodes, img.ShardCount(), s.partitions)
	}
	for r := range img.Records() {
		key, value := image.EncodeRecord(r)
		s.metadataBytes += len(key) + len(value)
	}
	return s
}

// growTo adds nodes and topics, and waits until the balancer has nothing left to do.
func growTo(w *World, nodes int) bool {
	o := w.operator
	defer o.kafka.close()
	balanced := func(ctx context.Context, c admin.Cluster) error {
		r, err := c.Placement(ctx, false)
		if err == nil && (len(r.Shards) < nodes || r.Paused != "" || len(r.Moves)+len(r.SlotMoves) > 0) {
			return fmt.Errorf("%w: %d shards, %d moves; %s", errNotYet, len(r.Shards), len(r.Moves), r.Paused)
		}
		return err
	}
	if !w.awaitNodes(w.nodes()...) {
		return false
	}
	for rng := rand.New(rand.NewPCG(1, 1)); len(w.nodes()) < nodes; {
		w.add(rng)
	}
	if !w.awaitNodes(w.nodes()...) || !o.until("all shards exist", balanced) {
		return false
	}
	var topics []kmsg.CreateTopicsRequestTopic
	for i := range nodes * *scalePartitions / partitionsPerTopic {
		topics = append(topics, kmsg.CreateTopicsRequestTopic{
			Topic: fmt.Sprintf("topic-%05d", i), NumPartitions: partitionsPerTopic, ReplicationFactor: -1,
		})
	}
	for some := range slices.Chunk(topics, controller.MaxQueuesPerCommand/partitionsPerTopic) {
		o.until("topics exist", func(ctx context.Context, c admin.Cluster) error {
			r := kmsg.NewPtrCreateTopicsRequest()
			r.Topics = some
			_, err := r.RequestWith(ctx, c) // measureCluster counts the partitions
			return err
		})
	}
	return o.until("the cluster is balanced", balanced)
}

func idleTraffic(w *World) (median, highest int64) {
	w.sleep(idleWindow) // for the work that follows the last change
	before := w.net.sentBytes()
	w.sleep(idleWindow)
	after := w.net.sentBytes()
	var rates []int64
	for _, host := range w.hosts() {
		rates = append(rates, (after[host]-before[host])/int64(idleWindow.Seconds()))
	}
	slices.Sort(rates)
	return rates[len(rates)/2], slices.Max(rates)
}
