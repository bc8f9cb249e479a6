package main

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/settings"
	"github.com/duolog/duolog/kraft/controller"
)

// checkResult is the output of duolog config check.
type checkResult struct {
	Settings   []givenSetting `json:"settings"`
	NewCluster string         `json:"new_cluster,omitempty"` // id for a new cluster, if set in the environment
	Notes      []string       `json:"notes"`
}

type givenSetting struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"` // nil if sensitive
	Source string  `json:"place"`
}

// newConfigCheck returns the command that validates settings without starting a node.
func newConfigCheck(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "check [FILE]",
		Short: "Validate a configuration file and show the resulting settings",
		Long: `Read a configuration file and the environment as duolog start --config FILE would, and show each
setting with its canonical name and source.

Exit status 1 means that a node would not start; the error gives the reason. Nothing is started or written.`,
		Example: "  duolog config check server.properties\n  duolog config check broker.conf -o json",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := ""
			if len(args) > 0 {
				name = args[0]
			}
			file, err := settings.Open(name, nil)
			if err != nil {
				return err
			}
			o, err := settings.Load(file.Name, file.Text, pflag.NewFlagSet("", pflag.ContinueOnError), os.Environ())
			if err != nil {
				return err
			}
			c := checkResult{Settings: givenSettings(&o), NewCluster: o.Cluster.NewID, Notes: []string{}}
			for _, n := range o.Notes {
				c.Notes = append(c.Notes, n.Text)
			}
			return env.Print(cmd.OutOrStdout(), c, c.write)
		},
	}
}

// givenSettings returns the explicitly set settings, in the order of the settings table.
func givenSettings(o *config.Options) []givenSetting {
	all := []givenSetting{}
	for _, section := range config.Settings() {
		for i := range section.Settings {
			s := &section.Settings[i]
			source, given := o.Given[s.Name]
			if !given {
				continue
			}
			g := givenSetting{Name: s.Name, Source: source}
			if s.Type() != controller.TypePassword {
				value := s.Redact(s.Of(o))
				g.Value = &value
			}
			all = append(all, g)
		}
	}
	return all
}

func (c checkResult) write(w io.Writer) error {
	if len(c.Settings) == 0 {
		fmt.Fprintln(w, "no settings given; a node would start with the defaults")
	} else {
		table := output.NewTable(w, "SETTING", "VALUE", "SOURCE")
		for _, s := range c.Settings {
			table.Row(s.Name, output.Untruncated(output.ValueOf(s.Value)), output.Untruncated(s.Source))
		}
		if err := table.Flush(); err != nil {
			return err
		}
	}
	if c.NewCluster != "" {
		fmt.Fprintf(w, "a new cluster gets the id %s; an existing data directory keeps its cluster id\n",
			output.Untruncated(c.NewCluster))
	}
	for _, note := range c.Notes {
		fmt.Fprintln(w, note)
	}
	return nil
}
