package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
)

// completeTimeout limits the time for a shell completion.
const completeTimeout = time.Second

// WithCompletion makes a command's arguments complete to names from the cluster.
func (env *Env) WithCompletion(
	cmd *cobra.Command, names func(context.Context, *admin.Client) ([]string, error),
) *cobra.Command {
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 && !strings.Contains(cmd.Use, "NAME…") {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(context.Background(), completeTimeout)
		defer cancel()
		if ResolveConnection(ctx, cmd.Flags()) != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		c, err := env.Connect(ctx)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer c.Close()
		found, _ := names(ctx, c) // completion cannot display errors
		return found, cobra.ShellCompDirectiveNoFileComp
	}
	return cmd
}

// TopicNames lists all topics but the system topics, which a pattern must never select.
func TopicNames(ctx context.Context, c *admin.Client) (names []string, err error) {
	topics, err := c.Topics(ctx)
	for _, t := range topics {
		if !IsSystemTopic(t) {
			names = append(names, t.Name)
		}
	}
	return names, err
}

func GroupNames(ctx context.Context, c *admin.Client) (names []string, err error) {
	groups, err := c.Groups(ctx)
	for _, g := range groups {
		names = append(names, g.Name)
	}
	return names, err
}

// IsSystemTopic reports whether a topic holds the cluster's own state, as __consumer_offsets does.
func IsSystemTopic(t admin.Topic) bool { return t.Internal && strings.HasPrefix(t.Name, "__") }

func UserNames(ctx context.Context, c *admin.Client) (names []string, err error) {
	users, err := c.Users(ctx)
	for _, u := range users {
		names = append(names, u.Name)
	}
	return names, err
}
