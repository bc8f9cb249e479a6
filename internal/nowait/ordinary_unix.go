//go:build unix && (!linux || race)

package nowait

import "syscall"

// Read is read(2) for a non-blocking descriptor. It retries on EINTR.
func Read(fd uintptr, p []byte) (int, error) {
	for {
		n, err := syscall.Read(int(fd), p)
		if err != syscall.EINTR {
			return max(n, 0), err
		}
	}
}
