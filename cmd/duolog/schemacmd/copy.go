package schemacmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/profile"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/registry/schemasync"
)

// RegistryFlag names another schema registry, and begins the flags of the connection to it.
const RegistryFlag = "schema-registry"

func AddRegistryFlags(flags *pflag.FlagSet) {
	for _, f := range [][2]string{
		{"login", "user name for HTTP Basic authentication"},
		{"login-password-file", "file whose first line is the user's password, or - for standard input"},
		{"token-file", "file whose first line is a bearer token, or - for standard input"},
		{"tls-ca", "PEM file with the trusted CA certificates (default: the system's)"},
		{"tls-cert", "PEM file with the client certificate"},
		{"tls-key", "PEM file with the client's private key (default: the certificate's file)"},
	} {
		flags.String(RegistryFlag+"-"+f[0], "", "for the other registry: "+f[1])
	}
	flags.Bool(RegistryFlag+"-tls-insecure", false,
		"for the other registry: skip verification of its certificate (insecure)")
}

// RegistryOptions returns the given flags of the connection to another registry, without their prefix.
func RegistryOptions(cmd *cobra.Command) profile.Options {
	given := profile.Options{}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if name, ok := strings.CutPrefix(f.Name, RegistryFlag+"-"); ok {
			given[name] = f.Value.String()
		}
	})
	return given
}

// RegistryAt reads the flags and files of a registry, whose URLs are separated by commas.
func RegistryAt(cmd *cobra.Command, urls string) (r *mirrorapi.Registry, err error) {
	o := RegistryOptions(cmd)
	r = &mirrorapi.Registry{User: o["login"], TLSInsecure: o["tls-insecure"] == "true"}
	for _, address := range splitURLs(urls) {
		plain, credentials, err := schemasync.ParseURL(address)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
		}
		if credentials != nil {
			r.User = cmp.Or(r.User, credentials.Username())
			r.Password, _ = credentials.Password()
		}
		r.URLs = append(r.URLs, plain)
	}
	for option, to := range map[string]*string{"login-password-file": &r.Password, "token-file": &r.Token} {
		if o[option] == "" {
			continue
		}
		if *to, err = input.ReadPassword(cmd.InOrStdin(), "--"+RegistryFlag+"-"+option, o[option]); err != nil {
			return nil, err
		}
	}
	for option, to := range map[string]*string{"tls-ca": &r.CA, "tls-cert": &r.Certificate, "tls-key": &r.Key} {
		if o[option] == "" {
			continue
		}
		content, isPEM, err := input.ReadCredential(o[option])
		if err == nil && !isPEM {
			err = fmt.Errorf("%s is not a PEM file", o[option])
		}
		if err != nil {
			return nil, fmt.Errorf("%w: --%s-%s: %w", admin.ErrUsage, RegistryFlag, option, err)
		}
		*to = content
	}
	lacksUser := r.User == "" && r.Password != ""
	hasBoth := r.User != "" && r.Token != ""
	if lacksUser || hasBoth {
		return nil, fmt.Errorf("%w: give the registry either a user and a password, or a token", admin.ErrUsage)
	}
	return r, nil
}

// splitURLs splits only before a scheme, because a password may contain a comma.
func splitURLs(list string) (urls []string) {
	for part := range strings.SplitSeq(list, ",") {
		if last := len(urls) - 1; last >= 0 && !strings.Contains(part, "://") {
			urls[last] += "," + part
		} else {
			urls = append(urls, part)
		}
	}
	return urls
}

// otherRegistry returns a client of the registry that an import or export names.
func otherRegistry(cmd *cobra.Command, urls string) (*schemasync.Client, *http.Transport, error) {
	r, err := RegistryAt(cmd, urls)
	if err != nil {
		return nil, nil, err
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: schemasync.ParallelReads}
	if transport.TLSClientConfig, err = RegistryOptions(cmd).TLSConfig(); err != nil {
		return nil, nil, fmt.Errorf("%w: the other registry: %w", admin.ErrUsage, err)
	}
	client := &schemasync.Client{URLs: r.URLs, Transport: transport, User: r.User, Password: r.Password, Token: r.Token}
	return client, transport, nil
}

func newSchemaImport(env *cli.Env) *cobra.Command {
	return copySchemas(env, &cobra.Command{
		Use:   "import URL",
		Short: "Copy all schemas from another registry, with their ids",
		Long: `Copy all subjects from a running registry that has Confluent's API. Ids, version numbers, deletions, settings and the
modes of subjects are kept, so existing records stay readable, even if duolog cannot parse their schema. Repeat the
command to copy later changes; it then also removes the imported versions that the source has removed. It lists the
versions that this cluster rejects, for example because their id is taken, and then exits with status 1.`,
		Example: "  duolog schema import http://schema-registry:8081",
	}, "import", func(ctx context.Context, r *admin.Registry, other *schemasync.Client) (*admin.Imported, error) {
		return r.ImportSchemas(ctx, other, r.Topics(ctx))
	})
}

func newSchemaExport(env *cli.Env) *cobra.Command {
	return copySchemas(env, &cobra.Command{
		Use:   "export URL",
		Short: "Copy all schemas to another registry, with their ids",
		Long: `Copy the versions and settings that a running registry with Confluent's API lacks to it, with their ids. Each subject
is in mode IMPORT there while it changes, so that registry must allow mode changes. Nothing is removed permanently. The
command lists the versions that the registry rejects, and then exits with status 1.`,
		Example: "  duolog schema export http://schema-registry:8081",
	}, "export", func(ctx context.Context, r *admin.Registry, other *schemasync.Client) (*admin.Imported, error) {
		return r.ExportSchemas(ctx, other)
	})
}

// copySchemas completes the command of an import or an export.
func copySchemas(
	env *cli.Env, cmd *cobra.Command, action string,
	run func(context.Context, *admin.Registry, *schemasync.Client) (*admin.Imported, error),
) *cobra.Command {
	AddRegistryFlags(cmd.Flags())
	cmd.Args = cobra.ExactArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		other, transport, err := otherRegistry(cmd, args[0])
		if err != nil {
			return err
		}
		defer transport.CloseIdleConnections()
		return env.CallRegistry(cmd, func(_ context.Context, r *admin.Registry) error {
			done, err := run(cmd.Context(), r, other) // each request has a timeout, the whole copy none
			if err != nil {
				return err
			}
			return printCopied(env, cmd.OutOrStdout(), action, done)
		})
	}
	return cmd
}

func printCopied(env *cli.Env, out io.Writer, action string, done *admin.Imported) error {
	lines := []string{
		action + "ed " + text.Count(done.Versions, "version") + " of " + text.Count(done.Subjects, "subject"),
	}
	add := func(label string, texts []string) {
		for _, line := range texts {
			lines = append(lines, label+": "+line)
		}
	}
	add("not copied", done.Ignored)
	add("removed", done.Removed)
	add("kept", done.Kept)
	add("rejected", done.Rejected)
	err := env.Print(out, done, func(w io.Writer) error { return output.PrintLines(w, lines) })
	if err == nil && len(done.Rejected) > 0 {
		err = fmt.Errorf("the %s is incomplete: %s rejected", action, text.Count(len(done.Rejected), "change"))
	}
	return err
}
