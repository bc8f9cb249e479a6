package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/auth/certificates"
	"github.com/duolog/duolog/internal/hostport"
)

// The files of the CA.
const (
	caCertificateFile = "ca.pem"
	caKeyFile         = "ca.key"
)

func newTLS() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "tls",
		Short:   "Generate TLS certificates for nodes",
		Example: "  duolog tls generate one,10.0.0.1 two,10.0.0.2 three,10.0.0.3",
	}
	cmd.AddCommand(newTLSGenerate())
	return cmd
}

// certificateGenerator holds the flags of duolog tls generate.
type certificateGenerator struct {
	dir   string
	days  int
	renew bool
}

// generatedCertificates is the output of duolog tls generate.
type generatedCertificates struct {
	CA        string            `json:"ca"`
	CAKey     string            `json:"caKey"`
	CACreated bool              `json:"caCreated"`
	Nodes     []nodeCertificate `json:"nodes"`
}

type nodeCertificate struct {
	File    string    `json:"file"`
	Hosts   []string  `json:"hosts"`
	Expires time.Time `json:"expires"`
}

func newTLSGenerate() *cobra.Command {
	var g certificateGenerator
	out := &output.Printer{}
	cmd := &cobra.Command{
		Use:   "generate HOST[,HOST…]…",
		Short: "Generate a certificate authority and a certificate for each node",
		Long: `Generate a certificate authority (CA) and a certificate for each node.

Each argument is one node: a comma-separated list of all host names and IP addresses at which other nodes and clients
reach it. The node's key and certificate are written to a file that is named after the first host.

If the directory already contains ca.pem and ca.key, that CA is used, so the same command adds a node or, with --renew,
renews certificates. Any holder of ca.key or of a node's file can join the cluster.`,
		Example: `  duolog tls generate one,10.0.0.1 two,10.0.0.2 three,10.0.0.3
  duolog tls generate four.example.com --dir /etc/duolog/tls
  duolog tls generate one,10.0.0.1 --renew`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			result, err := g.generate(args, time.Now().UTC().Truncate(time.Second))
			if err != nil {
				return err
			}
			return out.Print(cmd.OutOrStdout(), result, result.write)
		},
	}
	cmd.Flags().StringVar(&g.dir, "dir", "tls", "directory of the CA and the certificates")
	cmd.Flags().IntVar(&g.days, "days", 730, "validity of the node certificates, in days")
	cmd.Flags().BoolVar(&g.renew, "renew", false, "replace existing node certificates")
	out.AddOutputFlag(cmd.Flags())
	return cmd
}

// generate validates all arguments before it writes any file.
func (g *certificateGenerator) generate(nodes []string, now time.Time) (*generatedCertificates, error) {
	const maxDays = 36_500
	if g.days < 1 || g.days > maxDays {
		return nil, fmt.Errorf("%w: --days is %d, must be from 1 to %d", admin.ErrUsage, g.days, maxDays)
	}
	r := &generatedCertificates{CA: filepath.Join(g.dir, caCertificateFile), CAKey: filepath.Join(g.dir, caKeyFile)}
	used := map[string]bool{r.CA: true}
	for _, node := range nodes {
		hosts, err := parseHosts(node)
		if err != nil {
			return nil, err
		}
		file := filepath.Join(g.dir, strings.NewReplacer(":", "_", "*", "_").Replace(hosts[0])+".pem")
		if used[file] {
			return nil,
				fmt.Errorf("%w: %s would be written twice; list another host of %q first", admin.ErrUsage, file, node)
		}
		if _, err := os.Stat(file); err == nil && !g.renew {
			return nil, fmt.Errorf("%s already exists; use --renew to replace it", file)
		}
		used[file] = true
		r.Nodes = append(r.Nodes, nodeCertificate{File: file, Hosts: hosts})
	}
	issuer, err := r.openCA(now)
	if err != nil {
		return nil, err
	}
	for i := range r.Nodes {
		n := &r.Nodes[i]
		var keystore []byte
		if keystore, n.Expires, err = issuer.Issue(n.Hosts, now, g.days); err != nil {
			return nil, err
		}
		if err := input.ReplaceFile(n.File, keystore, 0o600); err != nil {
			return nil, err
		}
	}
	return r, nil
}

var hostName = regexp.MustCompile(`^(\*\.)?[a-z0-9_][a-z0-9_-]*(\.[a-z0-9_][a-z0-9_-]*)*$`)

// parseHosts parses the comma-separated host names and IP addresses of a node.
func parseHosts(list string) (hosts []string, err error) {
	for item := range strings.SplitSeq(list, ",") {
		host := strings.ToLower(strings.TrimSuffix(hostport.Host(strings.TrimSpace(item)), "."))
		if ip := net.ParseIP(host); ip.IsUnspecified() || ip == nil && !hostName.MatchString(host) {
			return nil, fmt.Errorf("%w: invalid host %q; use an ASCII host name or an IP address, without a port",
				admin.ErrUsage, item)
		}
		hosts = append(hosts, host)
	}
	return hosts, nil
}

// openCA reads the CA, after creating it if neither of its files exists.
func (r *generatedCertificates) openCA(now time.Time) (*certificates.Issuer, error) {
	certificateText, _, certificateErr := input.ReadCredential(r.CA)
	keyText, _, keyErr := input.ReadCredential(r.CAKey)
	certificate, key := []byte(certificateText), []byte(keyText)
	err := errors.Join(certificateErr, keyErr)
	r.CACreated = errors.Is(certificateErr, fs.ErrNotExist) && errors.Is(keyErr, fs.ErrNotExist)
	if r.CACreated {
		if certificate, key, err = certificates.NewCA(now); err == nil {
			err = errors.Join(input.ReplaceFile(r.CAKey, key, 0o600), input.ReplaceFile(r.CA, certificate, 0o644))
		}
		if err != nil {
			return nil, fmt.Errorf("cannot create the CA: %w", err)
		}
	}
	var issuer *certificates.Issuer
	if err == nil {
		issuer, err = certificates.ParseIssuer(certificate, key)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use the CA in %s and %s: %w", r.CA, r.CAKey, err)
	}
	return issuer, nil
}

func (r *generatedCertificates) write(w io.Writer) error {
	table := output.NewTable(w, "FILE", "HOSTS", "EXPIRES")
	for _, n := range r.Nodes {
		table.Row(output.Untruncated(n.File), output.Untruncated(strings.Join(n.Hosts, ",")),
			n.Expires.Format(time.DateOnly))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	origin := "the existing"
	if r.CACreated {
		origin = "a new"
	}
	_, err := fmt.Fprintf(w, `signed by %s CA; keep %s secret, and do not copy it to the nodes
copy %s and its own file to each node, and set:
  ssl.keystore.location=FILE
  ssl.truststore.location=%s
  listener.security.protocol.map=CONTROLLER:SSL
for a running cluster, see docs/cluster.md#tls-between-nodes
`, origin, r.CAKey, r.CA, caCertificateFile)
	return err
}
