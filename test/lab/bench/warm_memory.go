package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
)

// A warmer touches memory and frees it, right before each run of one server at one load. A virtual machine gives free memory back to its host, and
// whoever touches it next pays several times the cost of the copy. Which server that is would be a matter of luck.
//
// It touches what the last run has added to the page cache, and little more. What a run leaves free goes back to the host meanwhile, and that
// stalls the whole machine.
type warmer struct {
	ran   bool
	added int64
}

// firstWarmBytes is about the most that a run writes.
const firstWarmBytes = 2560 << 20

// bytes is how much is touched before the next run, which may be a faster one.
func (w *warmer) bytes() int64 {
	if !w.ran {
		return firstWarmBytes
	}
	return max(w.added+w.added/4, 0)
}

func (w *warmer) run(run func() error) error {
	syscall.Sync() // else the memory is cold again when the disk is idle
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

// withFullCache fills the page cache before a run that outgrows what a warmer could keep warm. The run then takes its pages from the cache, as a
// server does that has been up for a day. Without this Apache Kafka needs a third more CPU, for memory that the host has to give back.
func withFullCache(dir string, run func() error) (err error) {
	available, err := memoryInfo("MemAvailable")
	if err != nil {
		return err
	}
	holes, err := os.CreateTemp(dir, "holes-") // they take pages when they are read, and no disk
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
