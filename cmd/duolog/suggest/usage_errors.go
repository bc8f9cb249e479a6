package suggest

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/mqadmin"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

// AddSuggestions makes cmd and its subcommands suggest the closest match for an unknown subcommand or flag.
func AddSuggestions(cmd *cobra.Command) {
	if cli.IsCommandGroup(cmd) {
		cmd.Args = rejectUnknownCommand
	} else if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error { return wrongArguments(cmd, args, check(cmd, args)) }
	}
	cmd.SetFlagErrorFunc(wrongFlag)
	for _, c := range cmd.Commands() {
		AddSuggestions(c)
	}
}

// wrongArguments converts cobra's argument error into a usage error.
func wrongArguments(cmd *cobra.Command, args []string, err error) error {
	if err == nil || errors.Is(err, admin.ErrUsage) {
		return err
	}
	return fmt.Errorf("%w: %s does not take %s; %s", admin.ErrUsage, cmd.CommandPath(),
		text.Count(len(args), "argument"), cmd.UseLine())
}

// rejectUnknownCommand rejects an argument in the position of a subcommand.
func rejectUnknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if words, ok := mqadmin.Equivalent(args[0]); ok && !cmd.HasParent() {
		return fmt.Errorf("%w: the equivalent of mqadmin's %s is duolog %s; duolog mqadmin accepts the original syntax",
			admin.ErrUsage, args[0], words)
	}
	unknown := fmt.Errorf("%w: unknown command %s %s", admin.ErrUsage, cmd.CommandPath(), args[0])
	if hint, ok := commandHints[cmd.CommandPath()+" "+args[0]]; ok {
		return fmt.Errorf("%w; %s", unknown, hint)
	}
	if near := similarCommands(cmd, args); len(near) > 0 {
		return fmt.Errorf("%w; did you mean %s?", unknown, strings.Join(near, " or "))
	}
	return fmt.Errorf("%w (see %s --help)", unknown, cmd.CommandPath())
}

// similarCommands returns the commands that args may have meant below cmd: one with the same name elsewhere, as in
// "topic produce" and "create topic", or else one with a similar spelling.
func similarCommands(cmd *cobra.Command, args []string) (paths []string) {
	root, word := cmd.Root(), strings.ToLower(args[0])
	child := func(parent *cobra.Command, name string) *cobra.Command {
		for _, c := range parent.Commands() {
			if c.Name() == name || c.HasAlias(name) {
				return c
			}
		}
		return nil
	}
	if c := cmp.Or(child(cmd, word), child(root, word)); c != nil && c != cmd {
		return []string{c.CommandPath()}
	}
	for _, noun := range root.Commands() {
		switch c := child(noun, word); {
		case c == nil || cmd != root:
		case len(args) > 1 && child(root, args[1]) == noun:
			return []string{c.CommandPath()}
		case c.Name() == word:
			paths = append(paths, c.CommandPath())
		}
	}
	if len(paths) > 0 {
		return paths
	}
	var names []string
	for _, c := range cmd.Commands() {
		names = append(append(names, c.Name()), c.Aliases...)
	}
	if near, ok := image.NearestWithin(min(len(word)/2, 2), word, slices.Values(names)); ok {
		return []string{child(cmd, near).CommandPath()}
	}
	return nil
}

var unknownFlag = regexp.MustCompile(`^unknown (?:flag: --([^=]+)|shorthand flag: '(.)')`)

func wrongFlag(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); cli.IsCommandGroup(cmd) && len(args) > 0 {
		return rejectUnknownCommand(cmd, args) // the flag may be valid for the intended command
	}
	if found := unknownFlag.FindStringSubmatch(err.Error()); found != nil {
		if how := flagHint(cmd, found[1]+found[2]); how != "" {
			return fmt.Errorf("%w: %w; %s", admin.ErrUsage, err, how)
		}
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		if near := config.Nearest(found[1], names); near != "" {
			return fmt.Errorf("%w: %w; did you mean --%s?", admin.ErrUsage, err, near)
		}
	}
	return fmt.Errorf("%w: %w (see %s --help)", admin.ErrUsage, err, cmd.CommandPath())
}
