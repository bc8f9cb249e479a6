//go:build manual

package main

import (
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/duolog/duolog/cmd/duolog/cli"
)

// A build with this tag generates the man pages: go run -tags manual ./cmd/duolog manual DIR.
func init() {
	moreCommands = append(moreCommands, func() *cobra.Command {
		return &cobra.Command{
			Use:   "manual DIR",
			Short: "Write a manual page for each command",
			Args:  cli.Exactly("a directory"),
			RunE: func(cmd *cobra.Command, args []string) error {
				root := cmd.Root()
				root.RemoveCommand(cmd)
				root.DisableAutoGenTag = true
				at := time.Unix(0, 0) // a fixed date keeps the pages reproducible
				return doc.GenManTree(root, &doc.GenManHeader{Title: "DUOLOG", Section: "1", Source: "duolog",
					Manual: "duolog", Date: &at}, args[0])
			},
		}
	})
}
