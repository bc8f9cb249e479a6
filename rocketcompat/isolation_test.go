package rocketcompat

import (
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// TestPullsSeeCommittedMessages checks that RocketMQ consumers wait for open Kafka transactions, skip aborted ones, and
// are never given an offset that they cannot read.
func TestPullsSeeCommittedMessages(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	q := queueOf(n, "T", 0)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, c.call(sendV2("T", 0, "first", "")), remoting.Success)
	write := func(id int64) {
		t.Helper()
		_, requested, err := n.store.Transactions().IsOpen(t.Context(), q, id, 0)
		if err != nil {
			t.Fatal(err)
		}
		b := message.Build([]message.Record{{Value: []byte("x"), Key: []byte("key")}},
			message.BuildOptions{Transactional: true, Producer: &message.Producer{ID: id}})
		if _, err := n.store.Append(rocketcore.Append{Queue: q, Batch: b,
			Verified: rocketcore.Verification{CheckedAt: requested}}).Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	end := func(id int64, commit bool) {
		t.Helper()
		if errs, err := n.store.Transactions().End(t.Context(),
			rocketcore.TransactionEnd{ProducerID: id, Commit: commit},
			[]message.Queue{q}); err != nil || errs[0] != nil {
			t.Fatal(errs, err)
		}
	}
	pulled := func(from int64, code remoting.ResponseCode, next, end int64) {
		t.Helper()
		response := c.call(pullRequest("T", 0, from))
		if got := [...]int64{number(t, response, "nextBeginOffset"), number(t, response,
			"maxOffset")}; remoting.ResponseCode(response.Code) != code || got != [...]int64{next, end} {
			t.Errorf("from %d: %v, next and end are %d, want %v, %d, %d", from, remoting.ResponseCode(response.Code),
				got, code, next, end)
		}
	}
	write(7)                                                          // 1
	write(8)                                                          // 2
	wantCode(t, c.call(sendV2("T", 0, "last", "")), remoting.Success) // 3
	pulled(0, remoting.Success, 1, 1)
	pulled(1, remoting.PullNotFound, 1, 1)

	waiting := dial(t, n.broker(), remoting.EncodingJSON)
	held := waiting.start(pullRequest("T", 0, 1, with("sysFlag", "6"), with("suspendTimeoutMillis", "300000")))
	end(8, true)  // 4: after an open transaction, so not visible yet
	end(7, false) // 5
	if response := waiting.await(held); remoting.ResponseCode(response.Code) != remoting.Success {
		t.Errorf("a pull that waited for the end: %v %s", remoting.ResponseCode(response.Code), response.Remark)
	}
	pulled(1, remoting.Success, 6, 6)
	pulled(4, remoting.PullRetryImmediately, 6, 6) // only transaction markers, which the consumer skips
	pulled(6, remoting.PullNotFound, 6, 6)
}
