//go:build unix

package descriptors

import "syscall"

// Limit returns the process's current limit on open descriptors. The Go runtime raises it to the hard limit at startup,
// and an operator can change it at any time.
func Limit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return Unlimited
	}
	return int(min(limit.Cur, Unlimited))
}
