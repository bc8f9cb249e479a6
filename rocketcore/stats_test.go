package rocketcore

import (
	"fmt"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// TestDeliveriesAreBounded checks the limit on counters, whose group names come from clients. Counters of deleted
// topics are evicted first.
func TestDeliveriesAreBounded(t *testing.T) {
	s := openStore(t, testConfig(vfs.NewMemory()))
	here, gone := testQueue(1, 0), testQueue(2, 0)
	openQueues(t, s, here)
	s.Stats().CountDelivery(gone, "old", 1, 1)
	for i := range maxDeliveries + 10 {
		s.Stats().CountDelivery(here, fmt.Sprint(i), 1, 2)
	}
	rows, records, nameless := 0, int64(0), int64(0)
	for d := range s.Stats().Deliveries() {
		rows++
		records += d.Records
		switch d.Topic {
		case gone.Topic:
			t.Error("a topic that is gone is still counted")
		case message.TopicID{}:
			nameless = d.Records
		}
	}
	if rows > maxDeliveries+1 || records != maxDeliveries+10 || nameless != 10 {
		t.Errorf("%d rows with %d records, %d of them without a name", rows, records, nameless)
	}
}
