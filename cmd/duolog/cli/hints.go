package cli

import (
	"cmp"
	"errors"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/profile"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
)

// Errors and advice, also those of nodes, name commands without saying how to connect. The command that prints them
// adds its own connection flags, so that the suggested command reaches the same cluster as the same user.

// advisingCommands are the top-level commands whose text output contains advice, and no payloads.
var advisingCommands = []string{"backup", "cluster", "mirror", "node", "partition", "quorum", "upgrade"}

// connectionArguments returns the flags that repeat the connection settings of the command line and the environment,
// which may be set for one command only. It omits passwords, and pipes, which cannot be read again.
func (env *Env) connectionArguments(inFlags profile.Options) (arguments []string) {
	if name := cmp.Or(env.profile, os.Getenv(profile.Variable)); name != "" {
		if f, err := profile.ReadFile(); err != nil || name != cmp.Or(f.Current, profile.None) || env.profile != "" {
			arguments = append(arguments, "--profile", name)
		}
	}
	inEnvironment, _ := profile.FromEnvironment() // profile.Resolve has reported the error
	for _, name := range profile.OptionNames {
		value, given := inFlags[name]
		if !given {
			value, given = inEnvironment[name]
		}
		switch {
		case !given, name == profile.PasswordOption,
			value != env.Options[name]: // a source with higher precedence replaced it
		case slices.Contains(profile.FileOptions, name) && input.IsStream(value):
			if name == "command-config" && env.Options["bootstrap"] != "" &&
				!slices.Contains(arguments, "--bootstrap") {
				arguments = append(arguments, "--bootstrap", text.RedactURLs(env.Options["bootstrap"]))
			}
		case name != "tls" && name != "tls-insecure":
			arguments = append(arguments, "--"+name, text.RedactURLs(value))
		case value == "true":
			arguments = append(arguments, "--"+name)
		default:
			arguments = append(arguments, "--"+name+"=false")
		}
	}
	return arguments
}

// commandOrQuotation matches the name of a command, or a quotation, which may hold a user's text.
var commandOrQuotation = regexp.MustCompile(
	`\b"|"(?:[^"\\\n]|\\.)*"|(?:^|[ =])\$?(?:'[^'\n]*'|\\')+|\bduolog(?: [a-z][a-z-]*)+`)

// WithConnection adds the command's connection flags to the commands that a message suggests.
func (env *Env) WithConnection(message string) string {
	if env.root == nil || len(env.arguments) == 0 || !strings.Contains(message, "duolog ") {
		return message
	}
	var out strings.Builder
	for {
		found := commandOrQuotation.FindStringIndex(message)
		if found == nil {
			return out.String() + message
		}
		cmd, length := CommandAt(env.root, message[found[0]:found[1]])
		end := found[1]
		if cmd != nil {
			end = found[0] + length
		}
		out.WriteString(message[:end])
		message = message[end:]
		if cmd != nil && connects(cmd) && !isComplete.MatchString(message) {
			out.WriteString(" " + shell.Join(env.arguments...))
		}
	}
}

// ErrorWithConnection is WithConnection for the error of a command. A usage error only explains the syntax.
func ErrorWithConnection(cmd *cobra.Command, err error) error {
	env := connectionOf(cmd.Flags())
	if err == nil || env == nil || errors.Is(err, admin.ErrUsage) {
		return err
	}
	return output.Reword(env.WithConnection(completeDenial(err.Error())), err)
}

// denial matches the authorization error of a node. Its hint has no arguments, because nodes recognize it by its text.
var denial = regexp.MustCompile(
	`(?:(User:[^"\n]+?) is not authorized to (\w+) (\w+) ("(?:[^"\\]|\\.)*"))? \(duolog acl explain says why\)`)

// completeDenial adds the arguments to the hint of an authorization error.
func completeDenial(message string) string {
	found := denial.FindStringSubmatch(message)
	if found == nil {
		return message
	}
	arguments := "USER ACTION RESOURCE"
	if name, err := strconv.Unquote(found[4]); err == nil {
		arguments = shell.Join(found[1], strings.ToLower(found[2]), strings.ToLower(found[3])+":"+name)
	}
	return strings.Replace(message, "duolog acl explain says why", "for details, run duolog acl explain "+arguments, 1)
}

// ArgumentsFor returns the connection flags for a command that must run on the node at address.
func (env *Env) ArgumentsFor(address string) string {
	arguments := slices.Clone(env.arguments)
	if i := slices.Index(arguments, "--bootstrap"); i >= 0 {
		arguments = slices.Delete(arguments, i, i+2)
	}
	return shell.Join(append([]string{"--bootstrap", address}, arguments...)...)
}

// isComplete matches the rest of a command that needs no connection flags.
var isComplete = regexp.MustCompile(`^(?: [^\s;,)']+)*? (?:--help|--bootstrap|--profile|-b)\b`)

// CommandAt returns the subcommand that a text starts with, and the length of its name there.
func CommandAt(root *cobra.Command, line string) (cmd *cobra.Command, length int) {
	words := strings.Split(line, " ")
	if words[0] != root.Name() {
		return nil, 0
	}
	parent := root
	length = len(words[0])
	for _, word := range words[1:] {
		i := slices.IndexFunc(parent.Commands(), func(c *cobra.Command) bool { return c.Name() == word })
		if i < 0 {
			break
		}
		cmd = parent.Commands()[i]
		parent, length = cmd, length+1+len(word)
	}
	return cmd, length
}

// connects reports whether a command connects to a cluster. duolog config check only inherits the flags.
func connects(cmd *cobra.Command) bool {
	return cmd.Flag("profile") != nil && !IsCommandGroup(cmd) && cmd.CommandPath() != "duolog config check"
}
