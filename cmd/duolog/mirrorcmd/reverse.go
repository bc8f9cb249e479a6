package mirrorcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/summary"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/mirrorapi"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// reverseCommand holds the flags of duolog mirror reverse.
type reverseCommand struct {
	*mirrorCommands
	selection mirrorapi.Selection
	request   mirrorapi.Reverse
	yes       bool
	wait      time.Duration
}

func (m *mirrorCommands) reverse() *cobra.Command {
	r := &reverseCommand{mirrorCommands: m}
	cmd := &cobra.Command{
		Use: "reverse NAME", Short: "Copy promoted topics back to the source, so that clients can return",
		Long: `Copy the new records and the group offsets of promoted topics back to the source, continuously. This is
the only command that writes to a source, so it shows its plan and asks first.
To go back, stop the clients and repeat the command with --finish. The topics then reject writes here, and the command
returns when the source has all records and group offsets.
If the source is a duolog cluster, the command swaps the roles instead: the source replaces its topics with a mirror of
this cluster. The --from-*, --source-* and --schema-registry flags then describe this cluster.`,
		Example: "  duolog mirror reverse old\n  duolog mirror reverse old --finish\n" +
			"  duolog mirror reverse primary --from-kafka standby-1:9092",
		Args: cobra.ExactArgs(1), RunE: r.run,
	}
	flags := cmd.Flags()
	addSelection(cmd, &r.selection)
	addConnectionToSource(flags)
	flags.BoolVarP(&r.yes, "yes", "y", false, "do not ask")
	flags.BoolVar(&r.request.DryRun, "dry-run", false, "show the plan, and change nothing")
	flags.BoolVar(&r.request.Finish, "finish", false, "reject writes here, and wait until the source has everything")
	flags.BoolVar(&r.request.Force, "force", false, "finish although the reported records would be missed or repeated")
	flags.BoolVar(&r.request.Cancel, "cancel", false, "cancel a waiting --finish, and accept writes again")
	flags.BoolVar(&r.request.Copy, "copy", false,
		"copy records back to a duolog source too, instead of swapping the roles")
	flags.DurationVar(&r.wait, "wait", 10*time.Minute, "how long --finish waits")
	cmd.MarkFlagsMutuallyExclusive("from-kafka", "from-rocketmq")
	cmd.MarkFlagsMutuallyExclusive("finish", "cancel")
	return cmd
}

func (r *reverseCommand) run(cmd *cobra.Command, args []string) (err error) {
	name := args[0]
	if r.request.Self, err = sourceOf(cmd); err != nil {
		return err
	}
	if r.request.Registry, err = mirrorRegistryOf(cmd); err != nil {
		return err
	}
	if !r.yes && !r.request.DryRun && !r.request.Cancel {
		if err := r.confirm(cmd, name); err != nil {
			return err
		}
	}
	plan, err := r.send(cmd, name, r.request)
	if err != nil {
		return err
	}
	if plan.Applied && r.request.Finish {
		output.PrintLabeled(cmd.ErrOrStderr(), "warning", plan.Warnings)
		return r.awaitFinish(cmd, name, &plan)
	}
	err = r.Print(cmd.OutOrStdout(), plan, func(w io.Writer) error {
		if r.yes || !plan.Applied { // otherwise the question has shown it
			if err := printReversePlan(w, &plan, &r.request); err != nil {
				return err
			}
		}
		_, err := fmt.Fprintln(w, r.outcome(name, &plan))
		return err
	})
	return errors.Join(err, planError(&plan))
}

func (r *reverseCommand) send(
	cmd *cobra.Command, name string, request mirrorapi.Reverse,
) (plan mirrorapi.ReversePlan, err error) {
	err = r.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) (err error) {
		plan, err = admin.ReverseMirror(ctx, c, name, r.selection, request)
		return err
	})
	return plan, err
}

func planError(p *mirrorapi.ReversePlan) error {
	if len(p.Errors) == 0 {
		return nil
	}
	return fmt.Errorf("the plan has %s, so nothing was changed", text.Count(len(p.Errors), "error"))
}

var errNotConfirmed = fmt.Errorf("%w: this command writes to the source, and there is no terminal to confirm that; "+
	"check the plan with --dry-run, and add --yes", admin.ErrUsage)

// confirm shows the plan, and returns an error unless the operator agrees.
func (r *reverseCommand) confirm(cmd *cobra.Command, name string) error {
	if !isInteractive(cmd.InOrStdin()) {
		return errNotConfirmed
	}
	trial := r.request
	trial.DryRun = true
	plan, err := r.send(cmd, name, trial)
	if err != nil {
		return err
	}
	if err := errors.Join(printReversePlan(cmd.ErrOrStderr(), &plan, &trial), planError(&plan)); err != nil {
		return err
	}
	return askToContinue(cmd.InOrStdin(), cmd.ErrOrStderr())
}

// isInteractive reports whether an input is a character device other than the null device.
func isInteractive(in io.Reader) bool {
	f, ok := in.(interface{ Stat() (os.FileInfo, error) })
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(info, null)
}

func askToContinue(in io.Reader, out io.Writer) error {
	fmt.Fprint(out, "Continue? [y/N] ")
	line, _ := bufio.NewReader(in).ReadString('\n') // the end of the input declines
	if answer := strings.ToLower(strings.TrimSpace(line)); answer != "y" && answer != "yes" {
		return errors.New("not confirmed, so nothing was changed")
	}
	return nil
}

