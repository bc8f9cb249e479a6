// Package mirrorcmd implements duolog mirror.
package mirrorcmd

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/protocol/mirrorapi"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// mirrorCommands holds the state shared by the mirror subcommands.
type mirrorCommands struct{ *cli.Env }

// New returns the command duolog mirror.
func New() *cobra.Command {
	cmd := &cobra.Command{
		Use: "mirror", Short: "Copy topics from Kafka, RocketMQ or duolog with their offsets, and take them over",
	}
	m := &mirrorCommands{cli.NewEnv(cmd)}
	cmd.AddCommand(m.create(), m.list(), m.status(), m.verify(), m.accept(), m.update(),
		m.control(mirrorapi.Pause, "paused", "Stop copying until resume"),
		m.control(mirrorapi.Resume, "resumed", "Continue a paused or failed copy, or cancel a waiting promotion"),
		m.promote(), m.failover(), m.reverse(), m.delete())
	return cmd
}

// addSelection adds the flags that select topics. An empty value is rejected, because it would select all topics.
func addSelection(cmd *cobra.Command, s *mirrorapi.Selection) {
	cmd.Flags().StringSliceVar(&s.Topics, "topic", nil, "topics to select, separated by commas (default: all)")
	cmd.Flags().StringVar(&s.Pattern, "pattern", "",
		"also select the topics whose whole name matches this regular expression")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		noTopics := cmd.Flags().Changed("topic") && len(s.Topics) == 0
		noPattern := cmd.Flags().Changed("pattern") && s.Pattern == ""
		if noTopics || noPattern {
			return fmt.Errorf("%w: --topic and --pattern must not be empty; omit them to select all topics",
				admin.ErrUsage)
		}
		return nil
	}
}

func (m *mirrorCommands) alter(cmd *cobra.Command, name string, r mirrorapi.Alter) error {
	return m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
		return admin.AlterMirror(ctx, c, name, r)
	})
}

// done reports a completed action.
func (m *mirrorCommands) done(cmd *cobra.Command, verb, name string, s *mirrorapi.Selection) error {
	subject := "mirror"
	if !s.All() {
		subject = "the selected topics of mirror"
	}
	return m.Printf(cmd.OutOrStdout(), map[string]string{verb: name}, "%s %s %q", verb, subject, name)
}

func (m *mirrorCommands) control(action, verb, short string) *cobra.Command {
	r := mirrorapi.Alter{Action: action}
	cmd := &cobra.Command{
		Use: action + " NAME", Short: short, Example: "  duolog mirror " + action + " old", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := m.alter(cmd, args[0], r); err != nil {
				return err
			}
			return m.done(cmd, verb, args[0], &r.Selection)
		},
	}
	addSelection(cmd, &r.Selection)
	return cmd
}

func (m *mirrorCommands) delete() *cobra.Command {
	r := mirrorapi.Alter{Action: mirrorapi.Delete}
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a mirror, or remove topics from it",
		Long: `Delete a mirror, or remove the selected topics from it. Promoted topics stay, and so do copied group offsets,
ACLs and quotas. The source is not changed. The command compares the promoted topics with the source once more, and
fails if there are findings, such as later writes there, that are not accepted.`,
		Example: "  duolog mirror delete old\n  duolog mirror delete old --topic scratch --delete-topics",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := m.alter(cmd, args[0], r); err != nil {
				return err
			}
			return m.done(cmd, "deleted", args[0], &r.Selection)
		},
	}
	addSelection(cmd, &r.Selection)
	cmd.Flags().BoolVar(&r.DeleteTopics, "delete-topics", false, "also delete the copies that are not promoted")
	cmd.Flags().BoolVar(&r.Force, "force", false,
		"disregard all findings, and give up the delayed and half messages that a RocketMQ source still holds")
	addAccept(cmd, &r.Findings)
	return cmd
}

