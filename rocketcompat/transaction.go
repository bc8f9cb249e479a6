package rocketcompat

import (
	"context"
	"errors"
	"log/slog"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// endTransaction serves END_TRANSACTION (class EndTransactionProcessor). Clients send it one-way; rocketmq-client-go's looks
// like a request that wants an answer, which it drops.
func endTransaction(r *request) remoting.Answer {
	fields := r.Reader()
	e := &EndTransaction{
		Via: r.via(), Broker: fields.OptionalString("bname"), Group: fields.String("producerGroup"),
		Number: fields.Int64("tranStateTableOffset"), Position: fields.Int64("commitLogOffset"), Decision: fields.Int32("commitOrRollback"),
		Asked: fields.OptionalBool("fromTransactionCheck", false),
	}
	if err := fields.Err(); err != nil {
		return remoting.Reply(r.failure(err))
	}
	return remoting.Deferred(func(ctx context.Context) *remoting.Command { return r.done(r.front.EndTransaction(ctx, e)) })
}

// EndTransaction is a producer's decision about a prepared message.
type EndTransaction struct {
	Via    Endpoint
	Broker string // "" from old clients
	Group  string
	// Number and Position are what the producer heard when it sent the message, or with the question about it.
	Number   int64
	Position int64
	// Decision is one of the values under SysTransactional; 0: the producer does not know yet.
	Decision int32
	// Asked says that it answers a question of the broker's.
	Asked bool
}

// decisions are what a producer can decide (class MessageSysFlag).
var decisions = map[int32]rocketcore.Outcome{
	remoting.SysTransactionCommit: rocketcore.OutcomeCommit, remoting.SysTransactionRollback: rocketcore.OutcomeRollback,
}

// EndTransaction commits a prepared message or rolls it back. The order of the checks is that of EndTransactionProcessor. The same decision
// again succeeds and changes nothing. Another one is refused, where upstream would deliver the message a second time, or one that was rolled
// back. A producer that does not know yet changes nothing, and is asked later.
func (f *Front) EndTransaction(ctx context.Context, e *EndTransaction) error {
	outcome, ok := decisions[e.Decision]
	switch {
	case e.Decision == 0:
		f.counters.undecided.Inc()
		return nil
	case !ok:
		return refuse(remoting.InvalidParameter, "commitOrRollback is %d, allowed is %d to commit, %d to roll back and 0 to wait",
			e.Decision, remoting.SysTransactionCommit, remoting.SysTransactionRollback)
	case !message.Position(e.Position).Valid():
		return refuse(remoting.InvalidParameter, "commitLogOffset %d is no position of a message", e.Position)
	}
	if e.Asked {
		e.Via.Shard, e.Number = splitQuestionNumber(e.Number)
	}
	stores, err := f.preparedIn(e)
	if err != nil {
		return err
	}
	for _, store := range stores {
		if err = endIn(ctx, store, e, outcome); err == nil || !errors.Is(err, rocketcore.ErrNotPrepared) {
			break
		}
	}
	if err != nil {
		level := slog.LevelWarn
		if errors.Is(err, rocketcore.ErrNotLeader) || errors.Is(err, rocketcore.ErrUnknownOutcome) {
			level = slog.LevelInfo // leadership has moved; the next leader checks the transaction with its producer
		}
		f.log.Log(ctx, level, "a producer's decision about a transactional message has no effect", "group", clip(e.Group),
			"position", message.Position(e.Position), "decision", outcome, "asked", e.Asked, "reason", err)
	}
	return err
}

// preparedIn returns the stores that may have the prepared message: that of the broker which is named or whose port was used or, since old
// clients don't say, of all that this node leads.
func (f *Front) preparedIn(e *EndTransaction) ([]*rocketcore.Store, error) {
	img := f.cluster.Image()
	_, named := img.ShardByName(e.Broker)
	if named || e.Via.Shard != image.NoShard {
		shard, err := f.shard(img, e.Via, e.Broker)
		if err != nil {
			return nil, err
		}
		store, err := f.storeOf(img, shard)
		return []*rocketcore.Store{store}, err
	}
	var stores []*rocketcore.Store
	for s := range img.Shards() {
		if store, err := f.storeOf(img, s); err == nil {
			stores = append(stores, store)
		}
	}
	if len(stores) == 0 {
		return nil, refuse(remoting.ServiceNotAvailable, "this node leads no broker; refresh routes")
	}
	return stores, nil
}

// endIn decides in one shard. The number has to match, too: another shard may have another prepared message at the same position.
func endIn(ctx context.Context, store *rocketcore.Store, e *EndTransaction, outcome rocketcore.Outcome) error {
	at := message.Position(e.Position)
	h, err := store.Prepared(at)
	switch {
	case err != nil: // decided before, or not applied here yet: Decide looks again
	case h.Number != e.Number:
		return refuse(remoting.SystemError, "tranStateTableOffset is %d, that of the transactional message at %s is %d", e.Number, at, h.Number)
	case h.Group != e.Group:
		return refuse(remoting.SystemError, "the transactional message at %s is of producer group %q, not of %q", at, h.Group, clip(e.Group))
	}
	return store.Decide(ctx, at, outcome, message.Queue{})
}

// topicOfPrepared is the topic of an undecided message that this node leads.
func (f *Front) topicOfPrepared(e *EndTransaction) (string, bool) {
	at := message.Position(e.Position)
	if !at.Valid() {
		return "", false
	}
	if e.Asked {
		e.Via.Shard, e.Number = splitQuestionNumber(e.Number)
	}
	stores, err := f.preparedIn(e)
	if err != nil {
		return "", false
	}
	for _, store := range stores {
		if h, err := store.Prepared(at); err == nil && h.Number == e.Number {
			if t, ok := f.cluster.Image().TopicByID(image.UUID(h.Key.Topic)); ok {
				return t.Name, true
			}
		}
	}
	return "", false
}
