package sim

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/vfs"
)

func rotOnly(p *Profile) {
	p.only("rot")
	p.idle()
	p.producers, p.updaters, p.duration, p.pace = 1, 1, 6*time.Second, 500*time.Millisecond
}

func TestSimRepairsBitRot(t *testing.T) {
	for _, small := range []bool{false, true} {
		p := NewProfile(1)
		rotOnly(p)
		p.smallSegments = small
		if r := simulate(t, 1, p); len(r.Violations) > 0 {
			t.Error(formatTrace(r))
		}
	}
}

// TestSimRepairsDespiteIOErrors fails file operations and crashes nodes while they repair bit rot.
func TestSimRepairsDespiteIOErrors(t *testing.T) {
	for seed := *first; seed < *first+uint64(max(1, *seeds/4)); seed++ {
		p := NewProfile(seed)
		p.only("rot", "fail", "kill")
		p.idle()
		p.mqtt, p.pace = true, 500*time.Millisecond
		if r := simulate(t, seed, p); len(r.Violations) > 0 {
			t.Errorf("seed %d: %s", seed, formatTrace(r))
		}
	}
}

// TestSimRotsPacks fails if simulations stop producing packs, or bit rot stops hitting them.
func TestSimRotsPacks(t *testing.T) {
	for seed := uint64(1); seed <= 10; seed++ {
		p := NewProfile(seed)
		rotOnly(p)
		p.smallSegments, p.duration = true, 10*time.Second
		r := simulate(t, seed, p)
		if len(r.Violations) > 0 {
			t.Fatalf("seed %d: %s", seed, formatTrace(r))
		}
		if slices.ContainsFunc(r.Events, func(e string) bool { return strings.Contains(e, " of pack ") }) {
			return
		}
	}
	t.Error("no pack was hit")
}

func TestSimDetectsMissingRepair(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		rotOnly(p)
		p.noRepair, p.recoveryTimeout = true, 20*time.Second
	}, "is still corrupt", "KAFKA_STORAGE_ERROR")
}

// A node that has lost the end of its metadata log needs the term of every voter, including those that are not in its
// controller.quorum.voters.
func TestMetadataRepairFindsJoinedVoter(t *testing.T) {
	script(t, func(w *World, _ *clients) {
		n, joined := w.nodes()[0], w.nodes()[3]
		w.operator.until("the new node votes", func(ctx context.Context, c admin.Cluster) error {
			if err := c.SetVoter(ctx, int32(joined.host), true); err != nil {
				return err
			}
			q, err := c.Quorum(ctx)
			if err == nil && len(q.Voters) < 4 {
				return errNotYet
			}
			return err
		})
		n.stop()
		for _, file := range filesUnder(n.disk, "data/metadata") {
			if kindOf(file) != "metadata segment" {
				continue
			}
			for off := range int64(64) { // more than the header's checksum can correct
				if err := n.disk.FlipBit(file, off, 0); err != nil {
					w.violate("corrupt %s: %v", file, err)
				}
			}
		}
		n.start()
		for end := time.Now().Add(30 * time.Second); !n.serves() && w.sleep(100*time.Millisecond); {
			if time.Now().After(end) {
				w.violate("%v has not repaired its metadata log", n)
			}
		}
		if !slices.ContainsFunc(w.events, func(e string) bool { return strings.Contains(e, "replaced by a copy") }) {
			w.violate("the metadata log was not replaced")
		}
	})
}

// TestMetadataRotDuringStart corrupts an entry of the metadata log at each file operation of a start, so also after the
// log was verified and before the entry is replayed. The node must repair the entry and serve.
func TestMetadataRotDuringStart(t *testing.T) {
	script(t, func(w *World, _ *clients) {
		n := w.nodes()[0]
		for at := int32(1); ; at++ {
			n.crash(vfs.ProcessCrash)
			file, off := lastMetadataPayload(n.disk)
			var operations atomic.Int32
			n.start()
			disk := n.running().disk
			disk.BeforeOp(func(op vfs.Op) {
				if op.Name != file || n.serves() || operations.Add(1) != at {
					return
				}
				if err := disk.FlipBit(file, off, 0); err != nil {
					w.violate("corrupt %s: %v", file, err)
				}
			})
			if !w.awaitNodes(n) || operations.Load() < at {
				return
			}
		}
	})
}

// lastMetadataPayload returns the position of the last byte of the newest metadata entry that is known to be durable.
func lastMetadataPayload(fs vfs.FS) (file string, off int64) {
	for _, name := range filesUnder(fs, "data/metadata") {
		if kindOf(name) != "metadata segment" {
			continue
		}
		for _, f := range durableFrames(fs, name) {
			if f.entry && f.bytes > frameHeaderBytes {
				file = name
				off = f.off + f.bytes - 1
			}
		}
	}
	return file, off
}
