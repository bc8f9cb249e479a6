package profile

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/internal/auth/certificates"
)

func AddSecurityFlags(flags *pflag.FlagSet) {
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

// Security builds the connection settings from the options. Errors are usage errors.
func (o Options) Security() (security *admin.Security, err error) {
	security = &admin.Security{
		User: o["login"], Mechanism: strings.ToUpper(cmp.Or(o["login-mechanism"], admin.Mechanisms()[0])),
	}
	switch file := o["login-password-file"]; {
	case security.User == "":
	case file == "" && o[PasswordOption] == "":
		return nil, fmt.Errorf("%w: --login requires --login-password-file FILE or %s", admin.ErrUsage,
			VariableOf(PasswordOption))
	case !slices.Contains(admin.Mechanisms(), security.Mechanism):
		return nil, fmt.Errorf("%w: invalid --login-mechanism %q; use one of %s", admin.ErrUsage, o["login-mechanism"],
			strings.Join(admin.Mechanisms(), ", "))
	case file == "-":
		return nil, fmt.Errorf("%w: --login-password-file - works only in duolog profile set; name a file, or set %s",
			admin.ErrUsage, VariableOf(PasswordOption))
	case o[PasswordOption] == "": // read once, because the file may be a pipe
		if o[PasswordOption], err = input.ReadPassword(nil, "--login-password-file", file); err != nil {
			return nil, err
		}
		fallthrough
	default:
		security.Password = o[PasswordOption]
	}
	if o["tls"] == "true" || o["tls-insecure"] == "true" || o["tls-ca"]+o["tls-cert"]+o["tls-key"] != "" {
		if security.TLS, err = o.TLSConfig(); err != nil {
			return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
		}
	}
	return security, nil
}

func (o Options) TLSConfig() (*tls.Config, error) {
	var failed error
	read := func(option, pem, password string) certificates.Text {
		t := certificates.Text{Source: cmp.Or(o[option], "--command-config"), Text: o[pem], Password: o[password]}
		if o[option] == "" && t.Text == "" {
			return certificates.Text{}
		}
		if o[option] != "" {
			var err error
			if t.Text, _, err = input.ReadCredential(o[option]); err != nil {
				failed = fmt.Errorf("--%s: %w", option, err)
			}
		}
		return t
	}
	c := certificates.Credentials{
		Authorities: read("tls-ca", caPEMOption, CAPasswordOption),
		Chain:       read("tls-cert", certPEMOption, CertPasswordOption),
		Key:         read("tls-key", keyPEMOption, KeyPasswordOption),
	}
	if c.Key == (certificates.Text{}) {
		c.Key = certificates.Text{Source: c.Chain.Source, Text: c.Chain.Text, Password: o[KeyPasswordOption]}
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
	if !config.InsecureSkipVerify && o[AnyHostOption] != "" {
		certificates.AcceptAnyHost(config)
	}
	return config, nil
}
