package bench

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/test/harness/node"
)

// bareLimits measures loops that perform only a broker's system calls.
func (s settings) bareLimits() (string, error) {
	var b strings.Builder
	b.WriteString("### Hardware limits\n\n| bare loop | MB/s, or thousands of 1000 B records a second | p99 of a " +
		"step, ms | time in steps that stall, % |\n|---|---|---|---|\n")
	// The loops that fill the page cache run last, because freeing their memory stalls the machine for a while.
	for _, loop := range []struct {
		name  string
		run   func() (loopStats, error)
		fills bool
	}{
		{
			name: "write 24 KiB over existing data, `fdatasync`, as duolog does for 20 small messages",
			run:  s.overwriteLoop,
		},
		{name: "… while all CPUs are busy", run: busy(s.overwriteLoop)},
		{name: "write 4 MiB with direct I/O, `fdatasync`", run: s.directLoop},
		{name: "… while all CPUs are busy", run: busy(s.directLoop)},
		{name: "write 1 MiB to a loopback socket, read it", run: s.loopbackLoop},
		{name: "send a cached file to that socket by `sendfile`, as Apache Kafka does", run: func() (loopStats, error) {
			return s.fileLoop(sendFile, false)
		}},
		{name: "the same by `pread`, CRC-32C and `write`, as duolog does", run: func() (loopStats, error) {
			return s.fileLoop(sendChecked(), false)
		}},
		{name: "send an uncached file by `sendfile`", run: func() (loopStats, error) {
			return s.fileLoop(sendFile, true)
		}},
		{name: "append 64 KiB to a file, `fsync`", run: func() (loopStats, error) {
			return s.diskLoop(64 << 10)
		}, fills: true},
		{name: "append 8 MiB to a file, `fsync`", run: func() (loopStats, error) {
			return s.diskLoop(8 << 20)
		}, fills: true},
	} {
		rates := make([]float64, s.rounds)
		tails := make([]float64, s.rounds)
		stalls := make([]float64, s.rounds)
		for i := range rates {
			syscall.Sync()
			if loop.fills {
				if err := touch(firstWarmBytes); err != nil {
					return "", err
				}
			}
			p, err := loop.run()
			if err != nil && !errors.Is(err, errors.ErrUnsupported) { // unsupported loops report a rate of 0
				return "", err
			}
			rates[i] = p.mbPerSecond
			tails[i] = p.p99.Seconds() * 1000
			stalls[i] = 100 * p.stalled
		}
		fmt.Fprintf(&b, "| %s | %.0f (%.0f to %.0f) | %.1f (%.1f to %.1f) | %.0f |\n", loop.name,
			median(rates), slices.Min(rates), slices.Max(rates), median(tails), slices.Min(tails), slices.Max(tails),
			median(stalls))
	}
	return b.String(), nil
}

// loopStats is the throughput and latency of a loop.
type loopStats struct {
	mbPerSecond float64
	p99         time.Duration // of a step
	stalled     float64       // fraction of time in steps that exceeded the median by stall
}

const stall = 5 * time.Millisecond

// busy runs a loop while other processes consume all spare CPU time. On a virtual machine, disk I/O may be charged to
// the same CPU budget.
func busy(loop func() (loopStats, error)) func() (loopStats, error) {
	return func() (loopStats, error) {
		for range runtime.NumCPU() {
			cmd := exec.Command("nice", "-n", "19", "sh", "-c", "while :; do :; done")
			cmd.SysProcAttr = node.DieWithParent()
			if err := cmd.Start(); err != nil {
				return loopStats{}, err
			}
			defer func() {
				_ = cmd.Process.Kill() // it never exits by itself
				_ = cmd.Wait()
			}()
		}
		return loop()
	}
}

// repeat times a step that transfers size bytes.
func (s settings) repeat(size int, step func([]byte) error) (loopStats, error) {
	chunk := slices.Repeat([]byte("not zero"), size/8)
	var steps []time.Duration
	var sum time.Duration
	for sum <= s.duration {
		began := time.Now()
		if err := step(chunk); err != nil {
			return loopStats{}, err
		}
		took := time.Since(began)
		steps, sum = append(steps, took), sum+took
	}
	slices.Sort(steps)
	var stalled time.Duration
	for _, took := range steps {
		if took > steps[len(steps)/2]+stall {
			stalled += took
		}
	}
	return loopStats{float64(len(steps)) * float64(size) / 1e6 / sum.Seconds(), steps[len(steps)*99/100],
		stalled.Seconds() / sum.Seconds()}, nil
}

func (s settings) diskLoop(size int) (loopStats, error) {
	f, err := os.CreateTemp(s.dir, "bare-")
	if err != nil {
		return loopStats{}, err
	}
	rate, err := s.repeat(size, func(chunk []byte) error {
		_, err := f.Write(chunk)
		return errors.Join(err, f.Sync())
	})
	return rate, errors.Join(err, f.Close(), os.Remove(f.Name()))
}

