package reverse

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

// Report is the status of a reversal.
type Report struct {
	mirrorapi.Reversal
	Problems, Warnings []string
}

// Status returns nil if the mirror is not reversed.
func (s *Service) Status(ctx context.Context, img *image.Image, m *image.Mirror) *Report {
	reversal, ok := img.Reversal(m.Name)
	if !ok {
		return nil
	}
	progress, problems := s.gatherProgress(ctx, img, m.Name)
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	seen, err := s.observationCalls.Call(ctx, s.ManagerShard(img), &m.Name)
	if err != nil { // the mirror's own manager is on the same node, and is reported
		seen.Waiting = []string{fmt.Sprintf("the manager does not respond: %v", err)}
	}
	r := &Report{Problems: append(problems, seen.Problems...), Warnings: seen.Warnings}
	r.Topics, r.Groups = []mirrorapi.ReversedTopic{}, append([]mirrorapi.Group{}, seen.Groups...)
	r.Waiting = seen.Waiting
	for i := range reversal.Topics {
		t := &reversal.Topics[i]
		partitions := partitionsOf(img, m, reversal.Topics[i:i+1])
		if len(partitions) == 0 {
			continue
		}
		topic, delayed := summarize(t, partitions, progress)
		r.Topics = append(r.Topics, topic)
		r.Delayed += delayed
		r.Lag = addLag(r.Lag, topic.Lag)
		topic.Foreign = 0 // the mirror reports these records as a finding
		if t.Forced {
			r.Warnings = append(r.Warnings, flaws(&topic)...)
		} else {
			r.Problems = append(r.Problems, flaws(&topic)...)
		}
		for _, local := range partitions {
			if p := progress[local.queue]; p != nil && p.Err != "" {
				r.Problems = append(r.Problems, fmt.Sprintf("topic %q is not being copied back; partition %d: %s",
					t.Name, local.queue.Number, p.Err))
				break
			}
		}
	}
	return r
}

// addLag returns a sum that is unknown if either part is.
func addLag(a, b int64) int64 {
	if a < 0 || b < 0 {
		return -1
	}
	return a + b
}

func summarize(
	t *image.ReversedTopic, partitions []partition, progress map[message.Queue]*progress,
) (total mirrorapi.ReversedTopic, delayed int64) {
	total = mirrorapi.ReversedTopic{Name: t.Name, State: t.State.String(), Partitions: len(partitions)}
	for _, local := range partitions {
		p := progress[local.queue]
		if p == nil {
			total.Lag = -1
			continue
		}
		total.Lag = addLag(total.Lag, p.Lag)
		total.Lost += p.Lost
		total.Foreign += p.Foreign
		total.Duplicates += p.Duplicates
		delayed += p.Delayed
	}
	return total, delayed
}

// flaws lists the ways in which a topic at the source differs from the one here for good.
func flaws(t *mirrorapi.ReversedTopic) (lines []string) {
	for _, flaw := range []struct {
		count  int64
		format string
	}{
		{t.Lost, "topic %q: %d offsets were lost before the source stored them"},
		{t.Foreign, "topic %q: the source has %d records of other producers, which groups may skip"},
		{t.Duplicates, "topic %q: the source has stored %d records twice, because a request arrived very late"},
	} {
		if flaw.count > 0 {
			lines = append(lines, fmt.Sprintf(flaw.format, t.Name, flaw.count))
		}
	}
	return lines
}

// CheckRemovable returns an error if removing topics from a mirror would leave records here that the returned clients
// still need. Removing a topic that is not finishing only gives up the way back.
func (s *Service) CheckRemovable(
	ctx context.Context, img *image.Image, m *image.Mirror, selects func(string) bool,
) error {
	reversal, ok := img.Reversal(m.Name)
	if !ok {
		return nil
	}
	progress, _ := s.gatherProgress(ctx, img, m.Name)
	for i := range reversal.Topics {
		t := &reversal.Topics[i]
		partitions := partitionsOf(img, m, reversal.Topics[i:i+1])
		total, delayed := summarize(t, partitions, progress)
		switch {
		case !selects(t.Name), t.State == image.Reversing, len(partitions) == 0:
		case t.State == image.Finishing:
			return fault.New(fault.Illegal, "topic %q is finishing; wait, or run duolog mirror reverse --cancel %s",
				t.Name, shell.Operands(m.Name))
		case delayed > 0 || total.Lag != 0:
			return fault.New(fault.Illegal, "topic %q still has messages for the source, %d of them delayed; wait, or "+
				"give them up (--force)", t.Name, delayed)
		}
	}
	return nil
}
