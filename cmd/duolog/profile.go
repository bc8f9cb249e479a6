package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
)

func newProfile() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "profile",
		Short: "Save the address, TLS settings and login of clusters, and switch between them",
		Long: `Save the address, TLS settings and login of clusters, and switch between them.

Commands use the profile named by --profile or DUOLOG_PROFILE, or else the current one. The name "none" selects no
profile. A flag overrides its environment variable, such as DUOLOG_BOOTSTRAP or DUOLOG_TLS_CA, which overrides the
profile. Profiles are stored in duolog/profiles.yaml in the user's configuration directory.`,
		Example: "  duolog profile set local -b 127.0.0.1:19092\n  duolog profile use local",
	}
	out := &Printer{}
	out.addOutputFlag(cmd.PersistentFlags())
	set := &cobra.Command{
		Use: "set NAME", Short: "Create a profile or change its options", Args: exactly("a profile name"),
		Long: `Create a profile or change its options. An empty value removes an option. The first profile becomes the
current one.

Files are stored as absolute paths and read by each command. With --login-password-file -, the password is read from
standard input and stored in the profile, which only you can read.`,
		Example: `  duolog profile set local -b 127.0.0.1:19092
  duolog profile set prod -b broker.example:9093 --tls-ca ca.pem --login alice --login-password-file alice.txt
  duolog profile set staging --command-config client.properties --use`,
	}
	set.Flags().StringP("bootstrap", "b", "", bootstrapUsage)
	set.Flags().Bool("use", false, "also make it the current profile")
	addSecurityOptions(set.Flags())
	cmd.AddCommand(
		withProfiles(out, set, setProfile),
		withProfiles(out, &cobra.Command{Use: "list", Short: "List all profiles", Args: cobra.NoArgs}, listProfiles),
		withProfiles(out, &cobra.Command{
			Use: "describe [NAME]", Short: "Show a profile, by default the one in use, without its password",
			Example: "  duolog profile describe prod", Args: cobra.MaximumNArgs(1),
		}, describeProfile),
		withProfiles(out, &cobra.Command{
			Use: "use NAME", Short: `Make a profile the current one; "none" selects no profile`,
			Example: "  duolog profile use prod", Args: exactly("a profile name"),
		}, useProfile),
		withProfiles(out, &cobra.Command{
			Use: "delete NAME", Short: "Delete a profile", Example: "  duolog profile delete prod",
			Args: exactly("a profile name"),
		}, deleteProfile),
	)
	return cmd
}

