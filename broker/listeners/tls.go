package listeners

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/auth/certificates"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/protocol/wire"
)

// secureNodes returns the TLS configuration for peer connections, or nil if they are plaintext.
func secureNodes(o *config.Options) (*peer.TLS, error) {
	i := slices.IndexFunc(o.Listeners, func(l config.Listener) bool { return l.TLS && l.Protocol == config.Controller })
	if i < 0 {
		return nil, nil
	}
	t := o.TLSOf(o.Listeners[i])
	if err := t.CheckComplete(o.Listeners[i], true); err != nil {
		return nil, err
	}
	secured, err := peer.NewTLS(peer.TLSConfig{
		Read:      func() (certificates.Credentials, error) { return t.Credentials(o.FS) },
		AnyClient: t.ClientAuth == config.ClientAuthNone || t.ClientAuth == config.ClientAuthRequested,
		AnyHost:   t.AnyHost, Permissive: o.Security.PermissiveNodeTLS, Logger: o.Logger,
	})
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", o.Listeners[i].Name, err)
	}
	for _, l := range o.Listeners {
		if other := o.TLSOf(l); l.TLS && l.Protocol != config.Controller && other.RequestsCertificates() &&
			other.Truststore == t.Truststore && other.Authorities == t.Authorities {
			o.Logger.Warn("clients and nodes share the same CAs, so any client that can reach the controller "+
				"listener can join as a node; set listener.name.controller.ssl.truststore.location to separate CAs "+
				"for nodes", "listener", l.Name)
		}
	}
	return secured, nil
}

// clientTLS is the TLS configuration of a client listener.
type clientTLS struct {
	store      *certificates.Store             // nil: use a self-signed certificate
	selfSigned func() (tls.Certificate, error) // returns the self-signed certificate
	clientAuth tls.ClientAuthType
	minVersion uint16 // TLS version
	maxVersion uint16
	ciphers    []uint16
	rules      certificates.PrincipalRules
	optional   bool // plaintext clients are accepted too
}

// secureClients returns the TLS configuration of a client listener, or nil if it is plaintext.
func secureClients(o *config.Options, l config.Listener) (*clientTLS, error) {
	switch {
	case l.ForRocketMQ():
		return secureRocketMQ(o, l)
	case l.Protocol == config.Controller || !l.TLS:
		return nil, nil
	}
	t := o.TLSOf(l)
	if l.SASL && t.ClientAuth == "" && o.Security.TLS.ClientAuth == config.ClientAuthRequired {
		o.Logger.Warn("ssl.client.auth does not apply to SASL listeners; set listener.name."+strings.ToLower(l.Name)+
			".ssl.client.auth to require client certificates", "listener", l.Name)
	}
	clientAuth := map[string]tls.ClientAuthType{config.ClientAuthRequested: tls.VerifyClientCertIfGiven,
		config.ClientAuthRequired: tls.RequireAndVerifyClientCert}[t.ClientAuth]
	if err := t.CheckComplete(l, clientAuth != tls.NoClientCert); err != nil {
		return nil, err
	}
	return newClientTLS(o, l, &t, clientAuth)
}

func secureRocketMQ(o *config.Options, l config.Listener) (*clientTLS, error) {
	r := &o.Security.RocketMQTLS
	if r.Mode == config.TLSDisabled {
		return nil, nil
	}
	t := r.TLS
	switch {
	case t.Keystore != "" && t.KeyFile == "" || t.Keystore == "" && t.KeyFile != "":
		return nil, fmt.Errorf("listener %s: tls.server.certPath and tls.server.keyPath must be set together", l.Name)
	case r.CheckClients && t.Truststore == "":
		return nil, fmt.Errorf(
			"listener %s: tls.server.authClient is true, but no CA is configured: set tls.server.trustCertPath", l.Name)
	}
	all := o.TLSOf(l)
	if t.Keystore == "" {
		t.Keystore = all.Keystore
		t.KeystorePassword = all.KeystorePassword
		t.KeyPassword = all.KeyPassword
		t.Key = all.Key
		t.Chain = all.Chain
	}
	t.Versions = all.Versions
	t.Ciphers = all.Ciphers
	t.Principals = all.Principals
	clientAuth := map[string]tls.ClientAuthType{config.ClientAuthRequested: tls.RequestClientCert,
		config.ClientAuthRequired: tls.RequireAnyClientCert}[t.ClientAuth]
	if r.CheckClients {
		clientAuth = map[string]tls.ClientAuthType{config.ClientAuthRequested: tls.VerifyClientCertIfGiven,
			config.ClientAuthRequired: tls.RequireAndVerifyClientCert}[t.ClientAuth]
	}
	secured, err := newClientTLS(o, l, &t, clientAuth)
	if err != nil {
		return nil, err
	}
	secured.optional = r.Mode != config.TLSEnforcing
	return secured, nil
}

