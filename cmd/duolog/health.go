package main

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/internal/text"
)

// newHealth returns the command that queries /readyz. Container images without a shell use it as their health check.
func newHealth() *cobra.Command {
	var address, dataDir string
	var clients bool
	env := &cli.Env{OnDemand: true} // a profile must not redirect a container's health check
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether a node is ready; exit 1 if it is not",
		Long: "Check whether a node is ready. Exit status 0 means that it serves clients and has caught up, so " +
			"that another node can\nbe stopped. Exit status 1 means that it is not ready; the error gives the " +
			"reason.\n\nWith --clients, the status is 0 as soon as the node serves clients. Use this for supervisors " +
			"that restart unhealthy\ncontainers, as the image's health check does.\n\nThe command checks the local " +
			"node. For another node, use --http, --bootstrap or --profile; the current profile alone\ndoes not apply.",
		Example: "  duolog health\n  duolog health --data-dir /var/lib/duolog\n  duolog health --http 10.0.0.5:8080 " +
			"-o json\n  duolog health --http https://10.0.0.5:8443",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), dial.HealthTimeout)
			defer cancel()
			if address == "" && env.Options != nil {
				var err error
				if address, err = env.HTTPAddress(ctx); err != nil {
					return dial.WithHint(err)
				}
			} else if address == "" {
				address = dial.LocalHTTP(ctx, dial.FindOwnNode(dataDir, os.Environ()))
			}
			if !strings.Contains(address, "://") {
				address = dial.Reachable(ctx, address)
			}
			status, err := dial.Ready(ctx, dial.WebClient, address, clients)
			if err != nil && env.Format == "json" && !errors.Is(err, admin.ErrUsage) {
				status = text.RedactURLs(err.Error())
			} else if err != nil {
				return err
			}
			printing := env.Printf(cmd.OutOrStdout(), health{err == nil, status}, "%s", text.Escape(status))
			return errors.Join(err, printing)
		},
	}
	cmd.Flags().StringVar(&address, "http", "",
		"address of the node's HTTP listener"+cli.LocalByDefault)
	cmd.Flags().StringVar(&dataDir, "data-dir", "", "data directory of the node (default: as for duolog start)")
	cmd.Flags().BoolVar(&clients, "clients", false, "check only whether the node serves clients")
	env.AddFlags(cmd.Flags())
	return cmd
}

// health is the JSON output of duolog health.
type health struct {
	Ready   bool   `json:"ready"`
	Message string `json:"says"`
}
