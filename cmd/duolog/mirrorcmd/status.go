package mirrorcmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/summary"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/mirrorapi"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

func (m *mirrorCommands) list() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List mirrors with their lag", Example: "  duolog mirror list", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				all, err := admin.Mirrors(ctx, c)
				if err != nil {
					return err
				}
				return m.Print(cmd.OutOrStdout(), all, func(w io.Writer) error {
					t := output.NewTable(w, "MIRROR", "STATE", "SOURCE", "TOPICS", "LAG", "PROBLEMS")
					for _, s := range all {
						t.Row(output.Untruncated(s.Name), s.State, mirrorSource(&s), countsByState(s.TopicStates),
							summary.MirrorLag(s.Lag), len(s.Problems))
					}
					return t.Flush()
				})
			})
		},
	}
}

func (m *mirrorCommands) fetchStatus(
	cmd *cobra.Command, name string, q mirrorapi.Query,
) (s mirrorapi.Status, err error) {
	err = m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) (err error) {
		s, err = admin.MirrorStatus(ctx, c, name, q)
		return err
	})
	return s, err
}

func (m *mirrorCommands) status() *cobra.Command {
	var q mirrorapi.Query
	cmd := &cobra.Command{
		Use: "status NAME", Short: "Show a mirror's lag, its problems, and what a promotion would wait for",
		Example: "  duolog mirror status old\n  duolog mirror status old --topic orders --partitions",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := m.fetchStatus(cmd, args[0], q)
			if err != nil {
				return err
			}
			return m.Print(cmd.OutOrStdout(), s, func(w io.Writer) error { return printMirror(w, &s) })
		},
	}
	addSelection(cmd, &q.Selection)
	cmd.Flags().BoolVar(&q.Partitions, "partitions", false, "also list the partitions")
	return cmd
}

func mirrorSource(s *mirrorapi.Summary) string {
	return s.Protocol + " " + strings.Join(s.Addresses, ",")
}

func countsByState(counts map[string]int) string {
	var parts []string
	for _, state := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprint(counts[state], " ", state))
	}
	return output.OrDash(strings.Join(parts, ", "))
}

func printPending(w io.Writer, p *mirrorapi.Pending) {
	if p != nil {
		fmt.Fprintf(w, "pending at the source: %d delayed and %d half messages\n", p.Delayed, p.Half)
	}
}

func printMirror(w io.Writer, s *mirrorapi.Status) error {
	contact := "never"
	throttle := "none"
	groups := map[string]int{}
	if !s.LastContact.IsZero() {
		contact = output.Timestamp(s.LastContact)
	}
	if s.BytesPerSecond > 0 {
		throttle = units.FormatBytes(s.BytesPerSecond) + "/s"
	}
	for _, g := range s.Groups {
		groups[g.State]++
	}
	t := output.NewTable(w)
	t.Row("mirror", output.Untruncated(s.Name))
	t.Row("state", s.State)
	t.Row("source", output.Untruncated(mirrorSource(&s.Summary)))
	t.Row("last contact", contact)
	t.Row("throttle", throttle)
	t.Row("lag", summary.MirrorLag(s.Lag))
	t.Row("groups", countsByState(groups))
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(w)
	t = output.NewTable(w, "TOPIC", "STATE", "PARTITIONS", "LAG", "LOST")
	for _, topic := range s.Topics {
		t.Row(output.Untruncated(topic.Name), topic.State, topic.Partitions, summary.MirrorLag(topic.Lag), topic.Lost)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if err := printMirrorPartitions(w, s.Topics); err != nil {
		return err
	}
	for i := range s.Topics {
		output.PrintLabeled(w, s.Topics[i].Name, topicNotes(&s.Topics[i]))
	}
	for _, g := range s.Groups {
		if g.State == mirrorapi.GroupClamped {
			output.PrintLabeled(w, "group "+text.Name(g.Name), []string{"has consumed records that are not copied"})
		}
	}
	if err := printReversal(w, s.Reverse); err != nil {
		return err
	}
	printPending(w, s.Pending)
	printMirrorRegistry(w, s.Registry)
	output.PrintLabeled(w, "warning", s.Warnings)
	output.PrintLabeled(w, "problem", s.Problems)
	output.PrintLabeled(w, "a promotion waits",
		slices.DeleteFunc(slices.Clone(s.Waiting), func(line string) bool { return slices.Contains(s.Problems, line) }))
	for _, f := range s.Findings {
		if line := f.String(); !slices.Contains(s.Problems, line) && !slices.Contains(s.Waiting, line) {
			output.PrintLabeled(w, "finding", []string{line})
		}
	}
	return nil
}

func printMirrorPartitions(w io.Writer, topics []mirrorapi.Topic) error {
	if !slices.ContainsFunc(topics, func(t mirrorapi.Topic) bool { return len(t.Details) > 0 }) {
		return nil
	}
	fmt.Fprintln(w)
	t := output.NewTable(w, "TOPIC", "PARTITION", "AT THE SOURCE", "COPIED", "SOURCE END", "ERROR")
	for _, topic := range topics {
		for _, p := range topic.Details {
			t.Row(output.Untruncated(topic.Name), p.Partition, p.Source, summary.OffsetOrUnknown(p.Copied),
				summary.OffsetOrUnknown(p.SourceEnd), output.Untruncated(output.OrDash(p.Error)))
		}
	}
	return t.Flush()
}

// topicNotes lists a topic's losses and the outcome of its failover.
func topicNotes(t *mirrorapi.Topic) (notes []string) {
	for _, e := range t.Events {
		notes = append(notes, output.Timestamp(e.Time)+" "+e.Text)
	}
	if t.Failover && t.LagAtSwitch != nil {
		notes = append(notes, "the last known lag at the failover was "+summary.OffsetOrUnknown(*t.LagAtSwitch))
	}
	for _, x := range t.Aborted {
		notes = append(notes, fmt.Sprintf("aborted the transaction of producer %d in partition %d from offset %d",
			x.ProducerID, x.Partition, x.FirstOffset))
	}
	if t.Late > 0 {
		notes = append(notes, text.Count(int(t.Late), "message")+" arrived from the source after the promotion")
	}
	return notes
}
