package wire

import (
	"bytes"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

func TestSlowRequestsAreLogged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		time.Sleep(time.Hour) // move virtual time past its start
		var lines bytes.Buffer
		slow := NewSlowLog("kafka", func() time.Duration {
			return time.Second
		}, slog.New(slog.NewTextHandler(&lines, nil)), nil)
		served := func(took, requestedWait time.Duration) *CompletedRequest {
			r := &CompletedRequest{
				Name: "Produce", Client: netip.MustParseAddrPort("10.0.0.7:41"), Took: took,
				ResponseQueue: 100 * time.Millisecond,
			}
			r.RequestedWait = requestedWait
			r.RecordAppend(Append{Topic: "orders", Bytes: 70, Queued: 200 * time.Millisecond, Stored: time.Second})
			r.RecordAppend(Append{Topic: "quick", Bytes: 7, Stored: time.Millisecond})
			return r
		}
		slow.Observe(served(999*time.Millisecond, 0))
		slow.Observe(served(time.Minute, 59*time.Second+500*time.Millisecond))
		if lines.Len() > 0 {
			t.Fatalf("neither quick requests nor long polls are slow: %s", &lines)
		}
		for range 3 {
			slow.Observe(served(1500*time.Millisecond, 0))
		}
		const want = "request=Produce client=10.0.0.7:41 took=1.5s response_queue=100ms log_queue=200ms log_store=1s " +
			"elsewhere=200ms topic=orders bytes=70 suppressed=0"
		if text := lines.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, want) {
			t.Fatalf("%s\nwant one line with %s", text, want)
		}
		lines.Reset()
		time.Sleep(time.Second)
		slow.Observe(served(2*time.Second, 0))
		if !strings.Contains(lines.String(), "suppressed=2") {
			t.Error(lines.String())
		}
		off := NewSlowLog("kafka", func() time.Duration { return -1 }, slog.New(slog.NewTextHandler(&lines, nil)), nil)
		lines.Reset()
		off.Observe(served(time.Hour, 0))
		if lines.Len() > 0 {
			t.Error(lines.String())
		}
	})
}
