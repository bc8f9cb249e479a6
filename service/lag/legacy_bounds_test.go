package lag

import "testing"

func TestAddBounds(t *testing.T) {
	for name, c := range map[string]struct{ reported, want Lag }{
		"committed": {Lag{Offset: 4, Behind: 3}, Lag{Offset: 4, Behind: 3, Next: 4, End: 7}},
		"unstarted": {Lag{Offset: -1, Behind: 3}, Lag{Offset: -1, Behind: 3, End: 3}},
		"bounded":   {Lag{Offset: 4, Next: 6, End: 6, Bounded: true}, Lag{Offset: 4, Next: 6, End: 6, Bounded: true}},
	} {
		addBounds([]*Lag{nil, &c.reported})
		if c.reported != c.want {
			t.Errorf("%s: got %+v, want %+v", name, c.reported, c.want)
		}
	}
}
