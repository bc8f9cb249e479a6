package sim

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/search"
	"github.com/duolog/duolog/rocketcore/message"
)

// While faults are injected, objects are damaged only where a good copy of their records exists: uploads vanish or rot,
// and filters rot at any time. One node starts with another store. The audit must find every record, and no node may
// report a loss. Afterwards one object is really destroyed, which must be reported.
//
// A scratch topic shares objects and segments with the others, and is deleted during the faults. None of its records
// may remain anywhere.

const (
	eraseDelay   = 12 * time.Second
	scratchTopic = "scratch"
	scratchValue = "erase-this-record"
	// lossReport is the start of the log message about lost records.
	lossReport = "tiered records are unreadable"
)

// storeOf returns the store of a node's next process.
func (w *World) storeOf(n *node) objectstore.Store {
	if uint64(n.host) == 1+w.seed%4 && !w.storesCorrected.Load() && w.profile.tiered && w.random.below(2) == 1 {
		w.event("%v has the wrong store", n)
		n.wrongStore.Store(true)
		return &w.wrongBucket
	}
	n.wrongStore.Store(false)
	return &w.bucket
}

// correctStores restarts the node that has the wrong store.
func (w *World) correctStores() {
	w.storesCorrected.Store(true)
	for _, n := range w.nodes() {
		if n.wrongStore.Load() {
			n.stop()
		}
	}
}

func dataObjects(bucket *objectstore.Fault) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(bucket.Objects())), func(name string) bool {
		return !strings.HasPrefix(name, "data/")
	})
}

// rotFilters damages the position filters of random objects during the fault phase.
func (w *World) rotFilters() {
	rng, end := rand.New(rand.NewPCG(w.seed, 78)), time.Now().Add(w.profile.duration)
	for time.Now().Before(end) && w.sleep(500*time.Millisecond) {
		names := dataObjects(&w.bucket)
		if len(names) == 0 {
			continue
		}
		name := names[rng.IntN(len(names))]
		// The filter precedes the list of ranges, which its length, its checksum and the magic follow.
		if data := w.bucket.Objects()[name]; data != nil {
			list := int(binary.LittleEndian.Uint32(data[len(data)-16:]))
			w.bucket.Rot(name, int64(max(len(data)-16-list-1, 0)))
		}
	}
}

// useScratchTopic creates the scratch topic, writes to it during half of the fault phase, and deletes it.
func (c *clients) useScratchTopic() {
	w := c.w
	k := w.newKafka(scratchTopic, 97)
	k.topic = scratchTopic
	defer k.close()
	if !c.retry("creating the scratch topic failed", func() error { return k.createTopic(2, w.tierSettings()...) }) {
		return
	}
	batch := message.Build([]message.Record{{Value: []byte(scratchValue), Timestamp: time.Now().UnixMilli()}},
		message.BuildOptions{})
	for i, end := int32(0), time.Now().Add(w.profile.duration/2); time.Now().Before(end); i++ {
		_, _ = k.produce(i%2, batch) // a record need not be stored
		if !w.sleep(100 * time.Millisecond) {
			return
		}
	}
	c.retry("deleting the scratch topic failed", func() error {
		response, err := k.request(k.anyNode(), &kmsg.DeleteTopicsRequest{
			Version: 4, TopicNames: []string{scratchTopic}, TimeoutMillis: 1000,
		})
		if err != nil {
			return err
		}
		if err = kerr.ErrorForCode(response.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode); err != nil &&
			err != kerr.UnknownTopicOrPartition {
			return err
		}
		return nil
	})
}

// auditErasure waits until no disk and no object has a record of the scratch topic.
func (w *World) auditErasure() bool {
	deadline := time.Now().Add(w.profile.recoveryTimeout)
	for {
		var found []string
		for name, data := range w.bucket.Objects() {
			if bytes.Contains(data, []byte(scratchValue)) {
				found = append(found, name)
			}
		}
		for _, n := range w.nodes() {
			if p := n.running(); p != nil {
				files, _ := search.InFiles(p.disk, "data", scratchValue) // the node may have crashed
				for _, name := range files {
					found = append(found, fmt.Sprint(n, ": ", name))
				}
			}
		}
		if len(found) == 0 {
			return true
		}
		if time.Now().After(deadline) {
			w.violate("records of a deleted topic are still in %v", found)
		}
		if !w.sleep(eraseDelay / 4) {
			return false
		}
	}
}

// reportedLosses returns the nodes' log messages about lost records.
func (w *World) reportedLosses() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.events), func(e string) bool { return !strings.Contains(e, lossReport) })
}

// auditLoss destroys a needed object, waits until that is reported or repaired, and puts the object back.
func (w *World) auditLoss(name string) {
	data := w.bucket.Objects()[name]
	if w.seed%2 == 0 {
		w.bucket.Lose(name)
	} else {
		w.bucket.Rot(name, 8) // the first block
	}
	w.event("object %s is destroyed", name)
	defer func() { _ = w.bucket.Put(w.ctx, name, data) }() // fails only after a violation
	deadline := time.Now().Add(w.profile.recoveryTimeout)
	for w.sleep(time.Second) {
		if slices.ContainsFunc(w.reportedLosses(), func(e string) bool { return strings.Contains(e, name) }) {
			return
		}
		if named, err := w.tieredObjects(); err == nil && !named[name] {
			return
		}
		if time.Now().After(deadline) {
			w.violate("the loss of object %s is not reported", name)
		}
	}
}
