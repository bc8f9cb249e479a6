package client

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestReadTraces parses the trace formats of all client versions (class TraceDataEncoder) and skips malformed entries.
func TestReadTraces(t *testing.T) {
	sent := Message{Born: time.UnixMilli(7).UTC(), BornHost: "10.0.0.7:1"}
	for _, tt := range []struct{ body, want string }{
		{"Pub|5|r|shop|orders|ID|tag|k|h:1|11|3|0|true", "sent, shop at 5, 3 ms, true"},
		{"Pub|5|r|shop|orders|ID|tag|k|h:1|11|3|0|OFFSET|false", "sent, shop at 5, 3 ms, false"},
		{"Pub|5|r|shop|orders|ID|tag|k|h:1|11|3|0|OFFSET|true|10.0.0.7", "sent, shop at 5, 3 ms, true"},
		{"SubBefore|5|r|billing|R1|ID|0|k", ""},
		{"SubAfter|R1|ID|12|true|k|0|6|billing", "consumed, billing at 6, 12 ms, true"},
		{"SubAfter|R1|ID|12|false|k|1", "consumed,  at 7, 12 ms, false"},
		{"EndTransaction|5|r|shop|orders|ID|tag|k|h:1|2|T|COMMIT_MESSAGE|false", "committed, shop at 5, 0 ms, true"},
		{"EndTransaction|5|r|shop|orders|ID|tag|k|h:1|2|T|ROLLBACK_MESSAGE|true", "rolled back, shop at 5, 0 ms, true"},
		{"EndTransaction|5|r|shop|orders|ID|tag|k|h:1|2|T|UNKNOW|true", ""},
		{"Recall|5|r|shop|orders|ID|true", "recalled, shop at 5, 0 ms, true"},
		{"", ""}, {"Pub", ""}, {"Pub|99999999999999999999|r|shop|orders|", ""}, {"hello", ""},
	} {
		sent.Body = []byte(strings.ReplaceAll(tt.body, "|", "\x01") + "\x02")
		got := ""
		for _, s := range readTraces(&sent) {
			got = fmt.Sprintf("%s, %s at %d, %d ms, %t", s.Event, s.Group, s.Time.UnixMilli(), s.TookMS, !s.Failed)
			if s.id != "ID" || s.Client != "10.0.0.7:1" {
				t.Errorf("%s is %+v", tt.body, s)
			}
		}
		if got != tt.want {
			t.Errorf("%s: %q, want %q", tt.body, got, tt.want)
		}
	}
}
