package output

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/internal/testing/bubble"
)

// fakeDevice is a writer with a file mode.
type fakeDevice struct {
	*strings.Builder
	mode fs.FileMode
}

func (d fakeDevice) Stat() (fs.FileInfo, error) { return fstest.MapFS{"d": {Mode: d.mode}}.Stat("d") }

func TestActivityLine(t *testing.T) {
	t.Setenv("TERM", "xterm")
	for mode, want := range map[fs.FileMode]string{
		fs.ModeCharDevice: "early\n<erase>step 2\\n (1s)<erase>late\n<erase>step 2\\n (1s)<erase>after\n",
		fs.ModeNamedPipe:  "early\nlate\nafter\n",
	} {
		bubble.Test(t, func(t *testing.T) {
			device, cmd := fakeDevice{&strings.Builder{}, mode}, &cobra.Command{}
			cmd.SetOut(device)
			cmd.SetErr(device)
			a, stop := StartActivity(cmd, "step 1")
			_, stopInner := StartActivity(cmd, "inner")
			fmt.Fprintln(cmd.OutOrStdout(), "early")
			a.Set("step %d\n", 2)
			bubble.Sleep(progressDelay + time.Millisecond)
			fmt.Fprintln(cmd.OutOrStdout(), "late")
			bubble.Sleep(progressInterval)
			stopInner()
			stop()
			bubble.Sleep(time.Minute)
			fmt.Fprintln(cmd.OutOrStdout(), "after")
			if got := strings.NewReplacer("\r\x1b[K", "<erase>", "\x1b[?7l", "", "\x1b[?7h", "").
				Replace(device.String()); got != want {
				t.Errorf("%v: %q, want %q", mode, got, want)
			}
		})
	}
}
