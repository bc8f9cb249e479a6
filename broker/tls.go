package broker

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/certificates"
	"github.com/duolog/duolog/internal/charset"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/protocol/wire"
)

// TLS holds a node's credentials and its requirements on remote certificates, for listeners that use TLS
// (Listener.TLS). Files are PEM or PKCS12 and are re-read for every connection.
type TLS struct {
	StoreType   string // ssl.keystore.type; the actual format is detected from the file
	Keystore    string // file with the node's key and certificate
	KeyFile     string // file with the key, if Keystore holds only the certificate
	Key, Chain  string // inline alternative to Keystore
	TrustType   string // ssl.truststore.type
	Truststore  string // file with the trusted CA certificates
	Authorities string // inline alternative to Truststore

	KeystorePassword, KeyPassword, TruststorePassword string

	// clientAuthNone, clientAuthRequested or clientAuthRequired. Default: required of nodes, not of clients
	ClientAuth string
	AnyHost    bool   // skip host name verification between nodes
	Versions   string // TLS versions, as in ssl.enabled.protocols. Default 1.2 and 1.3
	Ciphers    string // TLS 1.2 cipher suites, as in ssl.cipher.suites. Default: Go's
	Principals string // ssl.principal.mapping.rules. Default: the certificate's distinguished name
}

// Values of ssl.client.auth.
const (
	clientAuthNone      = "none"
	clientAuthRequested = "requested" // clients without a certificate are accepted too
	clientAuthRequired  = "required"
)

// sslSettings is the prefix of all TLS settings.
const sslSettings = "ssl."

// tlsOf returns a listener's TLS options. If client listeners use TLS, the global ssl.client.auth applies only to them,
// so that it cannot let arbitrary hosts join as nodes. As in Kafka (KIP-684), a SASL listener requests certificates
// only through its own setting.
func (o *Options) tlsOf(l Listener) TLS {
	if l.OwnTLS != nil {
		return *l.OwnTLS
	}
	t := o.TLS
	if l.SASL || l.Protocol == Controller &&
		slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.TLS && l.Protocol != Controller }) {
		t.ClientAuth = ""
	}
	return t
}

// validateTLS rejects TLS settings that no listener would use.
func (o *Options) validateTLS() error {
	for _, l := range o.Listeners {
		t := o.tlsOf(l)
		if _, _, err := t.versions(); l.TLS && err != nil {
			return fmt.Errorf("ssl.enabled.protocols: %w", err)
		}
		if _, err := parsePrincipalRules(t.Principals); l.TLS && err != nil {
			return fmt.Errorf("ssl.principal.mapping.rules: %w", err)
		}
		if l.OwnTLS != nil && !l.TLS && !(l.forRocketMQ() && o.RocketMQTLS.Mode != disabled) {
			return fmt.Errorf("listener %s has TLS settings (listener.name.%s.ssl.…) but would serve plaintext: set "+
				"listener.security.protocol.map=%[1]s:%[3]s", l.Name, strings.ToLower(l.Name), protocolSSL)
		}
	}
	if slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.TLS }) ||
		o.Given["tls.server.mode"] != "" && o.RocketMQTLS.Mode != disabled {
		return nil
	}
	for s := range allSettings {
		if source, given := o.Given[s.Name]; given && strings.HasPrefix(s.Name, sslSettings) {
			return fmt.Errorf("%s, %s: no listener uses TLS, so the setting has no effect; use listeners=%s://:9093 "+
				"for Kafka clients, or listener.security.protocol.map=%[4]s:%[3]s between nodes", s.Name, source,
				protocolSSL, Controller)
		}
	}
	return nil
}

// checkComplete returns an error if a listener's TLS settings are incomplete or ambiguous.
func (t *TLS) checkComplete(l Listener, verifiesPeers bool) error {
	for _, missing := range []struct {
		is    bool
		names string
	}{
		{
			t.Keystore == "" && (t.Key == "" || t.Chain == ""),
			"needs this node's key and certificate: set ssl.keystore.location, or ssl.keystore.key and " +
				"ssl.keystore.certificate.chain",
		},
		{
			verifiesPeers && t.Truststore == "" && t.Authorities == "",
			"needs a CA to verify remote certificates: set ssl.truststore.location or ssl.truststore.certificates",
		},
		{
			t.Keystore != "" && t.Key+t.Chain != "" || t.Truststore != "" && t.Authorities != "",
			"has both a file and an inline value for the same store (ssl.*): set only one",
		},
	} {
		if missing.is {
			return fmt.Errorf("listener %s uses %s and %s", l.Name, protocolSSL, missing.names)
		}
	}
	return nil
}

