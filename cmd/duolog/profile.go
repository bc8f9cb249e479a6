package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/profile"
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
	out := &output.Printer{}
	out.AddOutputFlag(cmd.PersistentFlags())
	set := &cobra.Command{
		Use: "set NAME", Short: "Create a profile or change its options", Args: cli.Exactly("a profile name"),
		Long: `Create a profile or change its options. An empty value removes an option. The first profile becomes the
current one.

Files are stored as absolute paths and read by each command. With --login-password-file -, the password is read from
standard input and stored in the profile, which only you can read.`,
		Example: `  duolog profile set local -b 127.0.0.1:19092
  duolog profile set prod -b broker.example:9093 --tls-ca ca.pem --login alice --login-password-file alice.txt
  duolog profile set staging --command-config client.properties --use`,
	}
	set.Flags().StringP("bootstrap", "b", "", cli.BootstrapUsage)
	set.Flags().Bool("use", false, "also make it the current profile")
	profile.AddSecurityFlags(set.Flags())
	cmd.AddCommand(
		withProfiles(out, set, setProfile),
		withProfiles(out, &cobra.Command{Use: "list", Short: "List all profiles", Args: cobra.NoArgs}, listProfiles),
		withProfiles(out, &cobra.Command{
			Use: "describe [NAME]", Short: "Show a profile, by default the one in use, without its password",
			Example: "  duolog profile describe prod", Args: cobra.MaximumNArgs(1),
		}, describeProfile),
		withProfiles(out, &cobra.Command{
			Use: "use NAME", Short: `Make a profile the current one; "none" selects no profile`,
			Example: "  duolog profile use prod", Args: cli.Exactly("a profile name"),
		}, useProfile),
		withProfiles(out, &cobra.Command{
			Use: "delete NAME", Short: "Delete a profile", Example: "  duolog profile delete prod",
			Args: cli.Exactly("a profile name"),
		}, deleteProfile),
	)
	return cmd
}

