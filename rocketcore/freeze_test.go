package rocketcore

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/records"
)

func TestFrozenQueueRejectsNewMessages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs, q := vfs.NewMemory(), testQueue(1, 0)
		s := openStore(t, testConfig(fs))
		appendUnder := func(key string) error {
			a := Append{Queue: q, Batch: batchOf(1, "a")}
			if key != "" {
				a.Idempotency = &IdempotencyKey{Key: key}
			}
			_, err := s.Append(a).Wait(t.Context())
			return err
		}
		wantError(t, "freeze a missing queue", s.Mirrors().SetFrozen(t.Context(), q, true), ErrUnknownQueue)
		openQueues(t, s, q)
		must.OK(t, s.Mirrors().SetFrozen(t.Context(), q, true))
		must.OK(t, s.Close())
		s = openStore(t, testConfig(fs))
		wantError(t, "append", appendUnder(""), ErrReadOnly)
		wantError(t, "append under a key", appendUnder("retry"), ErrReadOnly)
		_, err := s.HalfMessages().Prepare(Preparation{Append: Append{Queue: q, Batch: batchOf(1, "a")}, Group: "g"}).
			Wait(t.Context())
		wantError(t, "prepare", err, ErrReadOnly)
		must.OK(t, appendUnder(records.MirrorLate+"1"))
		must.OK(t, s.Mirrors().SetFrozen(t.Context(), q, false))
		must.OK(t, appendUnder(""))
	})
}
