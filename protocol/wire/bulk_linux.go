package wire

import "syscall"

// wakeFrom has the system wake a socket's reader only when so many bytes have come, or no more will.
func wakeFrom(socket syscall.RawConn, bytes int) {
	_ = socket.Control(func(fd uintptr) { // it fails for a socket that is closed, or no TCP's; neither needs it
		_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVLOWAT, bytes)
	})
}