func printReversePlan(w io.Writer, p *mirrorapi.ReversePlan, r *mirrorapi.Reverse) error {
	source := text.Printable(strings.Join(p.Addresses, ","))
	switch {
	case r.Cancel:
		fmt.Fprintln(w, "These topics accept writes again:")
	case p.Mode == mirrorapi.SwapRoles:
		fmt.Fprintf(w, "The cluster at %s replaces these topics with read-only copies from this cluster:\n", source)
	case r.Finish:
		fmt.Fprintf(w, "These topics reject writes here, and their remaining records are written to %s:\n", source)
	default:
		fmt.Fprintf(w, "The new records of these topics, and their groups' offsets, are written to %s:\n", source)
	}
	t := output.NewTable(w, "TOPIC", "PARTITIONS", "OFFSETS", "AT THE SOURCE")
	for _, topic := range p.Topics {
		offsets := fmt.Sprint(topic.Offsets)
		if topic.Offsets < 0 {
			offsets = "-"
		}
		t.Row(output.Untruncated(topic.Name), topic.Partitions, offsets,
			output.Untruncated(output.OrDash(topic.Change)))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(w, "\ngroups: %s\n", text.Printable(output.OrDash(strings.Join(p.Groups, ", "))))
	output.PrintLabeled(w, "warning", p.Warnings)
	output.PrintLabeled(w, "error", p.Errors)
	return nil
}

func (r *reverseCommand) outcome(name string, p *mirrorapi.ReversePlan) string {
	switch {
	case !p.Applied:
		return "nothing was changed"
	case r.request.Cancel:
		return "canceled; the topics become writable, and are still copied back"
	case p.Mode == mirrorapi.SwapRoles:
		return fmt.Sprintf("swapped the roles; to fail back, promote mirror %q on the other cluster", name)
	default:
		return fmt.Sprintf("copying back; watch it with duolog mirror status %s", shell.Operands(name))
	}
}

// awaitFinish waits until the topics of a plan are finished.
func (r *reverseCommand) awaitFinish(cmd *cobra.Command, name string, p *mirrorapi.ReversePlan) error {
	for until, shown := time.Now().Add(r.wait), ""; ; {
		s, err := r.fetchStatus(cmd, name, mirrorapi.Query{})
		waiting := ""
		if kind := admin.Kind(err); err != nil && kind != admin.ErrNotFound && kind != admin.ErrForbidden {
			waiting = err.Error() // the node may be restarting
		} else if err == nil {
			waiting, err = finishWaitsFor(s.Reverse, p)
		}
		switch {
		case waiting == "" && err != nil:
			return err
		case waiting == "":
			return r.Print(cmd.OutOrStdout(), s, func(w io.Writer) error {
				if err := printReversal(w, s.Reverse); err != nil {
					return err
				}
				source := text.Printable(strings.Join(p.Addresses, ","))
				_, err := fmt.Fprintln(w, "finished; start the clients on", source)
				return err
			})
		case time.Now().After(until):
			return fmt.Errorf("after %v, the topics are still finishing, and reject writes: %s; to make them "+
				"writable, run duolog mirror reverse --cancel %s", r.wait, waiting, shell.Operands(name))
		case waiting != shown:
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting:", waiting)
			shown = waiting
		}
		select {
		case <-time.After(mirrorPollInterval):
		case <-cmd.Context().Done():
			return cmd.Context().Err()
		}
	}
}

// finishWaitsFor returns what the topics of a plan wait for, or "" if they are finished.
func finishWaitsFor(r *mirrorapi.Reversal, p *mirrorapi.ReversePlan) (string, error) {
	if r == nil {
		return "", errors.New("the mirror is no longer reversed")
	}
	finished, planned := true, map[string]bool{}
	for _, t := range p.Topics {
		planned[t.Name] = true
	}
	for _, t := range r.Topics {
		if !planned[t.Name] {
			continue
		}
		if t.State == mirrorapi.Reversing {
			return "", fmt.Errorf("the finish of topic %q was canceled", t.Name)
		}
		finished = finished && t.State == mirrorapi.Finished
	}
	switch n := min(len(r.Waiting), 3); {
	case finished:
		return "", nil
	case n == 0:
		return "the source is being checked", nil
	default:
		return strings.Join(r.Waiting[:n], "; "), nil
	}
}

// printReversal prints nothing for a mirror that is not reversed.
func printReversal(w io.Writer, r *mirrorapi.Reversal) error {
	if r == nil {
		return nil
	}
	fmt.Fprintln(w)
	t := output.NewTable(w, "COPIED BACK", "STATE", "PARTITIONS", "LAG", "LOST")
	for _, topic := range r.Topics {
		t.Row(output.Untruncated(topic.Name), topic.State, topic.Partitions, summary.OffsetOrUnknown(topic.Lag),
			topic.Lost)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if len(r.Groups) > 0 {
		groups := map[string]int{}
		for _, g := range r.Groups {
			groups[g.State]++
		}
		fmt.Fprintln(w, "groups at the source:", countsByState(groups))
	}
	if r.Delayed > 0 {
		fmt.Fprintf(w, "pending here: %d delayed messages, which are copied back when they are due\n", r.Delayed)
	}
	output.PrintLabeled(w, "the finish waits", r.Waiting)
	return nil
}