// withProfiles completes cmd as a command that runs do on the profile file and prints the result.
func withProfiles(
	out *output.Printer, cmd *cobra.Command,
	do func(cmd *cobra.Command, f *profile.File, name string) (output.Result, error),
) *cobra.Command {
	cmd.ValidArgsFunction = func(*cobra.Command, []string, string) (names []string, _ cobra.ShellCompDirective) {
		if f, err := profile.ReadFile(); err == nil {
			names = slices.Sorted(maps.Keys(f.Profiles))
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		f, err := profile.ReadFile()
		if err != nil {
			return err
		}
		r, err := do(cmd, f, strings.Join(args, ""))
		if err != nil {
			return err
		}
		return out.Print(cmd.OutOrStdout(), r.Value, r.Text)
	}
	return cmd
}

var profileName = regexp.MustCompile(`^[\pL\pN][\pL\pN._@-]{0,63}$`)

func setProfile(cmd *cobra.Command, f *profile.File, name string) (output.Result, error) {
	if !profileName.MatchString(name) || name == profile.None {
		return output.Result{},
			fmt.Errorf(`%w: invalid profile name %q; use up to 64 letters, digits and "._@-", but not %q`,
				admin.ErrUsage, name, profile.None)
	}
	changes := profile.FromFlags(cmd.Flags())
	if file := changes["login-password-file"]; file == "-" || input.IsStream(file) { // it cannot be read again later
		password, err := input.ReadPassword(cmd.InOrStdin(), "--login-password-file", file)
		if err != nil {
			return output.Result{}, err
		}
		changes[profile.PasswordOption], changes["login-password-file"] = password, ""
	}
	for _, option := range profile.FileOptions {
		if file := changes[option]; file != "" {
			err := checkOptionFile(option, file)
			if err == nil {
				changes[option], err = filepath.Abs(file)
			}
			if err != nil {
				return output.Result{}, fmt.Errorf("%w: --%s: %w", admin.ErrUsage, option, err)
			}
		}
	}
	o := profile.Options{}
	maps.Copy(o, f.Profiles[name])
	o.Override(changes)
	maps.DeleteFunc(o, func(_, value string) bool { return value == "" })
	if use, _ := cmd.Flags().GetBool("use"); use || len(f.Profiles) == 0 {
		f.Current = name
	}
	f.Profiles[name] = o
	advice := ", the current profile"
	if f.Current != name {
		advice = "; select it with duolog profile use " + shell.Quote(name)
	}
	return output.Resultf(showProfile(f, name), "saved %s%s", name, advice), f.Write()
}

// checkOptionFile reads the file of an option as a command would, so that a profile does not refer to a wrong file.
func checkOptionFile(option, file string) (err error) {
	switch option {
	case "command-config":
		_, err = profile.FromProperties(file)
	case "login-password-file":
		_, err = input.Read(nil, file, input.MaxFileBytes)
	default:
		_, _, err = input.ReadCredential(file)
	}
	return err
}

// shownProfile is a profile without its password.
type shownProfile struct {
	Name    string          `json:"name"`
	Current bool            `json:"current"`
	Options profile.Options `json:"options"`
}

func showProfile(f *profile.File, name string) shownProfile {
	shown := shownProfile{name, name == f.InUse(), profile.Options{}}
	for _, option := range profile.OptionNames {
		if value, ok := f.Profiles[name][option]; ok {
			shown.Options[option] = text.RedactURLs(value)
		}
	}
	if shown.Options[profile.PasswordOption] != "" {
		shown.Options[profile.PasswordOption] = text.Hidden
	}
	return shown
}

func listProfiles(_ *cobra.Command, f *profile.File, _ string) (output.Result, error) {
	all := []shownProfile{}
	for _, name := range slices.Sorted(maps.Keys(f.Profiles)) {
		all = append(all, showProfile(f, name))
	}
	return output.Result{Value: all, Text: func(w io.Writer) error {
		table := output.NewTable(w, "PROFILE", "CURRENT", "BOOTSTRAP", "LOGIN")
		for _, p := range all {
			table.Row(p.Name, output.YesNo(p.Current), output.OrDash(p.Options["bootstrap"]),
				output.OrDash(p.Options["login"]))
		}
		return table.Flush()
	}}, nil
}

func describeProfile(_ *cobra.Command, f *profile.File, name string) (output.Result, error) {
	name = cmp.Or(name, f.InUse())
	if name == profile.None {
		return output.Resultf(nil, "no profile is in use"), nil
	}
	_, err := f.Get(name)
	shown := showProfile(f, name)
	return output.Result{Value: shown, Text: func(w io.Writer) error {
		fmt.Fprintf(w, "%s   in %s\n", text.Name(name), text.Escape(f.Path))
		table := output.NewTable(w, "OPTION", "VALUE")
		for _, option := range slices.Sorted(maps.Keys(shown.Options)) {
			table.Row(option, output.Untruncated(shown.Options[option]))
		}
		return table.Flush()
	}}, err
}

func useProfile(cmd *cobra.Command, f *profile.File, name string) (output.Result, error) {
	f.Current = ""
	if name != profile.None {
		if _, err := f.Get(name); err != nil {
			return output.Result{}, err
		}
		f.Current = name
	}
	if f.InUse() != name {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s is set and overrides the current profile\n", profile.Variable)
	}
	return output.Resultf(map[string]string{"current": name}, "using %s", text.Name(name)), f.Write()
}

func deleteProfile(_ *cobra.Command, f *profile.File, name string) (output.Result, error) {
	if _, ok := f.Profiles[name]; !ok {
		_, err := f.Get(name)
		return output.Result{}, err
	}
	delete(f.Profiles, name)
	if f.Current == name {
		f.Current = ""
	}
	return output.Resultf(map[string]string{"deleted": name}, "deleted %s", text.Name(name)), f.Write()
}
