//go:build !linux

package wire

import "syscall"

// setLowWatermark does nothing: only Linux is known to wake a blocked reader when the watermark is lowered.
func setLowWatermark(syscall.RawConn, int) {}
