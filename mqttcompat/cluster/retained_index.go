package cluster

import (
	"iter"
	"slices"
	"sort"
	"strings"

	"github.com/duolog/duolog/rocketcore/message"
)

// retainedEntry describes a retained message. Its record stays in the shard's state.
type retainedEntry struct {
	name string
	Position
	expires int64 // ms; 0: never
	size    int
}

func (e *retainedEntry) expired(now int64) bool { return e.expires != 0 && e.expires <= now }

// retainedIndex holds entries in the order of their names, so that a scan can begin at a filter's prefix and resume
// after any name. It is a list of sorted chunks, none of which is empty.
type retainedIndex struct {
	chunks          [][]retainedEntry
	count, expiring int
	bytes           int64
	topics          map[message.TopicID]int
}

const maxChunk = 512

// find returns the place of a name, or where it would be inserted. The index must not be empty.
func (x *retainedIndex) find(name string) (chunk, at int, found bool) {
	chunk = max(sort.Search(len(x.chunks), func(i int) bool { return x.chunks[i][0].name > name })-1, 0)
	at, found = slices.BinarySearchFunc(x.chunks[chunk], name, func(e retainedEntry, name string) int {
		return strings.Compare(e.name, name)
	})
	return chunk, at, found
}

func (x *retainedIndex) get(name string) *retainedEntry {
	for e := range x.from(name) {
		if e.name == name {
			return e
		}
		break
	}
	return nil
}

func (x *retainedIndex) account(e *retainedEntry, sign int) {
	x.count, x.bytes = x.count+sign, x.bytes+int64(sign*e.size)
	if e.expires != 0 {
		x.expiring += sign
	}
	if x.topics == nil {
		x.topics = map[message.TopicID]int{}
	}
	x.topics[e.Queue.Topic] += sign
	if x.topics[e.Queue.Topic] == 0 {
		delete(x.topics, e.Queue.Topic)
	}
}

func (x *retainedIndex) set(e retainedEntry) {
	x.account(&e, 1)
	if len(x.chunks) == 0 {
		x.chunks = [][]retainedEntry{{e}}
		return
	}
	i, at, found := x.find(e.name)
	if found {
		x.account(&x.chunks[i][at], -1)
		x.chunks[i][at] = e
		return
	}
	chunk := slices.Insert(x.chunks[i], at, e)
	x.chunks[i] = chunk
	if len(chunk) > maxChunk {
		x.chunks = slices.Replace(x.chunks, i, i+1, slices.Clone(chunk[:maxChunk/2]), slices.Clone(chunk[maxChunk/2:]))
	}
}

func (x *retainedIndex) remove(name string) bool {
	if len(x.chunks) == 0 {
		return false
	}
	i, at, found := x.find(name)
	if found {
		x.account(&x.chunks[i][at], -1)
		x.chunks[i] = slices.Delete(x.chunks[i], at, at+1)
		if len(x.chunks[i]) == 0 {
			x.chunks = slices.Delete(x.chunks, i, i+1)
		}
	}
	return found
}

// from yields the entries from a name on. The index must not change meanwhile.
func (x *retainedIndex) from(name string) iter.Seq[*retainedEntry] {
	return func(yield func(*retainedEntry) bool) {
		if len(x.chunks) == 0 {
			return
		}
		for i, at, _ := x.find(name); i < len(x.chunks); i, at = i+1, 0 {
			for ; at < len(x.chunks[i]); at++ {
				if !yield(&x.chunks[i][at]) {
					return
				}
			}
		}
	}
}
