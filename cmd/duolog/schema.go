package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/text"
)

func newSchema() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "schema",
		Short: "List, register, compare and import schemas",
		Long: `List, register, compare and import the schemas of the built-in schema registry.

A subject is a sequence of schema versions. Serializers use the subjects TOPIC-key and TOPIC-value.`,
		Example: "  duolog schema register orders-value order.avsc\n  duolog schema list",
	}
	d := newDial(cmd)
	cmd.AddCommand(d.listSchemas(), d.getSchema(), d.registerSchema(), d.checkSchema(), d.diffSchemas(),
		d.schemaTemplate(), d.deleteSchema(), d.configureSchemas(), d.importSchemas(), d.exportSchemas())
	return cmd
}

// callRegistry runs a command on the cluster's schema registry.
func (d *dial) callRegistry(cmd *cobra.Command, do func(context.Context, *admin.Registry) error) error {
	return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
		r, err := c.Registry()
		if err != nil {
			return err
		}
		defer r.Close()
		return do(ctx, r)
	})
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
		return 0, fmt.Errorf("%w: the version is %q, but must be a positive number or latest", errUsage, args[i])
	}
	return int(n), nil
}

func (d *dial) listSchemas() *cobra.Command {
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
			return d.callRegistry(cmd, func(ctx context.Context, r *admin.Registry) error {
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
				return d.print(cmd.OutOrStdout(), rows, func(w writer) error {
					table := newTable(w, "SUBJECT", "VERSION", "ID", "TYPE")
					for _, s := range rows {
						table.row(s.Subject, s.Version, s.ID, s.Type)
					}
					return table.flush()
				})
			})
		},
	}
}

func (d *dial) getSchema() *cobra.Command {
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
				return fmt.Errorf("%w: give either a subject or --id", errUsage)
			}
			return d.callRegistry(cmd, func(ctx context.Context, r *admin.Registry) (err error) {
				s := sr.SubjectSchema{ID: id}
				if id != 0 {
					s.Schema, err = r.SchemaByID(ctx, id)
				} else {
					s, err = r.SchemaByVersion(ctx, args[0], version)
				}
				if err != nil {
					return admin.RegistryError(err)
				}
				return d.print(cmd.OutOrStdout(), s, func(w writer) error { return printLines(w, schemaLines(s.Schema)) })
			})
		},
	}
	cmd.Flags().IntVar(&id, "id", 0, "the id that records carry, instead of a subject")
	return cmd
}

func (d *dial) deleteSchema() *cobra.Command {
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
			return d.callRegistry(cmd, func(ctx context.Context, r *admin.Registry) (err error) {
				versions := []int{version}
				if len(args) == 1 {
					versions, err = r.DeleteSubject(ctx, args[0], how)
				} else {
					versions[0], err = r.DeleteVersion(ctx, args[0], version, permanent)
				}
				if err != nil {
					return deletionError(err)
				}
				return d.printf(cmd.OutOrStdout(), map[string]any{"subject": args[0], "versions": versions},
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
		return &rewordedError{"already deleted; add --permanent to remove it", cause}
	case sr.ErrSubjectNotSoftDeleted.Code, sr.ErrSchemaVersionNotSoftDeleted.Code:
		return &rewordedError{"not deleted yet; run the command without --permanent first", cause}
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

func (d *dial) configureSchemas() *cobra.Command {
	var level string
	cmd := &cobra.Command{
		Use:     "config [SUBJECT]",
		Short:   "Show or set the compatibility level of a subject, or the default",
		Example: "  duolog schema config\n  duolog schema config orders-value --compatibility full_transitive",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			subject := strings.Join(args, "")
			return d.callRegistry(cmd, func(ctx context.Context, r *admin.Registry) error {
				if level != "" {
					if err := r.SetCompatibilityLevel(ctx, subject, level); err != nil {
						return err
					}
				}
				level, err := r.CompatibilityLevel(ctx, subject)
				if err != nil {
					return err
				}
				return d.printf(cmd.OutOrStdout(), map[string]string{"subject": subject, "compatibility": level},
					"the compatibility level of %s is %s", text.Escape(cmp.Or(subject, "the registry")), level)
			})
		},
	}
	cmd.Flags().StringVar(&level, "compatibility", "", "none, backward, forward or full, the last three also with "+
		"_transitive; default removes the subject's own settings")
	return cmd
}
