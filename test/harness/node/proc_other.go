//go:build !linux

package node

import (
	"errors"
	"syscall"
	"time"
)

func DieWithParent() *syscall.SysProcAttr { return nil }

var errOnlyLinux = errors.New("measured on Linux only")

// CPU is supported on Linux only.
func (n *Node) CPU() (time.Duration, error) { return 0, errOnlyLinux }

// CPUOf is CPU for any process.
func CPUOf(int) (time.Duration, error) { return 0, errOnlyLinux }

// RSS is supported on Linux only.
func (n *Node) RSS() (now, peak int64, err error) { return 0, 0, errOnlyLinux }

// MemoryOf is RSS for any process.
func MemoryOf(int) (now, peak int64, err error) { return 0, 0, errOnlyLinux }

// ResetPeak is supported on Linux only.
func ResetPeak(int) error { return errOnlyLinux }

// DropCaches is supported on Linux only.
func DropCaches(string) error { return errOnlyLinux }
