package wire

import (
	"sync"
	"syscall"
	"time"
)

// With TLS, a large frame arrives in 16 KiB records that clients write one by one. A reader that keeps up is woken for
// each record, which costs more than reading it. The reader therefore sleeps until bulkBytes are available, as long as
// that many more bytes are certain to arrive.

const (
	bulkBytes = 128 << 10
	// bulkMargin exceeds the frame bytes that TLS may have buffered internally.
	bulkMargin = 64 << 10
	// bulkTimeout is the time after which the client counts as slow. Its data is then read as it arrives, so that the
	// frame timeout restarts.
	bulkTimeout = 50 * time.Millisecond
)

// inBulk reports whether a frame with this many bytes remaining will still need bulkBytes from the socket after the
// next read step.
func (c *Conn) inBulk(remaining int) bool {
	return c.cork != nil && remaining-c.cork.buffered() >= chunkBytes+bulkBytes+bulkMargin
}

// beginBulk makes the reader sleep until bulkBytes are available. Calling end restores normal wakeups.
func (c *Conn) beginBulk() (end func()) {
	socket, ok := c.socket.(syscall.Conn)
	if !ok {
		return func() {}
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return func() {}
	}
	setLowWatermark(raw, bulkBytes)
	lower := sync.OnceFunc(func() { setLowWatermark(raw, 1) })
	late := time.AfterFunc(bulkTimeout, lower)
	return func() {
		late.Stop()
		lower()
	}
}
