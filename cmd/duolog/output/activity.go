package output

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
)

// Activity describes a command's current step in a progress line. A nil activity ignores updates.
type Activity struct{ step atomic.Pointer[string] }

// StartActivity shows a progress line below a command's output until stop is called. Inside another activity it shows
// nothing, because the command's standard error is then no longer the terminal itself.
func StartActivity(cmd *cobra.Command, step string) (a *Activity, stop func()) {
	a = &Activity{}
	a.step.Store(&step)
	stdout, stderr := cmd.OutOrStdout(), cmd.ErrOrStderr()
	line := StartProgress(stderr, func(elapsed time.Duration) string {
		return fmt.Sprintf("%s (%v)", *a.step.Load(), elapsed.Truncate(time.Second))
	})
	cmd.SetOut(line.above(stdout))
	cmd.SetErr(line.above(stderr))
	return a, func() {
		line.Stop()
		cmd.SetOut(stdout)
		cmd.SetErr(stderr)
	}
}

func (a *Activity) Set(format string, args ...any) {
	if a != nil {
		a.step.Store(new(fmt.Sprintf(format, args...)))
	}
}