// secureNodes returns the TLS configuration for peer connections, or nil if they are plaintext.
func (o *Options) secureNodes() (*peer.TLS, error) {
	i := slices.IndexFunc(o.Listeners, func(l Listener) bool { return l.TLS && l.Protocol == Controller })
	if i < 0 {
		return nil, nil
	}
	t := o.tlsOf(o.Listeners[i])
	if err := t.checkComplete(o.Listeners[i], true); err != nil {
		return nil, err
	}
	secured, err := peer.NewTLS(peer.TLSConfig{
		Read: func() (certificates.Credentials, error) {
			return o.credentials(&t)
		}, AnyClient: t.ClientAuth == clientAuthNone || t.ClientAuth == clientAuthRequested,
		AnyHost: t.AnyHost, Logger: o.Logger,
	})
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", o.Listeners[i].Name, err)
	}
	for _, l := range o.Listeners {
		if other := o.tlsOf(l); l.TLS && l.Protocol != Controller && other.requestsCertificates() &&
			other.Truststore == t.Truststore && other.Authorities == t.Authorities {
			o.Logger.Warn("clients and nodes share the same CAs, so any client that can reach the controller "+
				"listener can join as a node; set listener.name.controller.ssl.truststore.location to separate CAs "+
				"for nodes", "listener", l.Name)
		}
	}
	return secured, nil
}

func (t *TLS) requestsCertificates() bool {
	return t.ClientAuth == clientAuthRequested || t.ClientAuth == clientAuthRequired
}

// clientTLS is the TLS configuration of a client listener.
type clientTLS struct {
	store      *certificates.Store             // nil: use a self-signed certificate
	selfSigned func() (tls.Certificate, error) // returns the self-signed certificate
	clientAuth tls.ClientAuthType
	minVersion uint16 // TLS version
	maxVersion uint16
	ciphers    []uint16
	rules      principalRules
	optional   bool // plaintext clients are accepted too
}

// secureClients returns the TLS configuration of a client listener, or nil if it is plaintext.
func (o *Options) secureClients(l Listener) (*clientTLS, error) {
	switch {
	case l.forRocketMQ():
		return o.secureRocketMQ(l)
	case l.Protocol == Controller || !l.TLS:
		return nil, nil
	}
	t := o.tlsOf(l)
	if l.SASL && t.ClientAuth == "" && o.TLS.ClientAuth == clientAuthRequired {
		o.Logger.Warn("ssl.client.auth does not apply to SASL listeners; set listener.name."+strings.ToLower(l.Name)+
			".ssl.client.auth to require client certificates", "listener", l.Name)
	}
	clientAuth := map[string]tls.ClientAuthType{clientAuthRequested: tls.VerifyClientCertIfGiven,
		clientAuthRequired: tls.RequireAndVerifyClientCert}[t.ClientAuth]
	if err := t.checkComplete(l, clientAuth != tls.NoClientCert); err != nil {
		return nil, err
	}
	return o.newClientTLS(l, &t, clientAuth)
}

func (o *Options) newClientTLS(l Listener, t *TLS, clientAuth tls.ClientAuthType) (c *clientTLS, err error) {
	c = &clientTLS{clientAuth: clientAuth, selfSigned: wire.SelfSignedCertificate}
	if c.minVersion, c.maxVersion, err = t.versions(); err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	if c.ciphers = t.ciphers(); t.Ciphers != "" && len(c.ciphers) == 0 {
		c.minVersion = tls.VersionTLS13
	}
	if c.rules, err = parsePrincipalRules(t.Principals); err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	if t.Keystore == "" && t.Key == "" {
		return c, nil
	}
	c.store, err = certificates.Open(certificates.Config{
		Read: func() (certificates.Credentials, error) {
			return o.credentials(t)
		}, For: certificates.Servers, Peers: "clients", AllowExpired: true,
		Logger: o.Logger.With("listener", l.Name),
	})
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	return c, nil
}

// config returns the TLS configuration for a new connection.
func (c *clientTLS) config(*tls.ClientHelloInfo) (*tls.Config, error) {
	config := &tls.Config{
		MinVersion: c.minVersion, MaxVersion: c.maxVersion, CipherSuites: c.ciphers, ClientAuth: c.clientAuth,
		DynamicRecordSizingDisabled: true,
		SessionTicketsDisabled:      true, // every connection is verified against the current certificates
	}
	if c.store == nil {
		own, err := c.selfSigned()
		config.Certificates = []tls.Certificate{own}
		return config, err
	}
	now, err := c.store.Current()
	if err != nil {
		return nil, err
	}
	config.Certificates, config.ClientCAs = now.All, now.Roots
	return config, nil
}

