package produce

import (
	"context"
	"errors"
	"log/slog"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// EndTransaction is a producer's decision about a prepared message.
type EndTransaction struct {
	route.QueueRef // only the target is used
	Group          string
	// Number and Position are the values that the producer received in the send response or in the transaction check.
	Number   int64
	Position int64
	// Decision is a value under the SysTransactional mask, or 0 if the outcome is still unknown.
	Decision int32
	// FromCheck is set if the decision responds to a transaction check.
	FromCheck bool
	// MessageID is the message's unique id, if the client states it. It finds a message whose partition has moved.
	MessageID string `json:",omitempty"`
}

// decisions maps a producer's decisions to outcomes (class MessageSysFlag).
var decisions = map[int32]rocketcore.Outcome{
	rocketfmt.SysTransactionCommit:   rocketcore.OutcomeCommit,
	rocketfmt.SysTransactionRollback: rocketcore.OutcomeRollback,
}

// EndTransaction commits or rolls back a prepared message. The checks follow the order of EndTransactionProcessor.
// Repeating a decision succeeds and has no effect. A conflicting decision is rejected, whereas Apache RocketMQ would
// deliver a duplicate or a rolled-back message. An unknown outcome has no effect, and the transaction is checked later.
func (p *Service) EndTransaction(ctx context.Context, e *EndTransaction) error {
	outcome, ok := decisions[e.Decision]
	switch {
	case e.Decision == 0:
		p.undecided.Inc()
		return nil
	case !ok:
		return fault.New(fault.Invalid,
			"invalid commitOrRollback %d: use %d to commit, %d to roll back or 0 to wait",
			e.Decision, rocketfmt.SysTransactionCommit, rocketfmt.SysTransactionRollback)
	case !message.Position(e.Position).Valid():
		return fault.New(fault.Invalid, "commitLogOffset %d is not a valid message position", e.Position)
	}
	err := p.end(ctx, *e, outcome)
	if err != nil && fault.KindOf(err) != fault.Unauthorized {
		level := slog.LevelWarn
		if kind := fault.KindOf(err); kind == fault.NotLeader || kind == fault.UnknownOutcome {
			level = slog.LevelInfo // leadership has moved; the next leader checks the transaction with its producer
		}
		p.env.Log.Log(ctx, level, "failed to apply transaction decision", "group", fault.Clip(e.Group),
			"position", message.Position(e.Position), "decision", outcome, "from_check", e.FromCheck, "reason", err)
	}
	return err
}

// end applies a decision on the shard that has the prepared message.
func (p *Service) end(ctx context.Context, e EndTransaction, outcome rocketcore.Outcome) error {
	AddressHolder(&e.Target, e.Number)
	_, e.Number, _ = splitHalfNumber(e.Number)
	if e.FromCheck {
		e.Caller.Shard, e.Number = SplitCheckNumber(e.Number)
	}
	shards, err := p.preparedIn(&e)
	for _, s := range shards {
		err = p.endIn(ctx, s.store, &e, outcome)
		if errors.Is(err, rocketcore.ErrMoving) { // the handover ends with the message here or on the target
			err = route.Retry(ctx, func() error { return p.endIn(ctx, s.store, &e, outcome) })
		}
		if !errors.Is(err, rocketcore.ErrNotPrepared) {
			return err
		}
		if e.MessageID == "" {
			continue
		}
		found, failed := p.endMoved(ctx, s.id, movedDecision{e.Caller, e.Group, e.MessageID, outcome})
		if found || failed != nil {
			return failed
		}
	}
	return err
}

// ledShard is a shard that this node leads.
type ledShard struct {
	id    image.ShardID
	store *rocketcore.Store
}

// preparedIn returns the shards that may hold the prepared message: that of the broker identified by name or port or,
// for old clients that give neither, all that this node leads.
func (p *Service) preparedIn(e *EndTransaction) (shards []ledShard, err error) {
	img := p.env.Image()
	if _, named := img.ShardByName(e.Broker); !named && e.Caller.Shard == image.NoShard {
		for s, store := range p.router.LedShards(img) {
			shards = append(shards, ledShard{s.ID, store})
		}
	}
	if len(shards) > 0 {
		return shards, nil
	}
	s, store, err := p.router.Led(img, e.Caller.Endpoint, e.Broker)
	if err != nil {
		return nil, err
	}
	return []ledShard{{s.ID, store}}, nil
}

// endIn applies the decision on one shard. It authorizes the topic of the stored half message, because the topic in a
// request is not trusted. The number must also match, because another shard can have a different prepared message at
// the same position.
func (p *Service) endIn(
	ctx context.Context, store *rocketcore.Store, e *EndTransaction, outcome rocketcore.Outcome,
) error {
	at := message.Position(e.Position)
	h, err := store.HalfMessages().Get(at)
	if errors.Is(err, rocketcore.ErrNotPrepared) { // a new leader may not have applied it yet
		if err := store.Barrier(ctx); err != nil {
			return err
		}
		h, err = store.HalfMessages().Get(at)
	}
	if _, decided := errors.AsType[*rocketcore.DecidedError](err); decided {
		return store.HalfMessages().Decide(ctx, at, outcome, message.Queue{}) // only compares the outcomes
	}
	if err != nil {
		return err
	}
	if t, ok := p.env.Image().TopicByID(image.UUID(h.Key.Topic)); ok {
		if err := p.guard.AuthorizeFound(&e.Caller, image.Write, t.Name); err != nil {
			return err
		}
	}
	switch {
	case h.Number != e.Number:
		return fault.New(fault.Internal, "tranStateTableOffset is %d, but the transactional message at %s has %d",
			e.Number, at, h.Number)
	case h.Group != e.Group:
		return fault.New(fault.Internal, "the transactional message at %s belongs to producer group %q, not %q", at,
			h.Group, fault.Clip(e.Group))
	}
	return store.HalfMessages().Decide(ctx, at, outcome, message.Queue{})
}
