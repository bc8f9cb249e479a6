package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
)

func newSchemaTemplate(env *Env) *cobra.Command {
	return &cobra.Command{
		Use:   "template SUBJECT[@VERSION][#MESSAGE]",
		Short: "Print a JSON value to fill in for the --value-schema flag of duolog produce",
		Long: `Print a JSON value with a placeholder for each field of a schema, to fill in for duolog produce
--value-schema. The default version is the latest, and the default message of a Protobuf schema is the first.`,
		Example: "  duolog schema template orders-value > order.json",
		Args:    exactly("a subject"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return fmt.Errorf("%w: the subject is empty", admin.ErrUsage)
			}
			return env.callRegistry(cmd, func(ctx context.Context, r *admin.Registry) error {
				template, err := r.Template(ctx, parseSchemaRef(args[0]))
				if err != nil {
					return err
				}
				return env.print(cmd.OutOrStdout(), template, func(w io.Writer) error {
					var indented bytes.Buffer
					if err := json.Indent(&indented, escapeControls([]byte(template.Text)), "", "  "); err != nil {
						return err
					}
					_, err := fmt.Fprintln(w, indented.String())
					return err
				})
			})
		},
	}
}
