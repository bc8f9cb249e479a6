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
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/mirrorapi"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

func (m *mirrorCommands) verify() *cobra.Command {
	var selection mirrorapi.Selection
	var records, asJSON bool
	cmd := &cobra.Command{
		Use: "verify NAME", Short: "Compare a mirror with its source",
		Long: `Compare a mirror with its source: brokers, topics, partitions, start and end offsets, configs, and the
offsets of each group. Each difference, and each part that cannot be inspected, is a finding with a name and a command.
The exit status is 1 if there are findings that are not accepted.`,
		Example: "  duolog mirror verify old\n  duolog mirror verify old --topic orders --records",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if asJSON {
				m.Format = "json"
			}
			v, err := m.fetchVerification(cmd, args[0], selection, records)
			if err != nil {
				return err
			}
			err = m.Print(cmd.OutOrStdout(), v, func(w io.Writer) error { return printVerification(w, &v, records) })
			if open := slices.DeleteFunc(v.Findings, isAccepted); err == nil && len(open) > 0 {
				return fmt.Errorf("mirror %q has %s", args[0], text.Count(len(open), "open finding"))
			}
			return err
		},
	}
	addSelection(cmd, &selection)
	cmd.Flags().BoolVar(&records, "records", false, "also read all records of both sides, and compare their contents")
	cmd.Flags().BoolVar(&asJSON, "json", false, "the same as --output json")
	return cmd
}

func isAccepted(f mirrorapi.Finding) bool { return f.Accepted }

// fetchVerification requests all parts of a verification, each within the timeout of one request.
func (m *mirrorCommands) fetchVerification(
	cmd *cobra.Command, name string, selection mirrorapi.Selection, records bool,
) (all mirrorapi.Verification, _ error) {
	all = mirrorapi.Verification{
		Findings: []mirrorapi.Finding{}, Skipped: []mirrorapi.SkippedTopic{}, Warnings: []string{},
	}
	for more := true; more; more = all.Next != "" {
		err := m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
			part, err := admin.VerifyMirror(ctx, c, name, selection,
				mirrorapi.Verify{Records: records, Cursor: all.Next})
			all.Add(&part)
			return err
		})
		if err != nil {
			return all, err
		}
	}
	return all, nil
}

func printVerification(w io.Writer, v *mirrorapi.Verification, records bool) error {
	printSkipped(w, v.Skipped)
	output.PrintLabeled(w, "warning", v.Warnings)
	printFindings(w, v.Findings)
	compared := []string{text.Count(v.Topics, "topic"), text.Count(v.Partitions, "partition"),
		text.Count(v.Groups, "group")}
	if records {
		compared = append(compared, text.Count(int(v.Records), "record"))
	}
	_, err := fmt.Fprintf(w, "compared %s: %s\n", strings.Join(compared, ", "), text.Count(len(v.Findings), "finding"))
	return err
}

func printFindings(w io.Writer, findings []mirrorapi.Finding) {
	for _, f := range findings {
		if f.Accepted {
			fmt.Fprintf(w, "accepted %s\n  %s\n", text.Escape(f.Name), text.Escape(f.Text))
		} else {
			fmt.Fprintf(w, "finding %s\n  %s\n  %s\n", text.Escape(f.Name), text.Escape(f.Text), text.Escape(f.Command))
		}
	}
}

// printSkipped lists the topics that are not copied, in one line per reason.
func printSkipped(w io.Writer, skipped []mirrorapi.SkippedTopic) {
	var reasons []string
	names := map[string][]string{}
	for _, t := range skipped {
		if names[t.Reason] == nil {
			reasons = append(reasons, t.Reason)
		}
		names[t.Reason] = append(names[t.Reason], t.Name)
	}
	for _, reason := range reasons {
		output.PrintLabeled(w, "not copied ("+text.Escape(reason)+")", []string{strings.Join(names[reason], ", ")})
	}
}

func (m *mirrorCommands) accept() *cobra.Command {
	var revoke bool
	cmd := &cobra.Command{
		Use: "accept NAME FINDING…", Short: "Accept findings, so that they no longer prevent a promotion or deletion",
		Long: `Accept findings, so that they no longer prevent a promotion or the mirror's deletion. A name that ends in *
selects all current findings with that prefix. A finding comes back if the values that differ change.`,
		Example: "  duolog mirror accept old routing:orders\n  duolog mirror accept old 'members:audit:*' --revoke",
		Args:    cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, verb := mirrorapi.Alter{Action: mirrorapi.Accept, Findings: args[1:]}, "accepted"
			if revoke {
				r.Action, verb = mirrorapi.Revoke, "revoked"
			}
			if err := m.alter(cmd, args[0], r); err != nil {
				return err
			}
			return m.Printf(cmd.OutOrStdout(), map[string][]string{verb: r.Findings}, "%s %s", verb,
				strings.Join(r.Findings, ", "))
		},
	}
	cmd.Flags().BoolVar(&revoke, "revoke", false, "withdraw the acceptance instead")
	return cmd
}

func addAccept(cmd *cobra.Command, findings *[]string) {
	cmd.Flags().StringSliceVar(findings, "accept", nil,
		"findings to accept if they occur, separated by commas; see duolog mirror accept --help")
}

// checkBlocked returns an error if a waiting promotion has findings that do not end by themselves. Those of a status
// may be outdated, so it confirms them.
func (m *mirrorCommands) checkBlocked(cmd *cobra.Command, s *mirrorapi.Status, selection mirrorapi.Selection) error {
	promoted := map[string]bool{}
	for _, t := range s.Topics {
		promoted[t.Name] = t.State == mirrorapi.Promoted || t.State == mirrorapi.Switching
	}
	blocks := func(f mirrorapi.Finding) bool {
		return !f.Temporary && !f.Accepted && f.Concerns(func(topic string) bool { return !promoted[topic] })
	}
	if !slices.Contains(slices.Collect(maps.Values(promoted)), false) || !slices.ContainsFunc(s.Findings, blocks) {
		return nil
	}
	v, err := m.fetchVerification(cmd, s.Name, selection, false)
	if i := slices.IndexFunc(v.Findings, blocks); err == nil && i >= 0 {
		return fmt.Errorf("the promotion goes on once this is resolved (to cancel: duolog mirror resume %s): %v",
			s.Name, v.Findings[i])
	}
	return nil // after an error, the next status tells
}
