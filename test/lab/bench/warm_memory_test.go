package bench

import "testing"

func TestWarmerSizeFollowsLastRun(t *testing.T) {
	for name, c := range map[string]struct {
		warmer warmer
		want   int64
	}{
		"before the first run":      {warmer{}, firstWarmBytes},
		"the page cache grew":       {warmer{ran: true, added: 400 << 20}, 500 << 20},
		"the run wrote past it":     {warmer{ran: true}, 0},
		"the page cache lost pages": {warmer{ran: true, added: -8 << 20}, 0},
	} {
		if got := c.warmer.bytes(); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}
