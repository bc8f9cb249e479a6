package schemacmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
)

func newSchemaTemplate(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "template SUBJECT[@VERSION][#MESSAGE]",
		Short: "Print a JSON value to fill in for the --value-schema flag of duolog produce",
		Long: `Print a JSON value with a placeholder for each field of a schema, to fill in for duolog produce
--value-schema. The default version is the latest, and the default message of a Protobuf schema is the first.`,
		Example: "  duolog schema template orders-value > order.json",
		Args:    cli.Exactly("a subject"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return fmt.Errorf("%w: the subject is empty", admin.ErrUsage)
			}
			return env.CallRegistry(cmd, func(ctx context.Context, r *admin.Registry) error {
				template, err := r.Template(ctx, ParseRef(args[0]))
				if err != nil {
					return err
				}
				return env.Print(cmd.OutOrStdout(), template, func(w io.Writer) error {
					var indented bytes.Buffer
					if err := json.Indent(&indented, output.EscapeControls([]byte(template.Text)), "",
						"  "); err != nil {
						return err
					}
					_, err := fmt.Fprintln(w, indented.String())
					return err
				})
			})
		},
	}
}

// schemaFlag matches SUBJECT[@VERSION][#MESSAGE].
var schemaFlag = regexp.MustCompile(`^(?s)(.*?)(?:@([1-9]\d{0,8}|latest))?(?:#([\w.]+))?$`)

// ParseRef returns nil for an empty text.
func ParseRef(value string) *admin.SchemaRef {
	if value == "" {
		return nil
	}
	parts := schemaFlag.FindStringSubmatch(value)
	version, _ := strconv.Atoi(parts[2]) // 0 is the latest
	return &admin.SchemaRef{Subject: parts[1], Version: version, Message: parts[3]}
}
