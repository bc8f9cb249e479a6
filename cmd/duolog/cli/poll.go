package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/output"
)

const pollInterval = 500 * time.Millisecond

// Poll calls check until it returns an empty wait reason, and prints each new reason to standard error. Elections and
// restarts are normal during a long operation, so retriable errors do not stop it.
func (env *Env) Poll(
	cmd *cobra.Command, wait time.Duration, check func(context.Context, *admin.Client) (string, error),
) error {
	progress, stop := output.StartActivity(cmd, "waiting for the cluster")
	defer stop()
	for until, shown := time.Now().Add(wait), ""; ; {
		waiting, connected := "", false
		err := env.Call(cmd, func(ctx context.Context, c *admin.Client) (err error) {
			connected = true
			waiting, err = check(ctx, c)
			return err
		})
		retriable := !connected || admin.Kind(err) == admin.ErrUnavailable
		switch {
		case err != nil && shown != "" && retriable && cmd.Context().Err() == nil:
			waiting = err.Error()
		case err != nil || waiting == "":
			return err
		}
		if time.Now().After(until) {
			return fmt.Errorf("after %v, %s", wait, waiting)
		}
		if waiting != shown {
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting:", waiting)
			progress.Set("%s", waiting)
			shown = waiting
		}
		if err := Pause(cmd.Context(), pollInterval); err != nil {
			return err
		}
	}
}

// Pause waits for d or until ctx is done.
func Pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
