package rocketfmt

import (
	"errors"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestProperties(t *testing.T) {
	tests := map[string][]string{
		"":                        nil,
		"a\x01b\x02":              {"a=b"},
		"a\x01b":                  {"a=b"},
		"a\x01b\x02c\x01d e\x02":  {"a=b", "c=d e"},
		"\x01b\x02a\x01\x02x\x02": nil,
		"a\x01b\x01c\x02":         {"a=b\x01c"},
		"\x02\x02k\x01v\x02\x02":  {"k=v"},
	}
	for encoded, want := range tests {
		var got []string
		for name, value := range Properties(encoded) {
			got = append(got, name+"="+value)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %q, want %q", encoded, got, want)
		}
	}
	if got := string(AppendProperty(AppendProperty(nil, "a", "b"), "c", "")); got != "a\x01b\x02c\x01\x02" ||
		len(got) != PropertySize("a", "b")+PropertySize("c", "") {
		t.Errorf("encoding is %q", got)
	}
}

func TestOffsetMessageID(t *testing.T) {
	for _, tt := range []struct {
		host string
		want string
	}{
		{"10.0.0.2:10911", "0A00000200002A9F000000000000002A"},
		{"[2001:db8::1]:1", "20010DB800000000000000000000000100000001000000000000002A"},
	} {
		host := netip.MustParseAddrPort(tt.host)
		id := OffsetMessageID(host, 42)
		if id != tt.want {
			t.Errorf("id is %s, want %s", id, tt.want)
		}
		gotHost, position, err := ParseOffsetMessageID(strings.ToLower(id))
		if err != nil || gotHost != host || position != 42 {
			t.Errorf("%s came back as %v, %d, %v", id, gotHost, position, err)
		}
	}
	for _, bad := range []string{"", "xyz", strings.Repeat("0", 30), strings.Repeat("g", 32),
		"0A000002FFFFFFFF000000000000002A"} {
		if _, _, err := ParseOffsetMessageID(bad); !errors.Is(err, ErrMessageID) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestUniqueIDs(t *testing.T) {
	now := time.Date(2026, 3, 1, 0, 0, 1, 0, time.UTC)
	ids := NewUniqueIDs(netip.MustParseAddr("10.0.0.1"), 0x1234, 0xABCDEF01, func() time.Time { return now })
	if got, want := ids.Next(), "0A0000011234ABCDEF01000003E80001"; got != want {
		t.Errorf("id is %s, want %s", got, want)
	}
	seen := map[string]bool{}
	for range 1000 {
		id := ids.Next()
		if seen[id] || len(id) != 32 {
			t.Fatalf("id %s", id)
		}
		seen[id] = true
	}
	if id := NewUniqueIDs(netip.Addr{}, 1, 1, time.Now).Next(); len(id) != 32 {
		t.Errorf("id without an address is %s", id)
	}
}

func TestPopHandles(t *testing.T) {
	want := PopHandle{
		StartOffset: 5, PopTime: 1_700_000_000_000, InvisibleMillis: 60_000, ReviveQueue: 7, Retry: "0",
		Broker: "broker-0", QueueID: 3, Offset: 9,
	}
	const short = "5 1700000000000 60000 7 0 broker-0 3 9"
	for text, position := range map[string]int64{short: 0, short + " 4711": 4711} {
		want.Position = position
		if got, err := ParsePopHandle(text); err != nil || got != want {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	want.Position = 4711
	if want.String() != short+" 4711" {
		t.Errorf("it is written %q", want.String())
	}
	want.Offset, want.Position = 0, 0
	if got, err := ParsePopHandle("5 1700000000000 60000 7 0 broker-0 3"); err != nil || got != want {
		t.Errorf("without an offset: %+v, %v", got, err)
	}
	for _, text := range []string{"", " ", "5", "5 1700000000000 60000 7 0 broker-0 x 9",
		"5 1700000000000 60000 99999999999 0 broker-0 3 9", "5  60000 7 0 broker-0 3 9", "1 2 3 4 5 6 7 8 9 10"} {
		if got, err := ParsePopHandle(text); !errors.Is(err, ErrHandle) {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
}
