package rocketcore

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// With two slots, FNV-1a puts these names into slots 0 and 1.
const moving, staying = "a", "b"

func slotStep(action SlotAction, epoch uint64) *SlotChange {
	return &SlotChange{Action: action, Count: 2, Slots: []SlotEpoch{{Number: 0, Epoch: epoch}}}
}

func slotKeys(name string) []string {
	return []string{
		"kafka.group/" + name, "kafka.member/1/" + name + "/m", "kafka.pending/7/" + name, "kafka.transaction/" + name,
		"mqtt.progress/" + name, "mqtt.session/" + name, "mqtt.subscriptions/" + name, "rocketmq.locked/3/" + name,
	}
}

func recordKeys(s *Store) (keys []string) {
	_ = s.Records().Each("", func(key string, _ []byte) error {
		keys = append(keys, key)
		return nil
	})
	return keys
}

func TestSlotMove(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, q := t.Context(), testQueue(1, 0)
		targetConfig := testConfig(vfs.NewMemory())
		source, target := openStore(t, testConfig(vfs.NewMemory())), openStore(t, targetConfig)
		for epoch := uint64(1); epoch <= 6; epoch += 2 { // raises the source's coordinator epoch above the target's
			must.OK(t, source.Slots().Change(ctx, slotStep(CloseSlots, epoch)))
			must.OK(t, source.Slots().Change(ctx, slotStep(OpenSlots, epoch+1)))
		}
		before, _ := source.Slots().CoordinatorEpoch()
		c, stays := NewChange(before), append(slotKeys(staying), "mqtt.retained/"+moving)
		for _, key := range slices.Concat(slotKeys(moving), stays) {
			put := NewChange(0)
			put.Put(key, []byte(strings.Repeat("v", source.options.Log.CommandBytes/5)))
			must.OK(t, source.Records().Write(ctx, put))
		}
		offset := CommittedOffset{Queue: q, Offset: 5, LeaderEpoch: 2, Metadata: "m", Expires: -1}
		c.Commit(moving, offset)
		must.OK(t, source.Records().Write(ctx, c))
		source.Offsets().CommitLater(moving, CommittedOffset{Queue: q, Offset: 6})
		source.Offsets().CommitLater(staying, CommittedOffset{Queue: q, Offset: 9})

		imports, err := source.Slots().Seal(ctx, 2, []SlotEpoch{{Number: 0, Epoch: 7}})
		if err != nil || len(imports) < 3 {
			t.Fatalf("%d chunks, %v", len(imports), err)
		}
		put := NewChange(0)
		put.Put("kafka.group/"+moving, []byte("late"))
		for name, tt := range map[string]struct{ got, want error }{
			"previous epoch": {source.Records().Write(ctx, NewChange(before)), ErrNotLeader},
			"record":         {source.Records().Write(ctx, put), ErrSlotMoved},
			"commit": {
				source.Offsets().Commit(ctx, moving, []CommittedOffset{{Queue: q, Offset: 8}}), ErrSlotMoved,
			},
			"deletion": {source.Offsets().Delete(ctx, moving, nil), ErrSlotMoved},
			"flush":    {source.Offsets().Flush(ctx), nil},
		} {
			if !errors.Is(tt.got, tt.want) {
				t.Errorf("%s after the seal: %v, want %v", name, tt.got, tt.want)
			}
		}
		left := source.Offsets().WithdrawCommits(func(string, message.Queue) bool { return true })
		if len(left) != 1 || left[0].Group != moving || left[0].Offset.Offset != 6 {
			t.Errorf("the buffer holds %+v, want the commit of the sealed group", left)
		}

		for _, step := range slices.Concat(imports, imports) {
			must.OK(t, target.Slots().Change(ctx, step))
		}
		must.OK(t, target.Close())
		target = openStore(t, targetConfig)
		if target.Slots().View().Holds(moving) {
			t.Error("a restart has opened the slot")
		}
		must.OK(t, target.Slots().Change(ctx, slotStep(OpenSlots, 8)))
		must.OK(t, source.Slots().Change(ctx, slotStep(DropSlots, 8)))
		if err := target.Slots().Change(ctx, imports[0]); !errors.Is(err, ErrSlotMoved) ||
			!target.Slots().View().Holds(moving) {
			t.Errorf("a late import: %v", err)
		}
		if after, _ := target.Slots().CoordinatorEpoch(); after <= before {
			t.Errorf("the coordinator epoch went from %d to %d", before, after)
		}
		got, _ := target.Offsets().Get(moving, q)
		got.CommitTime, got.Number = 0, 0
		if got != offset || !slices.Equal(recordKeys(target), slotKeys(moving)) {
			t.Errorf("the target has %+v and %v", got, recordKeys(target))
		}
		slices.Sort(stays)
		if _, kept := source.Records().Get("kafka.group/" + moving); kept || source.Offsets().Has(moving) ||
			!slices.Equal(recordKeys(source), stays) || fmt.Sprint(source.Offsets().Groups()) != "[b]" {
			t.Errorf("the source keeps %v and the groups %v", recordKeys(source), source.Offsets().Groups())
		}
	})
}
