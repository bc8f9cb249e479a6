//go:build !race

package nowait

import (
	"math/bits"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// callBytes limits the bytes transferred by one call, because a call cannot be preempted, even by the garbage
// collector.
const callBytes = 1 << 20

// Read is read(2) for a non-blocking descriptor. It retries on EINTR.
func Read(fd uintptr, p []byte) (int, error) {
	for {
		n, _, errno := syscall.RawSyscall(unix.SYS_READ, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))),
			uintptr(min(len(p), callBytes)))
		if errno != syscall.EINTR {
			return outcome(n, errno)
		}
	}
}

// ReadCached reads the contiguous bytes at off that are in the page cache. The error is errors.ErrUnsupported if the
// system lacks this feature. After any other error, the caller should fall back to an ordinary read.
func ReadCached(fd uintptr, p []byte, off int64) (int, error) {
	to := vector(p[:min(len(p), callBytes)])
	high := uint64(off) >> (bits.UintSize - 1) >> 1 // the offset takes two words
	n, _, errno := syscall.RawSyscall6(unix.SYS_PREADV2, fd, uintptr(unsafe.Pointer(&to)), 1, uintptr(off),
		uintptr(high), unix.RWF_NOWAIT)
	return outcome(n, errno)
}

// callPieces is the maximum number of buffers in one write.
const callPieces = 128

// write is writev(2) for a non-blocking descriptor. It may write only a prefix of the buffers.
func write(fd uintptr, pieces [][]byte) (int, error) {
	var from [callPieces]syscall.Iovec
	count, remaining := 0, callBytes
	for ; count < min(len(pieces), callPieces) && remaining > 0; count++ {
		n := min(len(pieces[count]), remaining)
		from[count], remaining = vector(pieces[count][:n]), remaining-n
	}
	for {
		n, _, errno := syscall.RawSyscall(unix.SYS_WRITEV, fd, uintptr(unsafe.Pointer(&from)), uintptr(count))
		if errno != syscall.EINTR {
			return outcome(n, errno)
		}
	}
}

func vector(p []byte) syscall.Iovec {
	v := syscall.Iovec{Base: unsafe.SliceData(p)}
	v.SetLen(len(p))
	return v
}

func outcome(n uintptr, errno syscall.Errno) (int, error) {
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
