package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/text"
)

func newQuota() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "quota",
		Short: "Set, list and remove client quotas",
		Long: `Set, list and remove client quotas. Quotas apply per node.

ENTITY is user:NAME, client-id:NAME, both separated by a comma, or ip:ADDRESS. The name * is the default for entities
without their own quota. The limits are Kafka's: producer_byte_rate, consumer_byte_rate, request_percentage and
controller_mutation_rate, and connection_creation_rate for addresses.`,
		Example: `  duolog quota set user:billing producer_byte_rate=1048576
  duolog quota list`,
	}
	env := cli.NewEnv(cmd)
	cmd.AddCommand(newQuotaSet(env), newQuotaList(env), newQuotaRemove(env))
	return cmd
}

// parseEntity parses a quota entity.
func parseEntity(spec string) (map[string]string, error) {
	entity := map[string]string{}
	for part := range strings.SplitSeq(spec, ",") {
		kind, name, named := strings.Cut(part, ":")
		if !named || name == "" || !slices.Contains([]string{"user", "client-id", "ip"}, kind) {
			return nil,
				fmt.Errorf("%w: invalid quota entity %q; use user:NAME, client-id:NAME or ip:ADDRESS", admin.ErrUsage,
					part)
		}
		if name == "*" {
			name = ""
		}
		entity[kind] = name
	}
	return entity, nil
}

// entityName formats a quota entity in command-line notation.
func entityName(entity map[string]string) string {
	var parts []string
	for _, kind := range slices.Backward(slices.Sorted(maps.Keys(entity))) { // the user first
		parts = append(parts, kind+":"+cmp.Or(entity[kind], "*"))
	}
	return strings.Join(parts, ",")
}

func newQuotaSet(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "set ENTITY LIMIT=NUMBER...",
		Short: "Set an entity's quota",
		Example: `  duolog quota set user:billing producer_byte_rate=1MiB consumer_byte_rate=1MiB
  duolog quota set 'ip:*' connection_creation_rate=10`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			entity, err := parseEntity(args[0])
			if err != nil {
				return err
			}
			q := admin.Quota{Entity: entity, Limits: map[string]float64{}}
			for _, arg := range args[1:] {
				name, number, _ := strings.Cut(arg, "=")
				if plain, err := units.PlainNumber(name, strings.TrimSuffix(number, "/s")); err == nil {
					number = plain
				}
				if q.Limits[name], err = strconv.ParseFloat(number, 64); err != nil {
					return fmt.Errorf("%w: %q is not of the form LIMIT=NUMBER", admin.ErrUsage, arg)
				}
			}
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				if err := c.SetQuota(ctx, q); err != nil {
					return err
				}
				return env.Printf(cmd.OutOrStdout(), q, "set quota of %s: %s", text.Escape(args[0]),
					strings.Join(args[1:], " "))
			})
		},
	}
}

func newQuotaList(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List all quotas",
		Example: "  duolog quota list",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				quotas, err := c.Quotas(ctx)
				if err != nil {
					return err
				}
				return env.Print(cmd.OutOrStdout(), quotas, func(w io.Writer) error {
					table := output.NewTable(w, "ENTITY", "LIMIT", "VALUE")
					for _, q := range quotas {
						for _, name := range slices.Sorted(maps.Keys(q.Limits)) {
							table.Row(entityName(q.Entity), name, strconv.FormatFloat(q.Limits[name], 'f', -1, 64))
						}
					}
					return table.Flush()
				})
			})
		},
	}
}

func newQuotaRemove(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "remove ENTITY [LIMIT...]",
		Short:   "Remove some or all of an entity's limits",
		Example: "  duolog quota remove user:billing producer_byte_rate",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			entity, err := parseEntity(args[0])
			if err != nil {
				return err
			}
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				gone := args[1:]
				if len(gone) == 0 {
					quotas, err := c.Quotas(ctx)
					if err != nil {
						return err
					}
					for _, q := range quotas {
						if maps.Equal(q.Entity, entity) {
							gone = slices.Sorted(maps.Keys(q.Limits))
						}
					}
					if len(gone) == 0 {
						return fmt.Errorf("%s has no quota", text.Escape(args[0]))
					}
				}
				if err := c.SetQuota(ctx, admin.Quota{Entity: entity}, gone...); err != nil {
					return err
				}
				return env.Printf(cmd.OutOrStdout(), map[string]any{"removed": gone}, "removed quota of %s: %s",
					text.Escape(args[0]), strings.Join(gone, " "))
			})
		},
	}
}
