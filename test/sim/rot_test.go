package sim

import (
	"testing"
	"time"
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
			t.Error(story(r))
		}
	}
}

func TestSimNoticesMissingRepair(t *testing.T) {
	notices(t, func(p *Profile) {
		rotOnly(p)
		p.noRepair, p.patience = true, 20*time.Second
	}, "is still corrupt", "KAFKA_STORAGE_ERROR")
}
