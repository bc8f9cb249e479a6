// Package schemacmd implements duolog schema.
package schemacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
)

// New returns the command duolog schema.
func New() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "schema",
		Short: "List, register, compare and import schemas",
		Long: `List, register, compare and import the schemas of the built-in schema registry.

A subject is a sequence of schema versions. Serializers use the subjects TOPIC-key and TOPIC-value.`,
		Example: "  duolog schema register orders-value order.avsc\n  duolog schema list",
	}
	env := cli.NewEnv(cmd)
	cmd.AddCommand(newSchemaList(env), newSchemaGet(env), newSchemaRegister(env), newSchemaCheck(env),
		newSchemaDiff(env),
		newSchemaTemplate(env), newSchemaDelete(env), newSchemaConfig(env), newSchemaImport(env), newSchemaExport(env))
	return cmd
}

// latestVersion is the registry's number for the newest version.
const latestVersion = -1

// versionArgument parses args[i], which is the latest version if it is missing.
func versionArgument(args []string, i int) (int, error) {
	if i >= len(args) || args[i] == "latest" {
		return latestVersion, nil
	}
	n, err := strconv.ParseInt(args[i], 10, 32)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%w: the version is %q, but must be a positive number or latest", admin.ErrUsage, args[i])
	}
	return int(n), nil
}

func newSchemaList(env *cli.Env) *cobra.Command {
	type row struct {
		Subject string `json:"subject"`
		Version int    `json:"version"`
		ID      int    `json:"id"`
		Type    string `json:"type"`
	}
	return &cobra.Command{
		Use:     "list [SUBJECT]",
		Short:   "List the latest version of each subject, or all versions of one",
		Example: "  duolog schema list\n  duolog schema list orders-value",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return env.CallRegistry(cmd, func(ctx context.Context, r *admin.Registry) error {
				filter := []sr.Param{sr.LatestOnly, sr.SubjectPrefix(":*:")} // all contexts
				if len(args) > 0 {
					if _, err := r.SubjectVersions(ctx, args[0]); err != nil {
						return admin.RegistryError(err)
					}
					filter = []sr.Param{sr.SubjectPrefix(args[0])}
				}
				all, err := r.AllSchemas(sr.WithParams(ctx, filter...))
				if err != nil {
					return admin.RegistryError(err)
				}
				rows := []row{}
				for _, s := range all {
					if len(args) == 0 || s.Subject == args[0] {
						rows = append(rows, row{s.Subject, s.Version, s.ID, s.Type.String()})
					}
				}
				return env.Print(cmd.OutOrStdout(), rows, func(w io.Writer) error {
					table := output.NewTable(w, "SUBJECT", "VERSION", "ID", "TYPE")
					for _, s := range rows {
						table.Row(s.Subject, s.Version, s.ID, s.Type)
					}
					return table.Flush()
				})
			})
		},
	}
}

func newSchemaGet(env *cli.Env) *cobra.Command {
	var id int
	cmd := &cobra.Command{
		Use:     "get [SUBJECT [VERSION]]",
		Short:   "Print a schema",
		Example: "  duolog schema get orders-value\n  duolog schema get orders-value 2\n  duolog schema get --id 7",
		Args:    cobra.MaximumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			version, err := versionArgument(args, 1)
			if err != nil {
				return err
			}
			if (id != 0) == (len(args) > 0) {
				return fmt.Errorf("%w: give either a subject or --id", admin.ErrUsage)
			}
			return env.CallRegistry(cmd, func(ctx context.Context, r *admin.Registry) (err error) {
				s := sr.SubjectSchema{ID: id}
				if id != 0 {
					s.Schema, err = r.SchemaByID(ctx, id)
				} else {
					s, err = r.SchemaByVersion(ctx, args[0], version)
				}
				if err != nil {
					return admin.RegistryError(err)
				}
				return env.Print(cmd.OutOrStdout(), s,
					func(w io.Writer) error { return output.PrintLines(w, schemaLines(s.Schema)) })
			})
		},
	}
	cmd.Flags().IntVar(&id, "id", 0, "the id that records carry, instead of a subject")
	return cmd
}

func newSchemaDelete(env *cli.Env) *cobra.Command {
	var permanent bool
	cmd := &cobra.Command{
		Use:   "delete SUBJECT [VERSION]",
		Short: "Delete a subject, or one of its versions",
		Long: `Delete a subject, or one of its versions. Consumers can still look up the ids of deleted versions. Repeat the
command with --permanent to remove them; records that carry those ids can then no longer be decoded.`,
		Example: "  duolog schema delete orders-value 2\n  duolog schema delete orders-value 2 --permanent",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			version, err := versionArgument(args, 1)
			if err != nil {
				return err
			}
			how := sr.DeleteHow(permanent)
			return env.CallRegistry(cmd, func(ctx context.Context, r *admin.Registry) (err error) {
				versions := []int{version}
				if len(args) == 1 {
					versions, err = r.DeleteSubject(ctx, args[0], how)
				} else {
					versions[0], err = r.DeleteVersion(ctx, args[0], version, permanent)
				}
				if err != nil {
					return deletionError(err)
				}
				return env.Printf(cmd.OutOrStdout(), map[string]any{"subject": args[0], "versions": versions},
					"deleted %s of %s: %v", text.Count(len(versions), "version"), text.Escape(args[0]), versions)
			})
		},
	}
	cmd.Flags().BoolVar(&permanent, "permanent", false, "remove versions that are already deleted")
	return cmd
}

// deletionError names the command's flag where the registry would name its parameter.
func deletionError(err error) error {
	cause := admin.RegistryError(err)
	switch registryCode(err) {
	case sr.ErrSubjectSoftDeleted.Code, sr.ErrSchemaVersionSoftDeleted.Code:
		return output.Reword("already deleted; add --permanent to remove it", cause)
	case sr.ErrSubjectNotSoftDeleted.Code, sr.ErrSchemaVersionNotSoftDeleted.Code:
		return output.Reword("not deleted yet; run the command without --permanent first", cause)
	}
	return cause
}

// registryCode returns the code of a registry's error response, or 0 for another error.
func registryCode(err error) int {
	if e, ok := errors.AsType[*sr.ResponseError](err); ok {
		return e.ErrorCode
	}
	return 0
}

func newSchemaConfig(env *cli.Env) *cobra.Command {
	var level string
	cmd := &cobra.Command{
		Use:     "config [SUBJECT]",
		Short:   "Show or set the compatibility level of a subject, or the default",
		Example: "  duolog schema config\n  duolog schema config orders-value --compatibility full_transitive",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			subject := strings.Join(args, "")
			return env.CallRegistry(cmd, func(ctx context.Context, r *admin.Registry) error {
				if level != "" {
					if err := r.SetCompatibilityLevel(ctx, subject, level); err != nil {
						return err
					}
				}
				level, err := r.CompatibilityLevel(ctx, subject)
				if err != nil {
					return err
				}
				return env.Printf(cmd.OutOrStdout(), map[string]string{"subject": subject, "compatibility": level},
					"the compatibility level of %s is %s", text.Escape(cmp.Or(subject, "the registry")), level)
			})
		},
	}
	cmd.Flags().StringVar(&level, "compatibility", "", "none, backward, forward or full, the last three also with "+
		"_transitive; default removes the subject's own settings")
	return cmd
}
