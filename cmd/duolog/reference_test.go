package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/internal/buildinfo"
	"github.com/duolog/duolog/internal/testing/manual/generated"
	"github.com/duolog/duolog/internal/testing/must"
)

func TestCommandReferenceIsCurrent(t *testing.T) {
	var index, sections strings.Builder
	index.WriteString("| Command | Description |\n|---|---|\n")
	for _, cmd := range newRoot().Commands() {
		fmt.Fprintf(&index, "| [%s](#duolog-%[1]s) | %s |\n", cmd.Name(), cmd.Short)
		describeCommand(&sections, cmd, "##")
	}
	generated.Part(t, "../../docs/commands.md", "commands", index.String()+sections.String())
}

// describeCommand writes the help of a command and its subcommands as Markdown.
func describeCommand(w *strings.Builder, cmd *cobra.Command, heading string) {
	if cmd.Hidden {
		return
	}
	escape := strings.NewReplacer("|", `\|`, "<", "&lt;", "*", `\*`, "[", `\[`).Replace
	fmt.Fprintf(w, "\n%s %s\n\n%s.\n", heading, cmd.CommandPath(), escape(cmd.Short))
	if !cli.IsCommandGroup(cmd) {
		fmt.Fprintf(w, "\n```text\nUsage: %s\n", cmd.UseLine())
		if cmd.Long != "" && cmd.Name() != "start" { // the help of start lists settings, which have their own page
			fmt.Fprintf(w, "\n%s\n", strings.TrimSpace(cmd.Long))
		}
		w.WriteString("```\n")
	}
	header := "\n| Flag | Default | Description |\n|---|---|---|\n"
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden || strings.Contains(f.Name, ".") {
			return
		}
		name := "--" + f.Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		value, usage := pflag.UnquoteUsage(f)
		byDefault := f.DefValue
		if byDefault == "false" || byDefault == "[]" {
			byDefault = ""
		}
		fmt.Fprintf(w, "%s| `%s` | %s | %s |\n", header, strings.TrimSpace(name+" "+value), byDefault, escape(usage))
		header = ""
	})
	for _, sub := range cmd.Commands() {
		describeCommand(w, sub, "###")
	}
}

func TestChangelogHasCurrentVersion(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	must.OK(t, err)
	if version != buildinfo.Version || !strings.Contains(string(changelog), "\n## "+version+"\n") {
		t.Errorf("CHANGELOG.md has no section for version %s", version)
	}
}
