// Package descriptors divides the process's file descriptors between storage and connections, so that clients cannot
// take the descriptors that the logs need.
//
// A [Plan] derives the shares from the limit. A [Pool] enforces the share of one kind of connection, and caches of open
// files enforce the share of storage with [CacheFull]. The descriptor table belongs to the process, and so does the
// count of open files.
package descriptors

import (
	"math"
	"sync/atomic"
)

// Unlimited is the limit of a process that has none.
const Unlimited = math.MaxInt32

var openFiles atomic.Int64

// FileOpened counts a file that storage has opened.
func FileOpened() { openFiles.Add(1) }

// FileClosed reverses FileOpened.
func FileClosed() { openFiles.Add(-1) }

// OpenFiles returns the number of files that storage has open.
func OpenFiles() int { return int(openFiles.Load()) }

// minCached is the number of files that a cache may always hold, so that a sequential reader does not reopen its file.
const minCached = 2

// CacheFull reports whether a cache that holds the given number of files must close one before it adds another: it has
// reached its own capacity, or storage as a whole has used up its share of the limit.
func CacheFull(held, capacity int) bool {
	return held >= capacity || held >= minCached && OpenFiles() >= cacheShare(Limit())
}

// cacheShare returns the number of open files above which caches stop growing.
func cacheShare(limit int) int { return limit / 4 }
