package wire

import (
	"sync"
	"syscall"
	"time"
)

// Under TLS a large frame comes in records of 16 KiB, which clients write one by one. A reader that keeps up is woken for each, which costs more than
// reading it. So it sleeps until bulkBytes are there, while so many are sure to come.

const (
	bulkBytes = 128 << 10
	// bulkMargin is more than TLS may have read of a frame without showing it.
	bulkMargin = 64 << 10
	// bulkPatience is when a frame is taken for that of a slow client, whose every piece is read so that its time-out begins anew.
	bulkPatience = 50 * time.Millisecond
)

// inBulk says that a frame that lacks so many bytes will get bulkBytes more from the socket, after the step that is read next.
func (c *Conn) inBulk(lacking int) bool {
	return c.cork != nil && lacking-c.cork.buffered() >= chunkBytes+bulkBytes+bulkMargin
}

// beginBulk lets the reader sleep until bulkBytes have come, up to the call of end.
func (c *Conn) beginBulk() (end func()) {
	socket, ok := c.socket.(syscall.Conn)
	if !ok {
		return func() {}
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return func() {}
	}
	wakeFrom(raw, bulkBytes)
	lower := sync.OnceFunc(func() { wakeFrom(raw, 1) })
	late := time.AfterFunc(bulkPatience, lower)
	return func() {
		late.Stop()
		lower()
	}
}
