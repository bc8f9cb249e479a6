package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
)

// Resource is a kind of object that commands select by name.
type Resource struct {
	noun    string
	unknown error // the broker's error for a name that does not exist
	names   func(context.Context, *admin.Client) ([]string, error)
}

var (
	TopicResource = Resource{"topic", kerr.UnknownTopicOrPartition, TopicNames}
	GroupResource = Resource{"group", kerr.GroupIDNotFound, GroupNames}
)

// Explain adds the name to an error and, if the name is unknown, suggests the closest existing one.
func (r Resource) Explain(ctx context.Context, c *admin.Client, name string, err error) error {
	if !errors.Is(err, r.unknown) {
		subject := fmt.Sprintf("%s %q", r.noun, name)
		if strings.HasPrefix(err.Error(), subject) {
			return err
		}
		return fmt.Errorf("%s: %w", subject, err)
	}
	message := fmt.Sprintf("%s %q does not exist", r.noun, name)
	names, listing := r.names(ctx, c)
	switch near := config.Nearest(name, names); {
	case listing != nil:
	case strings.Contains(name, "*"):
		message += "; a pattern needs --regex, as in --regex 'test-.*'"
	case near != "":
		message += fmt.Sprintf("; did you mean %q?", near)
	case len(names) == 1:
		message += "; there is 1 " + r.noun
	default:
		message += "; there are " + text.Count(len(names), r.noun)
	}
	return output.Reword(message, err)
}

// Matcher returns a function that reports whether a whole name matches any of the regular expressions.
func Matcher(patterns []string) (func(name string) bool, error) {
	var all []*regexp.Regexp
	for _, pattern := range patterns {
		compiled, err := regexp.Compile(pattern)
		if err != nil {
			return nil, fmt.Errorf("%w: invalid regular expression %q: %w", admin.ErrUsage, pattern, err)
		}
		compiled.Longest()
		all = append(all, compiled)
	}
	return func(name string) bool {
		return slices.ContainsFunc(all, func(r *regexp.Regexp) bool {
			return slices.Equal(r.FindStringIndex(name), []int{0, len(name)})
		})
	}, nil
}

// Selection applies a command to several topics, groups or users.
type Selection struct {
	Resource
	regex, ifExists, dryRun bool
}

// ForReading adds the flag that selects by pattern.
func (r Resource) ForReading(cmd *cobra.Command) *Selection {
	s := &Selection{Resource: r}
	cmd.Flags().BoolVarP(&s.regex, "regex", "r", false,
		"treat each NAME as a regular expression that must match a whole name")
	return s
}

// ForChanging also adds the flags of a command that changes the selected objects.
func (r Resource) ForChanging(cmd *cobra.Command) *Selection {
	s := r.ForReading(cmd)
	cmd.Flags().BoolVar(&s.ifExists, "if-exists", false, "skip a "+r.noun+" that does not exist instead of failing")
	cmd.Flags().BoolVar(&s.dryRun, "dry-run", false, "list the selected "+r.noun+"s and change nothing")
	return s
}

// expand returns the selected names, each once.
func (s *Selection) expand(ctx context.Context, c *admin.Client, args []string) (names []string, err error) {
	if !s.regex {
		for _, name := range args {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		return names, nil
	}
	matches, err := Matcher(args)
	if err == nil {
		names, err = s.names(ctx, c)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !matches(name) })
	if err == nil && len(names) == 0 && !s.ifExists {
		err = output.Reword(fmt.Sprintf("no %s matches %s", s.noun, strings.Join(args, " or ")), s.unknown)
	}
	return names, err
}

// Operation is the part of a command that handles one name.
type Operation func(ctx context.Context, c *admin.Client, name string) (output.Result, error)

// Each completes cmd as a command that runs do for every selected name, and continues after a failure. The JSON output
// is one object for a single name, and an array for several names or a pattern.
func (env *Env) Each(cmd *cobra.Command, s *Selection, do Operation) *cobra.Command {
	cmd.Args = AtLeast("a " + s.noun + " name")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		progress, stop := output.StartActivity(cmd, "waiting for the cluster")
		defer stop()
		return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
			names, err := s.expand(ctx, c, args)
			if err != nil {
				return err
			}
			values, failures := []any{}, []error(nil)
			for i, name := range names {
				progress.Set("%s %d of %d: %s", s.noun, i+1, len(names), name)
				r, err := s.apply(cmd.Context(), c, name, do)
				if err == nil && env.Format != "json" {
					err = r.Text(cmd.OutOrStdout())
				}
				if err == nil {
					values = append(values, r.Value)
				} else {
					failures = append(failures, err)
					if cmd.Context().Err() != nil {
						break
					}
				}
			}
			switch {
			case env.Format != "json":
			case s.regex || len(args) > 1:
				err = output.WriteJSON(cmd.OutOrStdout(), values, "  ")
			case len(values) == 1:
				err = output.WriteJSON(cmd.OutOrStdout(), values[0], "  ")
			}
			return errors.Join(append(failures, err)...)
		})
	}
	return cmd
}

// apply runs do for one name, with a timeout of its own.
func (s *Selection) apply(
	ctx context.Context, c *admin.Client, name string, do Operation,
) (r output.Result, err error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if !s.dryRun {
		r, err = do(ctx, c, name)
	} else {
		r = output.Resultf(map[string]string{"selected": name}, "selected %s (--dry-run)", text.Name(name))
		if !s.regex {
			var names []string
			if names, err = s.names(ctx, c); err == nil && !slices.Contains(names, name) {
				err = s.unknown
			}
		}
	}
	switch {
	case err == nil:
		return r, nil
	case s.ifExists && errors.Is(err, s.unknown):
		return output.Resultf(map[string]string{"skipped": name}, "skipped %s, which does not exist", text.Name(name)),
			nil
	}
	return r, s.Explain(ctx, c, name, err)
}

// Reporting returns an operation that calls do and reports the name with a verb such as "deleted".
func Reporting(verb string, do func(*admin.Client, context.Context, string) error) Operation {
	return func(ctx context.Context, c *admin.Client, name string) (output.Result, error) {
		return output.Resultf(map[string]string{verb: name}, "%s %s", verb, text.Name(name)), do(c, ctx, name)
	}
}

var UserResource = Resource{"user", admin.ErrNoUser, UserNames}
