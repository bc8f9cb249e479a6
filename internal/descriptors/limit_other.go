//go:build !unix

package descriptors

// Limit returns Unlimited, because sockets and files do not share a limited table on this platform.
func Limit() int { return Unlimited }