// wire returns the listener's TLS options, or nil if c is nil.
func (c *clientTLS) wire() *wire.TLSOptions {
	if c == nil {
		return nil
	}
	t := &wire.TLSOptions{Config: c.config, Optional: c.optional}
	if c.clientAuth >= tls.VerifyClientCertIfGiven { // an unverified certificate proves no identity
		t.Principal = c.principal
	}
	return t
}

// principal returns the principal of a client certificate.
func (c *clientTLS) principal(cert *x509.Certificate) (string, error) {
	name, err := distinguishedName(cert.RawSubject)
	if err == nil {
		name, err = c.rules.apply(name)
	}
	return "User:" + name, err
}

// certificateExpiry returns the earliest expiry of the certificates that this node presents, or false if none is
// configured.
func (b *Broker) certificateExpiry() (first time.Time, any bool) {
	note := func(expiry time.Time) {
		if !any || expiry.Before(first) {
			first, any = expiry, true
		}
	}
	if b.tls != nil {
		note(b.tls.Expiry())
	}
	for _, d := range b.listeners {
		if d.tls != nil && d.tls.store != nil {
			note(d.tls.store.Expiry())
		}
	}
	return first, any
}

// credentials reads the keys and certificates that the settings refer to.
func (o *Options) credentials(t *TLS) (c certificates.Credentials, err error) {
	const maxFileBytes = 1 << 20
	read := func(file, setting, text string) certificates.Text {
		if file == "" {
			return certificates.Text{Source: setting, Text: pemLines(text)}
		}
		b, failure := vfs.ReadFile(o.FS, file, maxFileBytes)
		if err == nil {
			err = failure
		}
		if text := charset.Decode(b); strings.Contains(text, "-----BEGIN ") {
			return certificates.Text{Source: file, Text: pemLines(text)}
		}
		return certificates.Text{Source: file, Text: string(b)} // the parser detects the format
	}
	c.Chain = read(t.Keystore, "ssl.keystore.certificate.chain", t.Chain)
	switch {
	case t.KeyFile != "":
		c.Key = read(t.KeyFile, "", "")
	case t.Keystore != "":
		c.Key = c.Chain
	default:
		c.Key = read("", "ssl.keystore.key", t.Key)
	}
	c.Chain.Password, c.Key.Password = t.KeystorePassword, t.KeyPassword
	if t.Truststore+t.Authorities != "" {
		c.Authorities = read(t.Truststore, "ssl.truststore.certificates", t.Authorities)
		c.Authorities.Password = t.TruststorePassword
	}
	return c, err
}

// pemLines puts the PEM boundaries on their own lines. Line breaks are lost in single-line settings, as in Kafka's
// documentation, and are written as "\n" in environment variables.
func pemLines(text string) string {
	return pemMark.ReplaceAllString(strings.ReplaceAll(text, `\n`, "\n"), "\n$0\n")
}

var pemMark = regexp.MustCompile(`-----(BEGIN|END) [A-Z0-9 ]+-----`)

var errOldTLS = errors.New("TLS versions before 1.2 are not supported; use TLSv1.2 or TLSv1.3")

// versions returns the minimum and maximum TLS version for clients. Listed versions before 1.2 are ignored.
func (t *TLS) versions() (oldest, newest uint16, err error) {
	oldest, newest = tls.VersionTLS12, tls.VersionTLS13
	named := split(strings.ToUpper(t.Versions))
	old, current := slices.Contains(named, "TLSV1.2"), slices.Contains(named, "TLSV1.3")
	switch {
	case len(named) == 0 || old && current:
	case current:
		oldest = tls.VersionTLS13
	case old:
		newest = tls.VersionTLS12
	default:
		err = errOldTLS
	}
	return oldest, newest, err
}

// ciphers returns the configured TLS 1.2 cipher suites that are supported. All TLS 1.3 suites are secure and always
// enabled.
func (t *TLS) ciphers() (all []uint16) {
	named := split(strings.ToUpper(t.Ciphers))
	for _, c := range tls.CipherSuites() {
		if slices.Contains(named, c.Name) && slices.Contains(c.SupportedVersions, tls.VersionTLS12) {
			all = append(all, c.ID)
		}
	}
	return all
}
