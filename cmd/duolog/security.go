package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/auth/certificates"
	"github.com/duolog/duolog/internal/buildinfo"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// clientID identifies the command line to the nodes.
var clientID = "duolog " + buildinfo.Version

// Dialer connects to a cluster, whichever of a node's listeners its address belongs to. Connecting reduces bootstrap to
// the address in use, so a caller that connects again later keeps a copy.
type Dialer struct {
	bootstrap string // addresses, separated by commas
	options   connectionOptions
}

// addSecurity adds the flags that select a profile or override it. flags must also get a bootstrap flag.
func (env *Env) addSecurity(flags *pflag.FlagSet) {
	flags.Var(profileFlag{env}, "profile", "connection profile to use instead of the current one; see duolog profile")
	addSecurityOptions(flags)
}

func addSecurityOptions(flags *pflag.FlagSet) {
	flags.Bool("tls", false, "connect with TLS; implied by the other --tls flags")
	flags.String("tls-ca", "", "PEM file with the trusted CA certificates (default: the system's)")
	flags.String("tls-cert", "", "PEM file with the client certificate")
	flags.String("tls-key", "", "PEM file with the client's private key (default: the --tls-cert file)")
	flags.Bool("tls-insecure", false, "skip verification of the server certificate (insecure)")
	flags.String("login", "", "user name for authentication; a terminal is asked for a missing password")
	flags.String("login-password-file", "", "file whose first line is the user's password")
	flags.String("login-mechanism", admin.Mechanisms()[0], strings.Join(admin.Mechanisms(), ", "))
	flags.String("command-config", "", "Kafka client properties file with the address, TLS and SASL settings")
}

// security builds the connection settings from the options. Errors are usage errors.
func (o connectionOptions) security() (security *admin.Security, err error) {
	security = &admin.Security{
		User: o["login"], Mechanism: strings.ToUpper(cmp.Or(o["login-mechanism"], admin.Mechanisms()[0])),
	}
	switch file := o["login-password-file"]; {
	case security.User == "":
	case file == "" && o[passwordOption] == "":
		return nil, fmt.Errorf("%w: --login requires --login-password-file FILE or %s", admin.ErrUsage,
			variableOf(passwordOption))
	case !slices.Contains(admin.Mechanisms(), security.Mechanism):
		return nil, fmt.Errorf("%w: invalid --login-mechanism %q; use one of %s", admin.ErrUsage, o["login-mechanism"],
			strings.Join(admin.Mechanisms(), ", "))
	case file == "-":
		return nil, fmt.Errorf("%w: --login-password-file - works only in duolog profile set; name a file, or set %s",
			admin.ErrUsage, variableOf(passwordOption))
	case o[passwordOption] == "": // read once, because the file may be a pipe
		if o[passwordOption], err = readPassword(nil, "--login-password-file", file); err != nil {
			return nil, err
		}
		fallthrough
	default:
		security.Password = o[passwordOption]
	}
	if o["tls"] == "true" || o["tls-insecure"] == "true" || o["tls-ca"]+o["tls-cert"]+o["tls-key"] != "" {
		if security.TLS, err = o.tlsConfig(); err != nil {
			return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
		}
	}
	return security, nil
}

func (o connectionOptions) tlsConfig() (*tls.Config, error) {
	var failed error
	read := func(option, pem, password string) certificates.Text {
		t := certificates.Text{Source: cmp.Or(o[option], "--command-config"), Text: o[pem], Password: o[password]}
		if o[option] == "" && t.Text == "" {
			return certificates.Text{}
		}
		if o[option] != "" {
			var err error
			if t.Text, _, err = readCredential(o[option]); err != nil {
				failed = fmt.Errorf("--%s: %w", option, err)
			}
		}
		return t
	}
	c := certificates.Credentials{
		Authorities: read("tls-ca", caPEMOption, caPasswordOption),
		Chain:       read("tls-cert", certPEMOption, certPasswordOption),
		Key:         read("tls-key", keyPEMOption, keyPasswordOption),
	}
	if c.Key == (certificates.Text{}) {
		c.Key = certificates.Text{Source: c.Chain.Source, Text: c.Chain.Text, Password: o[keyPasswordOption]}
	} else if c.Chain == (certificates.Text{}) {
		failed = errors.New("--tls-key requires --tls-cert")
	}
	if failed != nil {
		return nil, failed
	}
	config, err := c.ClientConfig()
	if err != nil {
		return nil, err
	}
	config.InsecureSkipVerify = o["tls-insecure"] == "true"
	if !config.InsecureSkipVerify && o[anyHostOption] != "" {
		certificates.AcceptAnyHost(config)
	}
	return config, nil
}

// kafkaAt dials a Kafka listener.
func (d *Dialer) kafkaAt(ctx context.Context, address string) (*admin.Client, error) {
	security, err := d.options.security()
	if err != nil {
		return nil, err
	}
	return admin.DialWith(ctx, security, address, clientID)
}

// rocketMQAt dials a RocketMQ listener.
func (d *Dialer) rocketMQAt(ctx context.Context, address string) (*rocketclient.Client, error) {
	security, err := d.options.security()
	if err != nil {
		return nil, err
	}
	dialer := func(ctx context.Context, address string) (net.Conn, error) { return security.Dial(ctx, "tcp", address) }
	return d.dialRocketMQ(ctx, dialer, address)
}

// dialRocketMQ dials with the credentials of --login, if set.
func (d *Dialer) dialRocketMQ(
	ctx context.Context, dialer rocketclient.Dialer, address string,
) (*rocketclient.Client, error) {
	security, err := d.options.security()
	if err != nil {
		return nil, err
	}
	return rocketclient.DialAs(ctx, dialer, rocketclient.Identity{AccessKey: security.User, Secret: security.Password},
		address)
}

// speaksTLS returns an error if the listener at address requires TLS and no TLS flag is set.
func (d *Dialer) speaksTLS(ctx context.Context, address string) error {
	security, err := d.options.security()
	if err != nil || security.TLS != nil || !admin.SpeaksTLS(ctx, address) {
		return nil
	}
	return fmt.Errorf("%s: %w: use --tls, or --tls-ca FILE for a private CA", address, admin.ErrTLS)
}

// webClient performs health checks. It skips certificate verification: the node's identity does not matter here, and
// certificates rarely cover the dialed address.
var webClient = &http.Client{
	Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	},
}

// webAddress returns the URL for an HTTP address, which may already be a URL.
func webAddress(address string) string {
	if strings.Contains(address, "://") {
		return address
	}
	return "http://" + address
}
