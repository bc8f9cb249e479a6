package rocketcore

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
)

// An append with an idempotency key, immediate or delayed, is stored once, also across restarts, until the key's record
// is deleted.
func TestAppendOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs, q := vfs.NewMemory(), testQueue(1, 0)
		cfg := testConfig(fs)
		cfg.Options.Log.SegmentBytes = 64 << 10 // so that sidecars are written
		s := openStore(t, cfg)
		openQueues(t, s, q)
		once := func(key, value string, delay time.Duration) Appended {
			a := Append{
				Queue: q, Batch: batchOf(s.Now(), value),
				Idempotency: &IdempotencyKey{Key: key, Note: []byte("of " + value[:min(len(value), 9)])},
			}
			if delay > 0 {
				a.Due = s.Now() + delay.Milliseconds()
			}
			return mustAppend(t, s, a)
		}
		var want []string
		for round := range 60 {
			key := fmt.Sprint("key ", round)
			value := fmt.Sprint(round, strings.Repeat("x", 3000))
			first := once(key, value, 0)
			if again := once(key, "again", 0); !again.Duplicate || again.BaseOffset != first.BaseOffset ||
				again.Position != first.Position || again.Time != first.Time {
				t.Fatalf("%q again is %+v, at first %+v", key, again, first)
			}
			want = append(want, fmt.Sprintf("%d=%s", round, value))
			if round%20 == 19 {
				closeStore(t, s)
				s = openStore(t, cfg)
				if again := once("key 0", "again", time.Hour); !again.Duplicate || again.BaseOffset != 0 {
					t.Fatalf("after a restart: %+v", again)
				}
			}
			if f, n, err := s.Search().Lookup(t.Context(), first.Position); err != nil || n != 0 ||
				f.BaseOffset != first.BaseOffset {
				t.Fatalf("position %v: offset %d, %v", first.Position, f.BaseOffset, err)
			}
		}
		wantValues(t, s, q, want...)

		late := once("late", "late", time.Minute)
		if again := once("late", "early", 0); !late.Delayed || !again.Duplicate || !again.Delayed ||
			again.Position != late.Position {
			t.Errorf("late %+v, again %+v", late, again)
		}
		record, ok := s.Records().Get("late")
		if at, note, err := ReadOnce(record); !ok || err != nil || at.Position != late.Position ||
			string(note) != "of late" {
			t.Errorf("record %q says %+v, %q, %v", record, at, note, err)
		}
		time.Sleep(time.Minute + 10*time.Millisecond)
		want = append(want, "60=late")
		wantValues(t, s, q, want...)

		c := NewChange(0)
		c.Delete("late")
		if err := s.Records().Write(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		if again := once("late", "anew", 0); again.Duplicate || again.BaseOffset != 61 {
			t.Errorf("after its record is gone: %+v", again)
		}
		wantValues(t, s, q, append(want, "61=anew")...)

		// A rejected append does not record its key.
		if _, err := s.Append(Append{Queue: testQueue(9, 9), Batch: batchOf(0, "x"),
			Idempotency: &IdempotencyKey{Key: "r"}}).Wait(t.Context()); !errors.Is(err, ErrUnknownQueue) {
			t.Error(err)
		}
		if _, ok := s.Records().Get("r"); ok {
			t.Error("a rejected append is remembered")
		}
		if _, err := s.Append(Append{Queue: q, Batch: batchOf(0, "x"), Idempotency: &IdempotencyKey{}}).
			Wait(t.Context()); !errors.Is(err, ErrTooLarge) {
			t.Error(err)
		}
	})
}

// An index rebuilt from the log contains the stored append and not its duplicates.
func TestOnceIsRebuilt(t *testing.T) {
	fs, q := vfs.NewMemory(), testQueue(1, 0)
	cfg := testConfig(fs)
	cfg.Options.Log.SegmentBytes = 64 << 10
	s := openStore(t, cfg)
	openQueues(t, s, q)
	for i := range 200 {
		mustAppend(t, s, Append{
			Queue: q, Batch: batchOf(int64(i), fmt.Sprint(i, strings.Repeat("y", 2000))),
			Idempotency: &IdempotencyKey{Key: fmt.Sprint(i / 2)},
		})
	}
	want := readAll(t, s, q, 0)
	closeStore(t, s)
	removed := 0
	files, err := fs.List(cfg.Dir + "/index")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if err := fs.Remove(cfg.Dir + "/index/" + f); err != nil {
			t.Fatal(err)
		}
		removed++
	}
	s = openStore(t, cfg)
	if got := readAll(t, s, q, 0); removed == 0 || len(got) != 100 || !slices.Equal(got, want) {
		t.Errorf("%d files were removed; %d records are read, before %d", removed, len(got), len(want))
	}
}
