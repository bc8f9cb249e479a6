package bench

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
)

// bareLimits measures loops that do nothing but a broker's system calls.
func (s settings) bareLimits() (string, error) {
	var b strings.Builder
	b.WriteString("### The machine's own limits\n\n| bare loop | MB/s, or thousands of 1000 B records a second |\n|---|---|\n")
	for _, loop := range []struct {
		name string
		run  func() (float64, error)
	}{
		{"append 8 MiB to a file, `fsync`", func() (float64, error) { return s.diskLoop(8 << 20) }},
		{"append 64 KiB to a file, `fsync`", func() (float64, error) { return s.diskLoop(64 << 10) }},
		{"write 4 MiB past the page cache, `fdatasync`", s.directLoop},
		{"write 1 MiB to a loopback socket, read it", s.loopbackLoop},
		{"send a cached file to that socket by `sendfile`, as Apache Kafka does", func() (float64, error) { return s.fileLoop(sendFile) }},
		{"the same by `pread`, CRC-32C and `write`, as duolog does", func() (float64, error) { return s.fileLoop(sendChecked()) }},
	} {
		rates := make([]float64, s.rounds)
		for i := range rates {
			syscall.Sync()
			err := warmMemory()
			if err == nil {
				rates[i], err = loop.run()
			}
			if err != nil && !errors.Is(err, errors.ErrUnsupported) { // then its rate is 0
				return "", err
			}
		}
		fmt.Fprintf(&b, "| %s | %.0f (%.0f to %.0f) |\n", loop.name, median(rates), slices.Min(rates), slices.Max(rates))
	}
	return b.String(), nil
}

// repeat returns the MB a second that a step moves.
func (s settings) repeat(size int, step func([]byte) error) (float64, error) {
	chunk, began, steps := slices.Repeat([]byte("not zero"), size/8), time.Now(), 0
	for ; time.Since(began) < s.duration; steps++ {
		if err := step(chunk); err != nil {
			return 0, err
		}
	}
	return float64(steps) * float64(size) / 1e6 / time.Since(began).Seconds(), nil
}

func (s settings) diskLoop(size int) (float64, error) {
	f, err := os.CreateTemp(s.dir, "bare-")
	if err != nil {
		return 0, err
	}
	rate, err := s.repeat(size, func(chunk []byte) error {
		_, err := f.Write(chunk)
		return errors.Join(err, f.Sync())
	})
	return rate, errors.Join(err, f.Close(), os.Remove(f.Name()))
}

// directLoop writes a preallocated file again and again, as a log does whose segments are recycled.
func (s settings) directLoop() (rate float64, err error) {
	const step, size = 4 << 20, 1 << 30
	fs, ok := vfs.FS(vfs.Disk{}).(vfs.DirectFS)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	name := filepath.Join(s.dir, "bare-direct")
	f, err := vfs.Disk{}.Create(name)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(name)) }()
	if err := f.Preallocate(size); err != nil {
		return 0, err
	}
	memory, free, err := fs.DirectMemory(step)
	if err != nil {
		return 0, err
	}
	defer free()
	direct, err := fs.OpenDirect(name)
	if err != nil {
		return 0, err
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

// socketStep is what the loops on a socket move at a time.
const socketStep = 1 << 20

func (s settings) loopbackLoop() (float64, error) {
	chunk := make([]byte, socketStep)
	return s.socketLoop(func(out net.Conn) error {
		_, err := out.Write(chunk)
		return err
	})
}

// A fileSender sends one step of a file, from an offset on.
type fileSender func(out net.Conn, f *os.File, at int64) error

func sendFile(out net.Conn, f *os.File, at int64) error {
	if _, err := f.Seek(at, io.SeekStart); err != nil {
		return err
	}
	_, err := io.CopyN(out, f, socketStep) // package net makes it a sendfile
	return err
}

func sendChecked() fileSender {
	chunk := make([]byte, socketStep)
	want := crc32c.Sum(chunk)
	return func(out net.Conn, f *os.File, at int64) error {
		if _, err := f.ReadAt(chunk, at); err != nil || crc32c.Sum(chunk) != want {
			return errors.Join(err, errors.New("the file is not read as it was written"))
		}
		_, err := out.Write(chunk)
		return err
	}
}

// fileLoop sends a file again and again that is in the kernel's cache, and too large for the processor's.
func (s settings) fileLoop(send fileSender) (rate float64, err error) {
	const steps = 512
	f, err := os.CreateTemp(s.dir, "bare-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	chunk := make([]byte, socketStep)
	for range steps {
		if _, err := f.Write(chunk); err != nil {
			return 0, err
		}
	}
	step := int64(0)
	return s.socketLoop(func(out net.Conn) error {
		step++
		return send(out, f, step%steps*socketStep)
	})
}

// socketLoop reads what another goroutine writes to a loopback socket.
func (s settings) socketLoop(write func(out net.Conn) error) (float64, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer func() { _ = l.Close() }() // it accepts once
	out, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return 0, err
	}
	in, err := l.Accept()
	if err != nil {
		return 0, errors.Join(err, out.Close())
	}
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		for write(out) == nil {
		}
		_ = out.Close() // so a write that fails too early fails the reader
	})
	rate, err := s.repeat(socketStep, func(chunk []byte) error {
		_, err := io.ReadFull(in, chunk)
		return err
	})
	return rate, errors.Join(err, in.Close())
}
