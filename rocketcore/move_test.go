package rocketcore

import (
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
)

// moveSteps is the golden history of a queue that arrives after an abandoned handover, and of one that departs.
func moveSteps(s *script) []goldenStep {
	in, out, sealed := testQueue(1, 0), testQueue(1, 1), testQueue(1, 2)
	change := func(q message.Queue, from, to QueueMove, records ...string) raftlog.Command {
		return state.Propose(&state.ChangeMove{Queue: q, From: from, To: to, Records: records})
	}
	phase := func(p state.MovePhase, attempt uint64) QueueMove {
		return QueueMove{Phase: p, Move: 5, Attempt: attempt}
	}
	write := func(q message.Queue) raftlog.Command {
		return state.Propose(&state.Append{Queue: q, Batch: batchOf(1, "a")})
	}
	stored := state.Append{Queue: in, Batch: batchOf(1, "hidden")}
	delayed := state.Propose(&state.CopyScheduled{Schedule: state.Schedule{
		Parts: []state.ScheduledPart{{Due: 9000, IDHash: 3, Append: stored}},
	}})
	half := state.Propose(&state.CopyPrepared{
		Prepare: state.Prepare{Group: "g", Immunity: 6, Limit: 9, Append: stored},
	})

	// The installed producer is exported by another state machine.
	source := newScript(s.t)
	source.store.apply(source.log.add(900, state.Propose(&state.OpenQueues{Queues: []message.Queue{in}}),
		state.Propose(&state.Append{Queue: in, Batch: message.Build([]message.Record{{Value: []byte("a")}},
			message.BuildOptions{Producer: &message.Producer{ID: 7}})}),
		change(in, QueueMove{}, phase(Sealed, 7))))
	parts, err := source.store.Moves().ExportState(in, 7, []records.Record{{Key: "retained", Value: []byte("v")}})
	must.OK(s.t, err)
	exported, err := state.DecodeInstallState(parts[0])
	must.OK(s.t, err)
	leases := state.Propose(&state.InstallState{Queue: in, Attempt: 7, Groups: []state.MovedGroup{{
		Name: "g", Next: 1, Acquired: 900, Attempt: 2, Holder: 3,
		Leases: []state.MovedLease{{Lease: state.Lease{Until: 5000, Since: 900, Holder: 3, Attempt: 2, Count: 1}}},
	}}})
	return []goldenStep{
		{1000, []raftlog.Command{
			state.Propose(&state.OpenQueues{Queues: []message.Queue{out, sealed}}),
			change(in, QueueMove{}, phase(Incoming, 0)), change(in, QueueMove{}, phase(Incoming, 0)), write(in),
			(&state.Mirror{Append: state.Append{Queue: in, Batch: batchOf(1, "a"), Origin: &state.Origin{
				Generation: 5, Span: 1, Begun: -1, Time: 900, Epoch: 2,
			}}}).Propose(), delayed, half,
		}},
		{1001, []raftlog.Command{
			change(in, phase(Incoming, 0), phase(Installing, 6)), half, state.Propose(exported),
			change(in, phase(Installing, 6), phase(Incoming, 0)),
		}},
		{1002, []raftlog.Command{
			change(in, phase(Incoming, 0), phase(Installing, 7)), half, state.Propose(exported), leases,
			change(in, phase(Installing, 7), QueueMove{}), write(in), delayed,
		}},
		{1003, []raftlog.Command{
			write(out), change(out, QueueMove{}, phase(Sealed, 8)), write(out),
			change(out, phase(Sealed, 8), phase(Departed, 8), "other"),
			state.Propose(&state.OpenQueues{Queues: []message.Queue{out}}), write(out),
			change(sealed, QueueMove{}, phase(Sealed, 9)),
		}},
	}
}
