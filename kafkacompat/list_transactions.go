package kafkacompat

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/pattern"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/txn"
)

// ListTransactions, v0-v2 (KIP-664): the transactional ids that this node coordinates. Tools query every node.
//
// v1 filter by minimum duration (KIP-994); v2 filter by a regular expression that must match the whole id (KIP-1152).

// hiddenStates are valid Kafka transaction states that are never reported.
var hiddenStates = []string{"Dead", "PrepareEpochFence"}

func (f *Front) listTransactions(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ListTransactionsRequest)
	resp := kmsg.NewPtrListTransactionsResponse()
	filter := txn.Filter{Limited: len(req.StateFilters) > 0, Producers: req.ProducerIDFilters, Longer: -1}
	for _, name := range req.StateFilters {
		state, known := stateNamed(name)
		if known {
			filter.States = append(filter.States, state)
		} else if !slices.Contains(hiddenStates, name) {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	if req.Version >= 1 && req.DurationFilterMillis >= 0 {
		filter.Longer = time.Duration(min(req.DurationFilterMillis, maxRetentionMillis)) * time.Millisecond
	}
	if text := deref(req.TransactionalIDPattern); text != "" {
		var err error
		if filter.Pattern, err = pattern.Compile(text); err != nil {
			resp.ErrorCode, resp.UnknownStateFilters = invalidRegularExpression, nil
			return kafka.Now(resp)
		}
	}
	for _, host := range f.svc.Coordinators.TransactionHosts() {
		listed, err := host.List(&filter)
		if code := coordinatorCode(err); code == notCoordinator {
			continue // another node lists this shard's transactions
		} else if code != none {
			resp.ErrorCode, resp.TransactionStates = code, nil
			break
		}
		for _, l := range listed {
			out := kmsg.NewListTransactionsResponseTransactionState()
			out.TransactionalID = l.ID
			out.ProducerID = l.Producer.ID
			out.TransactionState = l.State.String()
			resp.TransactionStates = append(resp.TransactionStates, out)
		}
	}
	return kafka.Now(resp)
}

func stateNamed(name string) (txn.State, bool) {
	for s := txn.Empty; s <= txn.CompleteAbort; s++ {
		if s.String() == name {
			return s, true
		}
	}
	return 0, false
}
