package wire

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

func TestPacer(t *testing.T) {
	const limit, large = 4 * pacedFrom, 2 * pacedFrom
	for name, c := range map[string]struct {
		before int           // number of large frames admitted earlier
		read   bool          // whether they were read completely
		served time.Duration // time to serve each; 0 means forever
		size   int
		waits  time.Duration
	}{
		"free capacity":          {1, true, 0, large, 0},
		"a small frame":          {2, true, 0, pacedFrom - 1, 0},
		"larger than the limit":  {1, true, 0, 100 * limit, 0},
		"a busy node":            {4, true, 5 * time.Millisecond, large, 10 * time.Millisecond},
		"a disk that stalls":     {2, true, 3 * paceReading, large, 3 * paceReading},
		"a log that has stopped": {2, true, 0, large, paceServing},
		"stalled clients":        {2, false, 0, large, paceReading},
		"many stalled clients":   {1000, false, 0, large, paceMaxWait},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p := newPacer(limit)
				for range c.before {
					go func() {
						slot := p.admit(t.Context(), large)
						if c.read {
							slot.markRead()
						}
						if c.served > 0 {
							time.AfterFunc(c.served, slot.release)
						}
					}()
					synctest.Wait()
				}
				began := time.Now()
				p.admit(t.Context(), c.size)
				if got := time.Since(began); got != c.waits {
					t.Errorf("waited %v, want %v", got, c.waits)
				}
			})
		})
	}
}

// A frame holds its pacer slot from the start of reading until it is released, or until its client disconnects
// mid-frame.
func TestFramesReleasePacerSlot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, err := NewListener(nil, Options{PacedBytes: 2 * pacedFrom})
		if err != nil {
			t.Fatal(err)
		}
		taken := func() bool {
			if !l.pacer.bytes.TryAcquire(l.pacer.limit) {
				return true
			}
			l.pacer.bytes.Release(l.pacer.limit)
			return false
		}
		client, server := net.Pipe()
		c := newConn(l, server)
		go func() {
			whole := frame(make([]byte, pacedFrom))
			_, _ = client.Write(append(whole, whole[:pacedFrom/2]...)) // ReadFrame checks what arrived
			_ = client.Close()
		}()
		f, err := c.ReadFrame()
		if err != nil || !taken() {
			t.Fatalf("a frame that is being served has no place: %v", err)
		}
		time.Sleep(2 * paceReading)
		if !taken() {
			t.Error("a frame that has come whole loses its place like one of a slow client")
		}
		f.Release()
		if taken() {
			t.Error("a released frame keeps its place")
		}
		if _, err := c.ReadFrame(); err == nil || taken() {
			t.Errorf("half a frame keeps its place: %v", err)
		}
	})
}
