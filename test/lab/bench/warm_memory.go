package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
)

// A warmer touches and frees memory right before each run. A virtual machine returns free memory to its host, and the
// next process to touch that memory pays several times the cost of the copy. Without a warmer, this cost would hit a
// random server.
//
// It touches slightly more than the last run added to the page cache. Memory that a run leaves unused is returned to
// the host during the run, which stalls the whole machine.
type warmer struct {
	ran   bool
	added int64
}

// firstWarmBytes is roughly the maximum that a run writes.
const firstWarmBytes = 2560 << 20

// bytes returns how much memory to touch before the next run, with a margin for a faster run.
func (w *warmer) bytes() int64 {
	if !w.ran {
		return firstWarmBytes
	}
	return max(w.added+w.added/4, 0)
}

func (w *warmer) run(run func() error) error {
	syscall.Sync() // otherwise the memory is cold again once writeback finishes
	before, err := memoryInfo("Cached")
	if err = errors.Join(err, touch(w.bytes())); err != nil {
		return err
	}
	if err := run(); err != nil {
		return err
	}
	after, err := memoryInfo("Cached")
	w.ran, w.added = true, after-before
	return err
}

// withFullCache fills the page cache before a run that is too large for a warmer. The run then reclaims cache pages,
// like a server that has been up for a day. Without this, Apache Kafka needs a third more CPU to fault in memory from
// the host.
func withFullCache(dir string, run func() error) (err error) {
	available, err := memoryInfo("MemAvailable")
	if err != nil {
		return err
	}
	holes, err := os.CreateTemp(dir, "holes-") // a sparse file: reading it uses cache pages but no disk
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, holes.Close(), os.Remove(holes.Name())) }()
	if err := holes.Truncate(available); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, holes); err != nil {
		return err
	}
	return run()
}

func touch(bytes int64) error {
	if bytes == 0 {
		return nil
	}
	memory, err := syscall.Mmap(-1, 0, int(bytes), syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON)
	if err != nil {
		return err
	}
	for at := 0; at < len(memory); at += os.Getpagesize() {
		memory[at] = 1
	}
	return syscall.Munmap(memory)
}

// memoryInfo returns a line of /proc/meminfo, in bytes.
func memoryInfo(name string) (int64, error) {
	all, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut("\n"+string(all), "\n"+name+":")
	var kib int64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		return 0, fmt.Errorf("%s in /proc/meminfo: %w", name, err)
	}
	return kib << 10, nil
}
