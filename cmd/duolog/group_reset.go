package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/units"
)

// reset holds the flags of duolog group reset, which select one of five reset strategies.
type reset struct {
	earliest, latest  bool
	offset, shift     int64
	byOffset, byShift bool
	time              string
	stored            bool // time is the store time, not the record timestamp

	topics []string
	dryRun bool
}

func newGroupReset(env *cli.Env) *cobra.Command {
	var to reset
	cmd := &cobra.Command{
		Use:   "reset NAME",
		Short: "Reset the offsets of a group",
		Long: `Reset the offsets of a group, in the given topics or in all topics with committed offsets. Kafka
consumers must be stopped first. Running RocketMQ consumers continue from the new offsets.

A topic can be limited to some partitions: orders:0,1. Out-of-range offsets are clamped to the partition's bounds.`,
		Example: `  duolog group reset billing --to-earliest --topic orders
  duolog group reset billing --to-time 2026-11-25T09:00:00Z --dry-run
  duolog group reset billing --shift -100 --topic orders:0,1`,
		Args: cli.Exactly("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			to.byOffset, to.byShift = cmd.Flags().Changed("to-offset"), cmd.Flags().Changed("shift")
			r, err := to.parse()
			if err != nil {
				return err
			}
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				moves, err := c.ResetGroup(ctx, env.ConnectRocketMQ, args[0], r)
				if err != nil {
					return err
				}
				return env.Print(cmd.OutOrStdout(), moves, func(w io.Writer) error {
					return writeMoves(w, moves, to.dryRun)
				})
			})
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&to.earliest, "to-earliest", false, "reset to the start of each partition")
	flags.BoolVar(&to.latest, "to-latest", false, "reset to the end of each partition")
	flags.Int64Var(&to.offset, "to-offset", 0, "reset to this offset")
	flags.StringVar(&to.time, "to-time", "",
		"reset to the first record at or after this time (2026-11-25T09:00:00Z, Unix milliseconds, or a time ago: 7d)")
	flags.BoolVar(&to.stored, "stored", false,
		"with --to-time: use the store time, as RocketMQ does, instead of the producer's timestamp")
	flags.Int64Var(&to.shift, "shift", 0, "shift by this many records; negative values move back")
	flags.StringArrayVarP(&to.topics, "topic", "t", nil, "TOPIC or TOPIC:PARTITION,…; can be repeated")
	flags.BoolVar(&to.dryRun, "dry-run", false, "show the new offsets without committing them")
	return cmd
}

func (r *reset) parse() (to admin.Reset, err error) {
	to = admin.Reset{Offset: &r.offset, Shift: &r.shift, Stored: r.stored, DryRun: r.dryRun}
	strategies := 0
	for strategy, chosen := range map[string]bool{"earliest": r.earliest, "latest": r.latest, "offset": r.byOffset,
		"time": r.time != "", "shift": r.byShift} {
		if chosen {
			to.To = strategy
			strategies++
		}
	}
	if strategies != 1 {
		return to, fmt.Errorf("%w: specify exactly one of --to-earliest, --to-latest, --to-offset, --to-time, --shift",
			admin.ErrUsage)
	}
	if r.byOffset && r.offset < 0 {
		return to, fmt.Errorf("%w: --to-offset is %d, must not be negative", admin.ErrUsage, r.offset)
	}
	if r.stored && r.time == "" {
		return to, fmt.Errorf("%w: --stored requires --to-time", admin.ErrUsage)
	}
	if r.time != "" {
		if ms, err := units.ParseMillis(r.time); err == nil {
			to.Time = time.UnixMilli(ms)
		} else if ago, notDuration := units.ParseDuration(r.time); notDuration == nil && ago > 0 {
			to.Time = time.UnixMilli(max(time.Now().Add(-ago).UnixMilli(), 0))
		} else {
			return to, err
		}
	}
	to.Topics, err = wantedPartitions(r.topics)
	return to, err
}

// wantedPartitions parses the values of --topic. An empty partition list means all partitions.
func wantedPartitions(texts []string) (map[string][]int32, error) {
	wanted := map[string][]int32{}
	for _, text := range texts {
		topic, list, some := strings.Cut(text, ":")
		if !some {
			wanted[topic] = nil
			continue
		}
		for number := range strings.SplitSeq(list, ",") {
			n, err := strconv.ParseInt(number, 10, 32)
			if err != nil || n < 0 {
				return nil, fmt.Errorf("%w: --topic %q: invalid partition %q", admin.ErrUsage, text, number)
			}
			wanted[topic] = append(wanted[topic], int32(n))
		}
	}
	return wanted, nil
}

func writeMoves(w io.Writer, moves []admin.Move, dryRun bool) error {
	table := output.NewTable(w, "TOPIC", "PARTITION", "FROM", "TO")
	for _, m := range moves {
		table.Row(m.Topic, m.Partition, output.OrNone(m.From), m.To)
	}
	if err := table.Flush(); err != nil || !dryRun {
		return err
	}
	_, err := fmt.Fprintln(w, "nothing was changed (--dry-run)")
	return err
}
