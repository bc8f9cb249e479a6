package group

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/message"
)

// fakeStorage is an in-memory shard. A write takes one millisecond of virtual time.
type fakeStorage struct {
	mu       sync.Mutex
	term     uint64 // 0: another node leads
	changed  notify.Broadcast
	records  map[string][]byte
	members  map[[2]string][]byte // by group and id
	progress map[string]map[message.Queue]Progress
	late     []PutProgress
	pending  map[string]map[int64][]byte
	locks    map[string]map[int32][]byte // by group and shard
	stores   int
	gate     chan struct{} // while set, writes wait until it is closed
	fail     error         // error of the next Store
	barrier  error
	now      func() time.Time
}

func newFakeStorage() *fakeStorage {
	return &fakeStorage{term: 1, records: map[string][]byte{}, members: map[[2]string][]byte{},
		progress: map[string]map[message.Queue]Progress{},
		now:      time.Now, pending: map[string]map[int64][]byte{}, locks: map[string]map[int32][]byte{}}
}

func (k *fakeStorage) Leadership() (uint64, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.term, k.term > 0
}

func (k *fakeStorage) Lead(ctx context.Context, f func(ctx context.Context, term uint64)) {
	for ctx.Err() == nil {
		changed := k.changed.Next()
		leading, end := context.WithCancel(ctx)
		var running sync.WaitGroup
		if term, leads := k.Leadership(); leads {
			running.Go(func() { f(leading, term) })
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
		end()
		running.Wait()
	}
}

// lead starts a new term and notifies the host.
func (k *fakeStorage) lead(term uint64) {
	k.replace(term)
	k.changed.Notify()
}

// replace starts a new term without notifying the host.
func (k *fakeStorage) replace(term uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.term = term
}

func (k *fakeStorage) Barrier(context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.barrier
}

func (k *fakeStorage) Records(yield func(string, []byte) error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(k.records)) {
		if err := yield(name, k.records[name]); err != nil {
			return err
		}
	}
	return nil
}

func (k *fakeStorage) Pending(yield func(string, int64, []byte) error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for group, of := range k.pending {
		for id, record := range of {
			if err := yield(group, id, record); err != nil {
				return err
			}
		}
	}
	return nil
}

func (k *fakeStorage) Members(yield func(group, member string, record []byte) error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	keys := slices.SortedFunc(maps.Keys(k.members), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) })
	for _, key := range keys {
		if err := yield(key[0], key[1], k.members[key]); err != nil {
			return err
		}
	}
	return nil
}

func (k *fakeStorage) Locks(yield func(group string, record []byte) error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for group, shards := range k.locks {
		for _, record := range shards {
			if err := yield(group, record); err != nil {
				return err
			}
		}
	}
	return nil
}

func (k *fakeStorage) hold() (release func()) {
	gate := make(chan struct{})
	k.mu.Lock()
	defer k.mu.Unlock()
	k.gate = gate
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.gate = nil
		close(gate)
	}
}

func (k *fakeStorage) failNext(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fail = err
}

func (k *fakeStorage) Store(ctx context.Context, term uint64, steps []Step) error {
	k.mu.Lock()
	gate := k.gate
	k.mu.Unlock()
	if gate != nil {
		select {
		case <-gate:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	select {
	case <-time.After(time.Millisecond):
	case <-ctx.Done():
		return ctx.Err()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.stores++
	if err := k.fail; err != nil {
		k.fail = nil
		return err
	}
	if term != k.term {
		return ErrNotCoordinator
	}
	for _, s := range steps {
		k.step(s)
	}
	return nil
}

func (k *fakeStorage) step(s Step) {
	switch s := s.(type) {
	case PutRecord:
		k.records[s.Group] = s.Record
	case DeleteRecord:
		delete(k.records, s.Group)
	case PutPending:
		if k.pending[s.Group] == nil {
			k.pending[s.Group] = map[int64][]byte{}
		}
		k.pending[s.Group][s.ProducerID] = s.Record
	case DeletePending:
		delete(k.pending[s.Group], s.ProducerID)
	case PutMember:
		k.members[[2]string{s.Group, s.Member}] = s.Record
	case DeleteMember:
		delete(k.members, [2]string{s.Group, s.Member})
	case PutLocks:
		if k.locks[s.Group] == nil {
			k.locks[s.Group] = map[int32][]byte{}
		}
		k.locks[s.Group][s.Shard] = s.Record
	case DeleteLocks:
		delete(k.locks[s.Group], s.Shard)
	case PutProgress:
		s.Progress.CommitTime = k.now().UnixMilli()
		if k.progress[s.Group] == nil {
			k.progress[s.Group] = map[message.Queue]Progress{}
		}
		k.progress[s.Group][s.Progress.Queue] = s.Progress
	case ForgetProgress:
		if p, ok := k.progress[s.Group][s.Queue]; ok && (s.Time == 0 || s.Time == p.CommitTime) {
			delete(k.progress[s.Group], s.Queue)
		}
	case ForgetGroup:
		delete(k.progress, s.Group)
	default:
		panic("a step that is none")
	}
	for name, of := range k.progress {
		if len(of) == 0 {
			delete(k.progress, name)
		}
	}
}

func (k *fakeStorage) Flush(context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range k.late {
		k.step(s)
	}
	k.late = nil
	return nil
}

func (k *fakeStorage) Progress(group string, q message.Queue) (Progress, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p, ok := k.progress[group][q]
	return p, ok
}

func (k *fakeStorage) GroupOffsets(group string) []Progress {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.SortedFunc(maps.Values(k.progress[group]), func(a, b Progress) int {
		return int(a.Queue.Number - b.Queue.Number)
	})
}

func (k *fakeStorage) HasOffsets(group string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.progress[group]) > 0
}

func (k *fakeStorage) Groups() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Sorted(maps.Keys(k.progress))
}

var errDisk = errors.New("the disk is on fire")
