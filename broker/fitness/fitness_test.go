package fitness

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/raftlog"
)

func TestRelapsesProlongProbation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var v verdict
		var got []time.Duration
		const s = time.Second
		for _, healthy := range []int{0, 10, 16, 31, 61, 121, 241, 301, 3600} {
			bubble.Sleep(time.Duration(healthy) * s)
			v.fail(stats.Problem{Cause: stats.Fenced}, "")
			for range recoveryChecks {
				v.pass()
			}
			got = append(got, v.state().probation)
		}
		want := []time.Duration{15 * s, 15 * s, 30 * s, 60 * s, 120 * s, 240 * s, 300 * s, 300 * s, 15 * s}
		if !slices.Equal(got, want) {
			t.Errorf("probation periods are %v, want %v", got, want)
		}
	})
}

func TestMajorityOfMovingShard(t *testing.T) {
	replicas := func(nodes ...image.NodeID) (all []image.Replica) {
		for _, n := range nodes {
			all = append(all, image.Replica{Node: n, ID: uint64(n)})
		}
		return all
	}
	grows := image.Shard{Leader: 1, Replicas: replicas(1, 2, 3), Behind: []uint64{2, 3}, Before: []image.NodeID{1}}
	moves := image.Shard{
		Leader: 1, Replicas: replicas(4, 5, 6), Behind: []uint64{4, 5, 6},
		Retiring: replicas(1, 2, 3), Before: []image.NodeID{1, 2, 3},
	}
	for name, c := range map[string]struct {
		shard image.Shard
		away  []image.NodeID
		want  bool
	}{
		"one replica grows to three":      {grows, nil, true},
		"the only complete one is down":   {grows, []image.NodeID{1}, false},
		"all replicas move":               {moves, []image.NodeID{2}, true},
		"most previous replicas are down": {moves, []image.NodeID{2, 3}, false},
		"most replicas lag without a move": {
			image.Shard{Leader: 1, Replicas: grows.Replicas, Behind: grows.Behind}, nil, false,
		},
	} {
		if got := HasMajority(&c.shard, c.away); got != c.want {
			t.Errorf("%s: hasMajority is %v", name, got)
		}
	}
}

// newMonitor returns the monitor of a ready node with two log directories and no metadata.
func newMonitor(t *testing.T, network *peers.Network) *Monitor {
	o := config.Options{
		FS: vfs.NewMemory(), ExtraDirs: []string{"extra"}, Logger: slog.New(slog.DiscardHandler),
	}.WithDefaults()
	dirs := logdirs.New(logdirs.Config{Options: &o, Current: func() *config.Options { return &o }})
	dirs.WatchDisks(t.Context(), func(func(context.Context)) {})
	state := health.New()
	state.SetReady()
	return New(Config{Options: &o, Metadata: func() *kraft.Node { return nil }, Dirs: dirs, Peers: network,
		Health: state})
}

func TestHungDiskAffectsOnlyItsDirectory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMonitor(t, nil)
		data := m.dirs.Data()
		go m.CheckDisk(t.Context(), data)
		const hang = 11*time.Second + 100*time.Millisecond
		go func() {
			_ = data.Activity.Track(func() error { // the operation succeeds
				bubble.Sleep(hang)
				return nil
			})
		}()
		began := time.Now()
		for _, step := range []struct {
			at                      time.Duration
			unfit, unusable, avoids bool
		}{
			{at: 2 * time.Second},
			{at: 5 * time.Second, unfit: true, avoids: true},
			{at: 11 * time.Second, unfit: true, unusable: true, avoids: true},
			{at: 15 * time.Second, avoids: true}, // on probation
			{at: 15*time.Second + minProbation},
		} {
			bubble.Sleep(step.at - time.Since(began))
			unfit := strings.Contains(m.UnfitReason(), "log directory data is hung")
			if unfit != step.unfit || m.DataDirUnusable() != step.unusable || m.AvoidsElections(data)() != step.avoids {
				t.Errorf("after %v: %q, state %+v", step.at, m.UnfitReason(), m.Of(data))
			}
			if m.AvoidsElections(m.dirs.All()[1])() {
				t.Errorf("after %v, the other directory avoids elections", step.at)
			}
		}
	})
}

