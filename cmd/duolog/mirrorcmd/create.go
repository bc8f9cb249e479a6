package mirrorcmd

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/profile"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/mirrorapi"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// sourcePrefix starts the flags that are the connection flags of a mirror's source.
const sourcePrefix = "source-"

func addSourceFlags(flags *pflag.FlagSet) {
	flags.String("throttle", "", "maximum bytes per second for the whole cluster, such as 50MiB; 0 is unlimited")
	addConnectionToSource(flags)
}

func addConnectionToSource(flags *pflag.FlagSet) {
	flags.String("from-kafka", "", "bootstrap servers of a Kafka or duolog source: a:9092,b:9092")
	flags.String("from-rocketmq", "", "name servers of a RocketMQ or duolog source: a:9876,b:9876")
	addMirrorRegistryFlags(flags)
	security := pflag.NewFlagSet("", pflag.ContinueOnError)
	profile.AddSecurityFlags(security)
	security.VisitAll(func(f *pflag.Flag) {
		f.Name, f.Usage = sourcePrefix+f.Name, "for the source: "+strings.ReplaceAll(f.Usage, "--", "--"+sourcePrefix)
		flags.AddFlag(f)
	})
}

// sourceOf reads the source's settings and files. It returns nil if no source flag is given.
func sourceOf(cmd *cobra.Command) (*mirrorapi.Source, error) {
	given, s := profile.Options{}, &mirrorapi.Source{Protocol: mirrorapi.Kafka}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if name, ok := strings.CutPrefix(f.Name, sourcePrefix); ok {
			given[name] = f.Value.String()
		} else if protocol, ok := strings.CutPrefix(f.Name, "from-"); ok {
			given["bootstrap"], s.Protocol = f.Value.String(), protocol
		}
	})
	if len(given) == 0 {
		return nil, nil
	}
	o := profile.Options{}
	if file := given["command-config"]; file != "" {
		var err error
		if o, err = profile.FromProperties(file); err != nil {
			return nil, fmt.Errorf("%w: --source-command-config: %w", admin.ErrUsage, err)
		}
	}
	o.Override(given)
	s.Addresses = strings.FieldsFunc(o["bootstrap"], func(r rune) bool { return r == ',' || r == ';' || r == ' ' })
	for i, address := range s.Addresses {
		if _, after, ok := strings.Cut(address, "://"); ok { // Kafka's clients accept a listener name
			s.Addresses[i] = after
		}
	}
	if len(s.Addresses) == 0 {
		return nil, errNoSource
	}
	s.User = o["login"]
	s.Password = o[profile.PasswordOption]
	s.Mechanism = o["login-mechanism"]
	s.TLS = o["tls"] == "true"
	s.TLSInsecure = o["tls-insecure"] == "true"
	s.TLSAnyHost = o[profile.AnyHostOption] != ""
	s.CAPassword = o[profile.CAPasswordOption]
	s.CertificatePassword = o[profile.CertPasswordOption]
	s.KeyPassword = o[profile.KeyPasswordOption]
	var err error
	if file := o["login-password-file"]; file != "" {
		if s.Password, err = input.ReadPassword(cmd.InOrStdin(), "--source-login-password-file", file); err != nil {
			return nil, err
		}
	}
	for option, to := range map[string]*string{"tls-ca": &s.CA, "tls-cert": &s.Certificate, "tls-key": &s.Key} {
		*to = o[option+"-pem"]
		if o[option] == "" {
			continue
		}
		content, isPEM, err := input.ReadCredential(o[option])
		if err != nil {
			return nil, fmt.Errorf("%w: --%s%s: %w", admin.ErrUsage, sourcePrefix, option, err)
		}
		*to = content
		if !isPEM {
			*to = base64.StdEncoding.EncodeToString([]byte(content))
		}
	}
	return s, nil
}

var errNoSource = fmt.Errorf("%w: name the source with --from-kafka or --from-rocketmq", admin.ErrUsage)

const (
	excludeUsage = "leave out the topics whose whole name matches this regular expression"
	clusterUsage = "clusters to copy if the RocketMQ name server has several, separated by commas"
)

// throttleOf returns nil if --throttle is not given.
func throttleOf(cmd *cobra.Command) (*int64, error) {
	f := cmd.Flags().Lookup("throttle")
	if !f.Changed {
		return nil, nil
	}
	rate, err := units.ParseBytes(strings.TrimSuffix(f.Value.String(), "/s"))
	if err != nil {
		return nil, fmt.Errorf("%w: --throttle: %w", admin.ErrUsage, err)
	}
	return &rate, nil
}