// withProfiles completes cmd as a command that runs do on the profile file and prints the result.
func withProfiles(
	out *Printer, cmd *cobra.Command, do func(cmd *cobra.Command, f *profileFile, name string) (result, error),
) *cobra.Command {
	cmd.ValidArgsFunction = func(*cobra.Command, []string, string) (names []string, _ cobra.ShellCompDirective) {
		if f, err := readProfiles(); err == nil {
			names = slices.Sorted(maps.Keys(f.Profiles))
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		f, err := readProfiles()
		if err != nil {
			return err
		}
		r, err := do(cmd, f, strings.Join(args, ""))
		if err != nil {
			return err
		}
		return out.print(cmd.OutOrStdout(), r.value, r.text)
	}
	return cmd
}

var profileName = regexp.MustCompile(`^[\pL\pN][\pL\pN._@-]{0,63}$`)

func setProfile(cmd *cobra.Command, f *profileFile, name string) (result, error) {
	if !profileName.MatchString(name) || name == noProfile {
		return result{}, fmt.Errorf(`%w: invalid profile name %q; use up to 64 letters, digits and "._@-", but not %q`,
			admin.ErrUsage, name, noProfile)
	}
	changes := optionsInFlags(cmd.Flags())
	if file := changes["login-password-file"]; file == "-" || isStream(file) { // it cannot be read again later
		password, err := readPassword(cmd.InOrStdin(), "--login-password-file", file)
		if err != nil {
			return result{}, err
		}
		changes[passwordOption], changes["login-password-file"] = password, ""
	}
	for _, option := range fileOptions {
		if file := changes[option]; file != "" {
			err := checkOptionFile(option, file)
			if err == nil {
				changes[option], err = filepath.Abs(file)
			}
			if err != nil {
				return result{}, fmt.Errorf("%w: --%s: %w", admin.ErrUsage, option, err)
			}
		}
	}
	o := connectionOptions{}
	maps.Copy(o, f.Profiles[name])
	o.override(changes)
	maps.DeleteFunc(o, func(_, value string) bool { return value == "" })
	if use, _ := cmd.Flags().GetBool("use"); use || len(f.Profiles) == 0 {
		f.Current = name
	}
	f.Profiles[name] = o
	advice := ", the current profile"
	if f.Current != name {
		advice = "; select it with duolog profile use " + shell.Quote(name)
	}
	return resultf(f.show(name), "saved %s%s", name, advice), f.write()
}

// checkOptionFile reads the file of an option as a command would, so that a profile does not refer to a wrong file.
func checkOptionFile(option, file string) (err error) {
	switch option {
	case "command-config":
		_, err = optionsInProperties(file)
	case "login-password-file":
		_, err = readInput(nil, file, maxFileBytes)
	default:
		_, _, err = readCredential(file)
	}
	return err
}

// isStream reports whether a file is a pipe or a device.
func isStream(file string) bool {
	info, err := os.Stat(file)
	return err == nil && !info.Mode().IsRegular() || file == "/dev/stdin"
}

// shownProfile is a profile without its password.
type shownProfile struct {
	Name    string            `json:"name"`
	Current bool              `json:"current"`
	Options connectionOptions `json:"options"`
}

func (f *profileFile) show(name string) shownProfile {
	shown := shownProfile{name, name == f.inUse(), connectionOptions{}}
	for _, option := range optionNames {
		if value, ok := f.Profiles[name][option]; ok {
			shown.Options[option] = text.RedactURLs(value)
		}
	}
	if shown.Options[passwordOption] != "" {
		shown.Options[passwordOption] = text.Hidden
	}
	return shown
}

// inUse returns the name of the profile that commands use without --profile.
func (f *profileFile) inUse() string { return cmp.Or(os.Getenv(profileVariable), f.Current, noProfile) }

func listProfiles(_ *cobra.Command, f *profileFile, _ string) (result, error) {
	all := []shownProfile{}
	for _, name := range slices.Sorted(maps.Keys(f.Profiles)) {
		all = append(all, f.show(name))
	}
	return result{all, func(w io.Writer) error {
		table := newTable(w, "PROFILE", "CURRENT", "BOOTSTRAP", "LOGIN")
		for _, p := range all {
			table.row(p.Name, yesNo(p.Current), orDash(p.Options["bootstrap"]), orDash(p.Options["login"]))
		}
		return table.flush()
	}}, nil
}

func describeProfile(_ *cobra.Command, f *profileFile, name string) (result, error) {
	name = cmp.Or(name, f.inUse())
	if name == noProfile {
		return resultf(nil, "no profile is in use"), nil
	}
	_, err := f.get(name)
	shown := f.show(name)
	return result{shown, func(w io.Writer) error {
		fmt.Fprintf(w, "%s   in %s\n", text.Name(name), text.Escape(f.path))
		table := newTable(w, "OPTION", "VALUE")
		for _, option := range slices.Sorted(maps.Keys(shown.Options)) {
			table.row(option, untruncated(shown.Options[option]))
		}
		return table.flush()
	}}, err
}

func useProfile(cmd *cobra.Command, f *profileFile, name string) (result, error) {
	f.Current = ""
	if name != noProfile {
		if _, err := f.get(name); err != nil {
			return result{}, err
		}
		f.Current = name
	}
	if f.inUse() != name {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s is set and overrides the current profile\n", profileVariable)
	}
	return resultf(map[string]string{"current": name}, "using %s", text.Name(name)), f.write()
}

func deleteProfile(_ *cobra.Command, f *profileFile, name string) (result, error) {
	if _, ok := f.Profiles[name]; !ok {
		_, err := f.get(name)
		return result{}, err
	}
	delete(f.Profiles, name)
	if f.Current == name {
		f.Current = ""
	}
	return resultf(map[string]string{"deleted": name}, "deleted %s", text.Name(name)), f.write()
}
