//go:build !linux

package wire

import "syscall"

// wakeFrom does nothing: only Linux is known to wake a waiting reader when the mark is lowered.
func wakeFrom(syscall.RawConn, int) {}