func newClientTLS(o *config.Options, l config.Listener, t *config.TLS, auth tls.ClientAuthType) (*clientTLS, error) {
	var err error
	c := &clientTLS{clientAuth: auth, selfSigned: wire.SelfSignedCertificate}
	if c.minVersion, c.maxVersion, err = t.VersionRange(); err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	c.ciphers = t.CipherSuites()
	if t.Ciphers != "" && len(c.ciphers) == 0 {
		c.minVersion = tls.VersionTLS13
	}
	if c.rules, err = certificates.ParsePrincipalRules(t.Principals); err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	if t.Keystore == "" && t.Key == "" {
		return c, nil
	}
	c.store, err = certificates.Open(certificates.Config{
		Read: func() (certificates.Credentials, error) { return t.Credentials(o.FS) },
		For:  certificates.Servers, Peers: "clients", AllowExpired: true,
		Logger: o.Logger.With("listener", l.Name),
	})
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	return c, nil
}

// config returns the TLS configuration for a new connection.
func (c *clientTLS) config(*tls.ClientHelloInfo) (*tls.Config, error) {
	conf := &tls.Config{
		MinVersion: c.minVersion, MaxVersion: c.maxVersion, CipherSuites: c.ciphers, ClientAuth: c.clientAuth,
		DynamicRecordSizingDisabled: true,
		SessionTicketsDisabled:      true, // every connection is verified against the current certificates
	}
	if c.store == nil {
		own, err := c.selfSigned()
		conf.Certificates = []tls.Certificate{own}
		return conf, err
	}
	now, err := c.store.Current()
	if err != nil {
		return nil, err
	}
	conf.Certificates, conf.ClientCAs = now.All, now.Roots
	return conf, nil
}

// wire returns the listener's TLS options, or nil if c is nil.
func (c *clientTLS) wire(checkUser func(principal string) error) *wire.TLSOptions {
	if c == nil {
		return nil
	}
	t := &wire.TLSOptions{Config: c.config, Optional: c.optional}
	if c.clientAuth >= tls.VerifyClientCertIfGiven { // an unverified certificate proves no identity
		t.Principal = func(cert *x509.Certificate) (string, error) { return c.principal(cert, checkUser) }
	}
	return t
}

// principal returns the principal of a verified client certificate, unless checkUser rejects it.
func (c *clientTLS) principal(cert *x509.Certificate, checkUser func(principal string) error) (string, error) {
	principal, err := c.rules.Principal(cert)
	if err != nil {
		return "", err
	}
	return principal, checkUser(principal)
}

// certificateExpiry returns the earliest expiry of the certificates that this node presents, or false if none is
// configured.
func (s *Set) certificateExpiry() (first time.Time, any bool) {
	note := func(expiry time.Time) {
		if !any || expiry.Before(first) {
			first, any = expiry, true
		}
	}
	if s.tls != nil {
		note(s.tls.Expiry())
	}
	for _, d := range s.listeners {
		if d.tls != nil && d.tls.store != nil {
			note(d.tls.store.Expiry())
		}
	}
	return first, any
}

// RegisterCertificateMetric exports the earliest expiry, if the node has a configured certificate.
func (s *Set) RegisterCertificateMetric() {
	if _, any := s.certificateExpiry(); !any {
		return
	}
	s.metrics.GaugeFunc("duolog_certificate_end_timestamp_seconds",
		"Earliest expiry time of the certificates that this node presents to peers and clients.",
		func() float64 {
			ends, _ := s.certificateExpiry()
			return float64(ends.Unix())
		})
}

// NodeTLS returns the TLS configuration for connections between nodes, or nil if they are plaintext.
func (s *Set) NodeTLS() *peer.TLS { return s.tls }

// Principal returns the principal of a client certificate that a listener has verified.
func (s *Set) Principal(d *Listener, cert *x509.Certificate) (string, error) {
	return d.tls.principal(cert, s.checkUser)
}
