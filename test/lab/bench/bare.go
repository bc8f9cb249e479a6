package bench

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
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
		{"write 1 MiB to a loopback socket, read it", s.loopbackLoop},
	} {
		rates := make([]float64, s.rounds)
		for i := range rates {
			syscall.Sync()
			var err error
			if rates[i], err = loop.run(); err != nil {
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

func (s settings) loopbackLoop() (float64, error) {
	const size = 1 << 20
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
	go func() {
		for chunk := make([]byte, size); ; {
			if _, err := out.Write(chunk); err != nil {
				return
			}
		}
	}()
	rate, err := s.repeat(size, func(chunk []byte) error {
		_, err := io.ReadFull(in, chunk)
		return err
	})
	return rate, errors.Join(err, out.Close(), in.Close())
}
