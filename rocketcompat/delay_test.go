package rocketcompat

import "testing"

// FuzzRecallHandle checks that parsing never panics and that handles round-trip.
func FuzzRecallHandle(f *testing.F) {
	f.Add(recallHandle("T", "broker-a", 1700000000000, "id"))
	f.Add("djEgVCBicm9rZXItYSA1")
	f.Fuzz(func(t *testing.T, handle string) {
		h, err := parseRecallHandle(handle)
		if err != nil {
			return
		}
		again, err := parseRecallHandle(recallHandle(h.topic, h.broker, h.due, h.uniqKey))
		if err != nil || again != h {
			t.Fatalf("%+v became %+v, %v", h, again, err)
		}
	})
}
