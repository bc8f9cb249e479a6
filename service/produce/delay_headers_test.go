package produce

import (
	"fmt"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/rpc"
)

// defaultEnv returns an environment that has the default options and no node.
func defaultEnv(t *testing.T) *env.Env {
	e, err := env.New(env.Config{Calls: rpc.New(1, nil, nil)}, env.DefaultOptions())
	must.OK(t, err)
	t.Cleanup(e.Close)
	return e
}

// TestSplitBatches checks the parts of a split batch against its records: timestamps, sequences and due times.
func TestSplitBatches(t *testing.T) {
	s := &Service{env: defaultEnv(t)}
	const now = 1_000_000
	var records []message.Record
	for i, delay := range []string{"", "5", "5", "", "9", "9", "9"} {
		r := message.Record{Timestamp: int64(100 + i), Key: fmt.Appendf(nil, "%d", i), Value: []byte("v")}
		if delay != "" {
			r.Headers = []message.Header{{Key: "TIMER_DELAY_MS", Value: []byte(delay)}}
		}
		records = append(records, r)
	}
	producer := message.Producer{ID: 7, Epoch: 2, Sequence: 1<<31 - 2}
	a := rocketcore.Append{
		Batch: message.Build(records, message.BuildOptions{Codec: message.CodecZstd, Producer: &producer}),
	}
	if err := s.delayByHeaders(&a, now); err != nil {
		t.Fatal(err)
	}
	type piece struct {
		due, first int64
		count      int
		sequence   int32
	}
	want := []piece{{0, 0, 1, 1<<31 - 2}, {now + 5, 1, 2, 1<<31 - 1}, {0, 3, 1, 1}, {now + 9, 4, 3, 2}}
	if len(a.Parts) != len(want) {
		t.Fatalf("%d pieces, want %d", len(a.Parts), len(want))
	}
	for i, p := range a.Parts {
		got, err := p.Batch.Records(message.Limits{})
		if err != nil {
			t.Fatal(err)
		}
		have := piece{p.Due, got[0].Timestamp - 100, len(got), p.Batch.BaseSequence()}
		if have != want[i] || p.Batch.ProducerID() != 7 || p.Batch.ProducerEpoch() != 2 ||
			p.Batch.Codec() != message.CodecZstd ||
			string(got[0].Key) != fmt.Sprint(want[i].first) {
			t.Errorf("piece %d is %+v with key %s, want %+v", i, have, got[0].Key, want[i])
		}
	}
}
