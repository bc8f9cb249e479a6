package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/doctor"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
)

// errChecksFailed is returned after the failed checks have been printed.
var errChecksFailed = errors.New("checks failed")

// doctorTimeout limits a whole examination.
const doctorTimeout = time.Minute

func newDoctor() *cobra.Command {
	var dataDir string
	env := &cli.Env{}
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose connectivity and check clock, disk, memory, limits and consumer lag",
		Long: `Diagnose client connectivity and check the health of a cluster.

The command connects to every advertised address with the matching protocol, as a client on this machine would, so
run it where your clients run. It then checks each node's clock, disk, memory, open file limit and data directory, its
security settings, and the consumer lag. Each problem is shown with a suggested fix. Exit status 1 means that a check
failed.

On a secured cluster, pass the credentials of a user with Describe and DescribeConfigs on the cluster.

If no node responds, the data directory on this machine is checked.`,
		Example: "  duolog doctor\n  duolog doctor --bootstrap broker.example:9092 -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			progress, stop := output.StartActivity(cmd, "connecting")
			defer stop()
			ctx, cancel := context.WithTimeout(cmd.Context(), doctorTimeout)
			defer cancel()
			report := doctor.Examine(ctx, doctor.Options{
				Dialer: env.Dialer, DataDir: dataDir, NodeFlags: env.ArgumentsFor, Progress: progress,
			})
			for i := range report {
				f := &report[i]
				f.Message = env.WithConnection(f.Message)
				f.Remedy = env.WithConnection(f.Remedy)
			}
			if err := env.Print(cmd.OutOrStdout(), report, report.Write); err != nil {
				return err
			}
			if n := report.Count(doctor.Wrong); n > 0 {
				return fmt.Errorf("%w: %s", errChecksFailed, text.Count(n, "finding"))
			}
			return nil
		},
	}
	env.AddFlags(cmd.PersistentFlags())
	cmd.Flags().StringVar(&dataDir, "data-dir", "data",
		"data directory of the local node, which is checked if no node responds")
	return cmd
}