// overwriteLoop overwrites allocated blocks, so that a sync does not wait for the file system journal.
func (s settings) overwriteLoop() (rate loopStats, err error) {
	const step, steps = 24 << 10, 2048
	name := filepath.Join(s.dir, "bare-small")
	f, err := vfs.Disk{}.Create(name)
	if err != nil {
		return loopStats{}, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(name)) }()
	zeros := make([]byte, step)
	for i := range int64(steps) {
		if _, err := f.WriteAt(zeros, i*step); err != nil {
			return loopStats{}, err
		}
	}
	if err := f.Sync(); err != nil {
		return loopStats{}, err
	}
	at := int64(0)
	return s.repeat(step, func(chunk []byte) error {
		_, err := f.WriteAt(chunk, at%steps*step)
		at++
		return errors.Join(err, f.SyncData())
	})
}

// directLoop repeatedly overwrites a preallocated file, like a log with recycled segments.
func (s settings) directLoop() (rate loopStats, err error) {
	const step, size = 4 << 20, 1 << 30
	fs, ok := vfs.FS(vfs.Disk{}).(vfs.DirectFS)
	if !ok {
		return loopStats{}, errors.ErrUnsupported
	}
	name := filepath.Join(s.dir, "bare-direct")
	f, err := vfs.Disk{}.Create(name)
	if err != nil {
		return loopStats{}, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(name)) }()
	if err := f.Preallocate(size); err != nil {
		return loopStats{}, err
	}
	memory, free, err := fs.DirectMemory(step)
	if err != nil {
		return loopStats{}, err
	}
	defer free()
	direct, err := fs.OpenDirect(name)
	if err != nil {
		return loopStats{}, err
	}
	at := int64(0)
	rate, err = s.repeat(step, func(chunk []byte) error {
		copy(memory, chunk)
		_, err := direct.WriteAt(memory, at%size)
		at += step
		return errors.Join(err, f.SyncData())
	})
	return rate, errors.Join(err, direct.Close())
}

// socketStep is the number of bytes that the socket loops transfer per step.
const socketStep = 1 << 20

func (s settings) loopbackLoop() (loopStats, error) {
	chunk := make([]byte, socketStep)
	return s.socketLoop(func(out net.Conn) error {
		_, err := out.Write(chunk)
		return err
	})
}

// A fileSender sends socketStep bytes of a file, starting at an offset.
type fileSender func(out net.Conn, f *os.File, at int64) error

func sendFile(out net.Conn, f *os.File, at int64) error {
	if _, err := f.Seek(at, io.SeekStart); err != nil {
		return err
	}
	_, err := io.CopyN(out, f, socketStep) // package net uses sendfile
	return err
}

func sendChecked() fileSender {
	chunk := make([]byte, socketStep)
	want := crc32c.Sum(chunk)
	return func(out net.Conn, f *os.File, at int64) error {
		if _, err := f.ReadAt(chunk, at); err != nil || crc32c.Sum(chunk) != want {
			return errors.Join(err, errors.New("file checksum mismatch"))
		}
		_, err := out.Write(chunk)
		return err
	}
}

// fileLoop repeatedly sends a file that fits in the page cache but not in the CPU cache. If cold is set, the file is
// evicted before each pass.
func (s settings) fileLoop(send fileSender, cold bool) (rate loopStats, err error) {
	const steps = 512
	f, err := os.CreateTemp(s.dir, "bare-")
	if err != nil {
		return loopStats{}, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	chunk := make([]byte, socketStep)
	for range steps {
		if _, err := f.Write(chunk); err != nil {
			return loopStats{}, err
		}
	}
	if err := f.Sync(); err != nil {
		return loopStats{}, err
	}
	step := int64(-1)
	return s.socketLoop(func(out net.Conn) error {
		step++
		if cold && step%steps == 0 {
			if err := node.DropCaches(f.Name()); err != nil {
				return err
			}
		}
		return send(out, f, step%steps*socketStep)
	})
}

// socketLoop reads the data that another goroutine writes to a loopback socket.
func (s settings) socketLoop(write func(out net.Conn) error) (loopStats, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return loopStats{}, err
	}
	defer func() { _ = l.Close() }() // it accepts once
	out, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return loopStats{}, err
	}
	in, err := l.Accept()
	if err != nil {
		return loopStats{}, errors.Join(err, out.Close())
	}
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		for write(out) == nil {
		}
		_ = out.Close() // makes the reader fail if a write fails early
	})
	rate, err := s.repeat(socketStep, func(chunk []byte) error {
		_, err := io.ReadFull(in, chunk)
		return err
	})
	return rate, errors.Join(err, in.Close())
}