func (m *mirrorCommands) promote() *cobra.Command {
	return m.takeOver(&cobra.Command{
		Use: "promote NAME", Short: "Make the copies writable once the source is idle and fully copied",
		Long: `Make the copies writable without losing or repeating a record. Stop the source's clients first.
The command compares both sides like verify does, and fails at a finding that is not accepted. It waits until
producers have not written for five seconds, consumers have left, all records and group offsets are copied, and no
transaction is open. The selected topics then switch together. If this command is interrupted, the promotion goes on
waiting; duolog mirror resume cancels it.`,
		Example: "  duolog mirror promote old\n  duolog mirror promote old --pattern 'billing\\..*'",
	}, mirrorapi.Promote)
}

func (m *mirrorCommands) failover() *cobra.Command {
	return m.takeOver(&cobra.Command{
		Use: "failover NAME", Short: "Make the copies writable now, without the source",
		Long: `Make the copies writable without waiting for the source. Records that are not copied yet are missing, and open
transactions are aborted. The command reports the last known lag and these transactions. It cannot be undone.`,
		Example: "  duolog mirror failover primary",
	}, mirrorapi.Failover)
}

// mirrorPollInterval is the period of status requests while a promotion is waiting.
const mirrorPollInterval = 250 * time.Millisecond

// takeOver completes a command that starts a promotion and waits for its end.
func (m *mirrorCommands) takeOver(cmd *cobra.Command, action string) *cobra.Command {
	r := mirrorapi.Alter{Action: action}
	wait := cmd.Flags().Duration("wait", 10*time.Minute, "how long to wait until the topics are writable")
	addSelection(cmd, &r.Selection)
	if action == mirrorapi.Promote {
		addAccept(cmd, &r.Findings)
	}
	cmd.Args = cobra.ExactArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := m.alter(cmd, args[0], r); err != nil {
			return err
		}
		for until, shown := time.Now().Add(*wait), ""; ; {
			s, err := m.fetchStatus(cmd, args[0], mirrorapi.Query{Selection: r.Selection})
			waiting := ""
			if kind := admin.Kind(err); err != nil && kind != admin.ErrNotFound && kind != admin.ErrForbidden {
				waiting = err.Error() // the node may be restarting
			} else if err == nil {
				waiting, err = waitingFor(&s, r.All())
			}
			if waiting != "" && err == nil && action == mirrorapi.Promote {
				if err := m.checkBlocked(cmd, &s, r.Selection); err != nil {
					return err
				}
			}
			switch {
			case waiting == "" && err != nil:
				return err
			case waiting == "":
				return m.Print(cmd.OutOrStdout(), s, func(w io.Writer) error { return printMirror(w, &s) })
			case time.Now().After(until):
				return fmt.Errorf("after %v, the promotion is still waiting (to cancel: duolog mirror resume %s): %s",
					*wait, args[0], waiting)
			case waiting != shown:
				output.PrintLabeled(cmd.ErrOrStderr(), "waiting", strings.Split(waiting, "\n"))
				shown = waiting
			}
			select {
			case <-time.After(mirrorPollInterval):
			case <-cmd.Context().Done():
				return cmd.Context().Err()
			}
		}
	}
	return cmd
}

// waitingFor returns what a promotion waits for, one reason per line, or "" if it is complete.
func waitingFor(s *mirrorapi.Status, all bool) (string, error) {
	complete := !all || s.State == mirrorapi.Promoted
	for _, t := range s.Topics {
		switch t.State {
		case mirrorapi.Promoted:
		case mirrorapi.Promoting, mirrorapi.Switching:
			complete = false
		default:
			return "", fmt.Errorf("the promotion has stopped: topic %q is %s; see duolog mirror status %s", t.Name,
				t.State, shell.Operands(s.Name))
		}
	}
	switch n := min(len(s.Waiting), 3); {
	case complete:
		return "", nil
	case n == 0:
		return "the source is being checked", nil
	default:
		return strings.Join(s.Waiting[:n], "\n"), nil
	}
}
