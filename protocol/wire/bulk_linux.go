package wire

import "syscall"

// setLowWatermark sets SO_RCVLOWAT: the kernel wakes the reader only when that many bytes are available or the stream
// has ended.
func setLowWatermark(socket syscall.RawConn, bytes int) {
	_ = socket.Control(func(fd uintptr) { // fails for closed and non-TCP sockets, which do not need it
		_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVLOWAT, bytes)
	})
}