func TestPreferredLeaderNeedsComparableDisk(t *testing.T) {
	const ms = time.Millisecond
	for _, test := range []struct {
		own    time.Duration
		report Report
		want   bool
	}{
		{ms, Report{SyncTime: 99 * ms}, true},
		{ms, Report{SyncTime: 100 * ms}, false},
		{50 * ms, Report{SyncTime: 399 * ms}, true},
		{50 * ms, Report{SyncTime: 400 * ms}, false},
		{time.Second, Report{SyncTime: time.Second}, false},
		{ms, Report{Probation: true}, false},
	} {
		m := newMonitor(t, nil)
		m.disks[m.dirs.Data()].addSample(test.own)
		if got := m.CanTakeBack(&test.report, m.dirs.Data()); got != test.want {
			t.Errorf("own sync time %v, report %+v: got %v", test.own, test.report, got)
		}
	}
}

func TestStaleMetadataAbortsWaits(t *testing.T) {
	m := newMonitor(t, nil)
	err := m.WhileFresh(t.Context(), func(ctx context.Context) error {
		m.contact.setWitnessed(&witnessed{leaders: map[image.ShardID]Leader{1: {Node: 2, Term: 5}}, hidden: true})
		<-ctx.Done()
		return context.Cause(ctx)
	})
	leader, _ := m.WitnessedLeader(1)
	if !errors.Is(err, ErrStaleMetadata) || !m.Stale() || !m.Hidden() || leader.Node != 2 {
		t.Errorf("a running operation returned %v; the leader is %+v", err, leader)
	}
	if err := m.WhileFresh(t.Context(), context.Cause); !errors.Is(err, ErrStaleMetadata) {
		t.Errorf("a new operation returned %v", err)
	}
	m.contact.setWitnessed(nil)
	must.OK(t, m.WhileFresh(t.Context(), context.Cause))
}

// A node up to 0.2.0 has no fitness service, and declines leadership by failing another request.
func TestReportOfLegacyNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		network := &memnet.Network{}
		open := func(id int32) *peers.Network {
			o := config.Options{NodeID: id, Network: network, Logger: slog.New(slog.DiscardHandler)}.WithDefaults()
			o.Cluster.Voters = []config.Voter{{NodeID: 2, Address: "127.0.0.1:9002"}}
			socket, err := network.Listen(fmt.Sprint("127.0.0.1:", 9000+id))
			must.OK(t, err)
			l, err := wire.NewListener(socket, wire.Options{Name: "CONTROLLER", Protocol: wire.Nodes, Logger: o.Logger})
			must.OK(t, err)
			p := peers.New(t.Context(), peers.Config{
				Options: &o, Metadata: func() *kraft.Node { return nil }, Listener: l, Metrics: metrics.New(),
			})
			p.Identify(kraft.Identity{ClusterID: "c", NodeID: image.NodeID(id)})
			p.Open()
			t.Cleanup(p.Close)
			return p
		}
		m := newMonitor(t, open(1))
		open(2).Mesh().Handle(peers.ServiceDiskSpace,
			func(_ context.Context, _ peer.Identity, log []byte) ([]byte, error) {
				if log[0] == 1 {
					return nil, errors.New("disk full")
				}
				return nil, nil
			})
		for log, declines := range map[raftlog.UID]bool{{1}: true, {2}: false} {
			report, err := m.ReportOf(t.Context(), 2, log)
			if err != nil || !report.legacy || (report.Declines != "") != declines {
				t.Errorf("log %d: got %+v, %v", log[0], report, err)
			}
		}
	})
}