func (m *mirrorCommands) create() *cobra.Command {
	var r mirrorapi.Create
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Check a source, and start copying its topics and group offsets",
		Long: `Check a source, and start copying its topics with their offsets. The copies are read-only until they are promoted.
Topic configs, new partitions, new matching topics, group offsets, ACLs and quotas follow the source.
The nodes connect to the source, so its addresses must be reachable from them. Passwords and client keys are stored
encrypted, which requires rocketmq.password.key.file on all nodes. For RocketMQ, the login is the access key.`,
		Example: "  duolog mirror create old --from-kafka kafka-1:9092 --dry-run\n" +
			"  duolog mirror create old --from-rocketmq namesrv:9876 --pattern 'order.*' --throttle 50MiB",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := sourceOf(cmd)
			if err != nil {
				return err
			} else if source == nil {
				return errNoSource
			}
			r.Name, r.Source = args[0], *source
			if r.Registry, err = mirrorRegistryOf(cmd); err != nil {
				return err
			}
			if rate, err := throttleOf(cmd); err != nil {
				return err
			} else if rate != nil {
				r.BytesPerSecond = *rate
			}
			return m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				p, err := admin.CreateMirror(ctx, c, &r)
				if err == nil {
					err = m.Print(cmd.OutOrStdout(), p,
						func(w io.Writer) error { return printPreflight(w, r.Name, &p) })
				}
				if err == nil && len(p.Errors) > 0 {
					err = fmt.Errorf("preflight check failed with %s; fix the causes, or skip topics with --exclude",
						text.Count(len(p.Errors), "error"))
				}
				return err
			})
		},
	}
	flags := cmd.Flags()
	addSourceFlags(flags)
	addSelection(cmd, &r.Selection)
	flags.StringVar(&r.Exclude, "exclude", "", excludeUsage)
	flags.StringVar(&r.Cluster, "cluster", "", clusterUsage)
	flags.BoolVar(&r.DryRun, "dry-run", false, "list what would be copied and what cannot be, and change nothing")
	flags.BoolVar(&r.NoACLs, "no-acls", false, "do not copy ACLs")
	flags.BoolVar(&r.NoQuotas, "no-quotas", false, "do not copy quotas")
	flags.BoolVar(&r.KeepBrokerNames, "keep-broker-names", false, "create a shard named after each RocketMQ broker")
	cmd.MarkFlagsMutuallyExclusive("from-kafka", "from-rocketmq")
	return cmd
}

func printPreflight(w io.Writer, name string, p *mirrorapi.Preflight) error {
	t := output.NewTable(w, "TOPIC", "PARTITIONS", "OFFSETS", "CONFIGS")
	for _, topic := range p.Topics {
		t.Row(output.Untruncated(topic.Name), topic.Partitions, topic.Offsets, len(topic.Configs))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(w, "\ngroups: %s\n", text.Printable(output.OrDash(strings.Join(p.Groups, ", "))))
	fmt.Fprintf(w, "ACLs: %d, quotas: %d\n", p.ACLs, p.Quotas)
	printPending(w, p.Pending)
	printMirrorRegistry(w, p.Registry)
	printSkipped(w, p.Skipped)
	output.PrintLabeled(w, "warning", p.Warnings)
	output.PrintLabeled(w, "error", p.Errors)
	outcome := "nothing was changed"
	if p.Created {
		outcome = fmt.Sprintf("created mirror %q; watch it with duolog mirror status %s", name, shell.Operands(name))
	}
	_, err := fmt.Fprintln(w, outcome)
	return err
}

func (m *mirrorCommands) update() *cobra.Command {
	var exclude, cluster string
	cmd := &cobra.Command{
		Use: "update NAME", Short: "Change a mirror's throttle or selection, or how it connects to its source",
		Long: `Change a mirror's throttle, its excluded topics, its RocketMQ clusters, or the addresses and
credentials of its source. The source flags replace all previous ones, so repeat those that stay.`,
		Example: "  duolog mirror update old --throttle 200MiB", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			r := mirrorapi.Alter{Action: mirrorapi.Update}
			if cmd.Flags().Changed("exclude") {
				r.Exclude = &exclude
			}
			if cmd.Flags().Changed("cluster") {
				r.Cluster = &cluster
			}
			if r.Source, err = sourceOf(cmd); err != nil {
				return err
			}
			if r.Registry, err = mirrorRegistryOf(cmd); err != nil {
				return err
			}
			if r.BytesPerSecond, err = throttleOf(cmd); err != nil {
				return err
			}
			if err := m.alter(cmd, args[0], r); err != nil {
				return err
			}
			return m.done(cmd, "updated", args[0], &r.Selection)
		},
	}
	addSourceFlags(cmd.Flags())
	cmd.Flags().StringVar(&exclude, "exclude", "", excludeUsage)
	cmd.Flags().StringVar(&cluster, "cluster", "", clusterUsage)
	cmd.MarkFlagsMutuallyExclusive("from-kafka", "from-rocketmq")
	return cmd
}
