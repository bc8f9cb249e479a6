package remoting

import (
	"errors"
	"testing"
)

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
	if want.Position = 4711; want.String() != short+" 4711" {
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

func TestPoppedOffsets(t *testing.T) {
	starts := AppendStartOffset(AppendStartOffset("", PopNormal, 0, 5), PopNormal, 2, 7)
	offsets := AppendMessageOffsets(AppendMessageOffsets("", PopNormal, 0, []int64{5, 6}), PopNormal, 2, []int64{7})
	if starts != "0 0 5;0 2 7" || offsets != "0 0 5,6;0 2 7" {
		t.Errorf("%q and %q", starts, offsets)
	}
}
