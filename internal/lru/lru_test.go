package lru

import "testing"

func TestCacheDropsTheLeastRecentlyUsed(t *testing.T) {
	c := New[string, int](10)
	c.Add("a", 1, 4)
	c.Add("b", 2, 4)
	c.Add("a", 9, 4) // already present
	if v, ok := c.Get("a"); !ok || v != 1 {
		t.Errorf("a is %d, %v", v, ok)
	}
	c.Add("c", 3, 5) // evicts b, because a was used more recently
	if _, ok := c.Get("b"); ok {
		t.Error("b is kept, though it was used least recently")
	}
	for key, want := range map[string]int{"a": 1, "c": 3} {
		if v, ok := c.Get(key); !ok || v != want {
			t.Errorf("%s is %d, %v", key, v, ok)
		}
	}
	c.Add("huge", 4, 11)
	if len(c.entries) != 0 || c.used != 0 || c.order.Len() != 0 {
		t.Errorf("a value above the limit leaves %d entries that cost %d", len(c.entries), c.used)
	}
}
