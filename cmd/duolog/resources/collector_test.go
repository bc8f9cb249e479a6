package resources

import "testing"

func TestGCPercentFollowsTheLiveHeap(t *testing.T) {
	for live, want := range map[uint64]int{0: 400, 4 << 20: 400, 12 << 20: 200, 48 << 20: 50, 8 << 30: 50} {
		if got := nodePacer.percent(live); got != want {
			t.Errorf("%d live bytes: %d %%, want %d %%", live, got, want)
		}
	}
}
