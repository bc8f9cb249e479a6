package config

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

// For any memory budget, every component accepts its limits and a message of the maximum size fits.
func TestMemoryLimitsAreConsistent(t *testing.T) {
	for _, bytes := range []int64{16 << 20, 64 << 20, 512 << 20, 4 << 30, 1 << 40} {
		for _, message := range []int{1 << 10, 4 << 20, 32 << 20} {
			o := Options{MemoryBytes: bytes, Topics: TopicOptions{MaxMessageBytes: message}}.WithDefaults()
			must.OK(t, o.Validate())
			for _, w := range []wire.Options{{}, remoting.ListenerOptions(wire.Options{})} {
				limit := w.MaxFrameBytes
				o.LimitClients(&w)
				if err := w.Validate(); err != nil {
					t.Errorf("%d bytes, messages of %d: %v", bytes, message, err)
				}
				if w.MaxFrameBytes < message && (limit == 0 || w.MaxFrameBytes < limit) {
					t.Errorf("%d bytes: a message of %d does not fit into a frame of %d", bytes, message,
						w.MaxFrameBytes)
				}
			}
			var k kafkacompat.Options
			k.FetchMemoryBytes, k.MaxFetchBytes = o.FetchLimits()
			if err := k.Validate(); err != nil {
				t.Errorf("%d bytes, messages of %d: %v", bytes, message, err)
			}
			s := o.StoreOptions().WithDefaults()
			if err := s.Validate(); err != nil {
				t.Errorf("%d bytes, messages of %d: %v", bytes, message, err)
			}
		}
	}
}

func TestProposalLimitScalesWithMachine(t *testing.T) {
	for _, c := range []struct {
		memory     int64
		processors int
		want       int64
	}{{24 << 30, 1, 16 << 20}, {24 << 30, 2, 16 << 20}, {24 << 30, 8, 64 << 20}, {24 << 30, 96, 128 << 20}, {256 << 20,
		8, 8 << 20}, {16 << 20, 8, 2 << 20}} {
		if got := (&Options{MemoryBytes: c.memory}).proposalBytes(c.processors); got != c.want {
			t.Errorf("%d bytes and %d processors: %d, want %d", c.memory, c.processors, got, c.want)
		}
	}
}
