package mirrorcmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/schemacmd"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// addMirrorRegistryFlags adds the flags of the registry of a mirror's source.
func addMirrorRegistryFlags(flags *pflag.FlagSet) {
	flags.String(schemacmd.RegistryFlag, "", "also copy the schema registry at these URLs: http://a:8081,http://b:8081")
	schemacmd.AddRegistryFlags(flags)
}

// mirrorRegistryOf returns nil if no flag of a registry is given.
func mirrorRegistryOf(cmd *cobra.Command) (*mirrorapi.Registry, error) {
	if f := cmd.Flags().Lookup(schemacmd.RegistryFlag); f.Changed {
		return schemacmd.RegistryAt(cmd, f.Value.String())
	}
	if len(schemacmd.RegistryOptions(cmd)) > 0 {
		return nil, fmt.Errorf("%w: name the schema registry with --%s", admin.ErrUsage, schemacmd.RegistryFlag)
	}
	return nil, nil
}

// printMirrorRegistry prints nothing for a mirror without a registry.
func printMirrorRegistry(w io.Writer, r *mirrorapi.RegistryStatus) {
	if r == nil {
		return
	}
	state := "read-only here until the whole mirror is promoted"
	if r.Writable {
		state = "writable here"
	}
	output.PrintLabeled(w, "schemas",
		[]string{fmt.Sprintf("%s of %s at %s, %d not copied; %s", text.Count(r.Versions, "version"),
			text.Count(r.Subjects, "subject"), strings.Join(r.URLs, ","), r.Differences, state)})
	if r.Error != "" {
		output.PrintLabeled(w, "schemas", []string{r.Error})
	}
	output.PrintLabeled(w, "warning", r.Warnings)
}
