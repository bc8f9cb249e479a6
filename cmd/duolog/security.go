package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// securityFlags say how a command connects to a node.
type securityFlags struct {
	on, anyone                    bool
	authorities, certificate, key string
	login, passwordFile           string
	password                      string // once it is read: the file may be a pipe
	mechanism                     string
}

func (s *securityFlags) addSecurity(flags *pflag.FlagSet) {
	flags.BoolVar(&s.on, "tls", false, "connect by TLS; the other flags of TLS imply it")
	flags.StringVar(&s.authorities, "tls-ca", "", "file of the authorities whose certificates are trusted, in PEM (default: the system's)")
	flags.StringVar(&s.certificate, "tls-cert", "", "file of the certificate to show, in PEM")
	flags.StringVar(&s.key, "tls-key", "", "file of its private key, in PEM (default: that of --tls-cert)")
	flags.BoolVar(&s.anyone, "tls-insecure", false, "take any certificate: whoever answers may be somebody else")
	flags.StringVar(&s.login, "login", "", "log in as this user, where Kafka's clients have to")
	flags.StringVar(&s.passwordFile, "login-password-file", "", "file whose first line is the user's password")
	flags.StringVar(&s.mechanism, "login-mechanism", admin.Mechanisms()[0], strings.Join(admin.Mechanisms(), ", "))
}

// security reads what the flags name. The error is one of the command line.
func (s *securityFlags) security() (*admin.Security, error) {
	security := &admin.Security{User: s.login, Mechanism: strings.ToUpper(s.mechanism)}
	switch {
	case s.login == "":
	case s.passwordFile == "":
		return nil, fmt.Errorf("%w: --login needs the password: --login-password-file FILE", errUsage)
	case !slices.Contains(admin.Mechanisms(), security.Mechanism):
		return nil, fmt.Errorf("%w: --login-mechanism is %q, allowed is %s", errUsage, s.mechanism, strings.Join(admin.Mechanisms(), ", "))
	case s.password == "":
		var err error
		if s.password, err = readPassword(strings.NewReader(""), "--login-password-file", s.passwordFile); err != nil {
			return nil, err
		}
	}
	security.Password = s.password
	if !s.on && !s.anyone && s.authorities+s.certificate+s.key == "" {
		return security, nil
	}
	config := &tls.Config{InsecureSkipVerify: s.anyone}
	if s.authorities != "" {
		text, err := os.ReadFile(s.authorities)
		if err != nil {
			return nil, fmt.Errorf("%w: --tls-ca: %w", errUsage, err)
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%w: --tls-ca: there is no certificate in %s; it is read as PEM", errUsage, s.authorities)
		}
	}
	if s.certificate+s.key != "" {
		key := s.key
		if key == "" {
			key = s.certificate
		}
		own, err := tls.LoadX509KeyPair(s.certificate, key)
		if err != nil {
			return nil, fmt.Errorf("%w: --tls-cert, --tls-key: %w", errUsage, err)
		}
		config.Certificates = []tls.Certificate{own}
	}
	security.TLS = config
	return security, nil
}

// kafkaAt dials a listener for Kafka's clients.
func (d *dial) kafkaAt(ctx context.Context, address string) (*admin.Client, error) {
	security, err := d.security()
	if err != nil {
		return nil, err
	}
	return admin.DialBy(ctx, security, address, "duolog "+version)
}

// dialer connects to RocketMQ's listeners.
func (d *dial) dialer() (rocketclient.Dialer, error) {
	security, err := d.security()
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, address string) (net.Conn, error) { return security.Dial(ctx, "tcp", address) }, nil
}

// toolsDialer connects to listeners for Kafka's clients, for tools that speak RocketMQ's protocol there.
func (d *dial) toolsDialer() (rocketclient.Dialer, error) {
	security, err := d.security()
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		return security.DialIn(ctx, "tcp", address)
	}, nil
}

// rocketMQAt dials a listener for RocketMQ's clients.
func (d *dial) rocketMQAt(ctx context.Context, address string) (*rocketclient.Client, error) {
	dialer, err := d.dialer()
	if err != nil {
		return nil, err
	}
	return d.dialRocketMQ(ctx, dialer, address)
}

// dialRocketMQ dials as the user who logs in, if there is one.
func (d *dial) dialRocketMQ(ctx context.Context, dialer rocketclient.Dialer, address string) (*rocketclient.Client, error) {
	security, err := d.security()
	if err != nil {
		return nil, err
	}
	return rocketclient.DialAs(ctx, dialer, rocketclient.Identity{AccessKey: security.User, Secret: security.Password}, address)
}

// speaksTLS is the error of who was asked without TLS and answers by it alone; nil if that is not so.
func (d *dial) speaksTLS(ctx context.Context, address string) error {
	security, err := d.security()
	if err != nil || security.TLS != nil || !admin.SpeaksTLS(ctx, address) {
		return nil
	}
	return fmt.Errorf("%s: %w: connect by --tls, with --tls-ca FILE where its authority is your own", address, admin.ErrTLS)
}

// webClient asks nodes how they are. Whose certificate a node shows does not matter then, and few are for the address by which it is asked.
var webClient = &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

// webAddress is the URL of an HTTP listener's address, which may be one already.
func webAddress(address string) string {
	if strings.Contains(address, "://") {
		return address
	}
	return "http://" + address
}
