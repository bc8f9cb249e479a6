package config

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/auth/certificates"
	"github.com/duolog/duolog/internal/charset"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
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

	// ClientAuthNone, ClientAuthRequested or ClientAuthRequired. Default: required of nodes, not of clients
	ClientAuth string
	AnyHost    bool   // skip host name verification between nodes
	Versions   string // TLS versions, as in ssl.enabled.protocols. Default 1.2 and 1.3
	Ciphers    string // TLS 1.2 cipher suites, as in ssl.cipher.suites. Default: Go's
	Principals string // ssl.principal.mapping.rules. Default: the certificate's distinguished name
}

// Values of ssl.client.auth.
const (
	ClientAuthNone      = "none"
	ClientAuthRequested = "requested" // clients without a certificate are accepted too
	ClientAuthRequired  = "required"
)

// sslSettings is the prefix of all TLS settings.
const sslSettings = "ssl."

// RocketMQTLS configures TLS for RocketMQ clients, which share a port with plaintext clients. The settings are
// RocketMQ's own, from tls.properties or JVM system properties.
type RocketMQTLS struct {
	Mode string // permissive, enforcing or disabled. Default permissive
	// TLS holds the files for RocketMQ clients only. Without a certificate, the node presents that of Options.TLS, or
	// else a self-signed one: RocketMQ clients do not verify certificates by default.
	TLS
	CheckClients bool // accept only client certificates signed by a CA in Truststore
}

// The modes of tls.server.mode.
const (
	TLSPermissive = "permissive" // TLS is optional
	TLSEnforcing  = "enforcing"  // TLS is required
	TLSDisabled   = "disabled"   // TLS is not accepted
)

// TLSOf returns a listener's TLS options. If client listeners use TLS, the global ssl.client.auth applies only to them,
// so that it cannot let arbitrary hosts join as nodes. As in Kafka (KIP-684), a SASL listener requests certificates
// only through its own setting.
func (o *Options) TLSOf(l Listener) TLS {
	if l.OwnTLS != nil {
		return *l.OwnTLS
	}
	t := o.Security.TLS
	if l.SASL || l.Protocol == Controller &&
		slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.TLS && l.Protocol != Controller }) {
		t.ClientAuth = ""
	}
	return t
}

// validateTLS rejects TLS settings that no listener would use.
func (o *Options) validateTLS() error {
	for _, l := range o.Listeners {
		if l.Protocol == Controller && !l.TLS &&
			(o.Security.PermissiveNodeTLS || o.Given["controller.tls.mode"] != "") {
			return fmt.Errorf("controller.tls.mode is set, but listener %s would serve plaintext: set "+
				"listener.security.protocol.map=%[1]s:%[2]s", l.Name, protocolSSL)
		}
		t := o.TLSOf(l)
		if _, _, err := t.VersionRange(); l.TLS && err != nil {
			return fmt.Errorf("ssl.enabled.protocols: %w", err)
		}
		if _, err := certificates.ParsePrincipalRules(t.Principals); l.TLS && err != nil {
			return fmt.Errorf("ssl.principal.mapping.rules: %w", err)
		}
		if l.OwnTLS != nil && !l.TLS && !(l.ForRocketMQ() && o.Security.RocketMQTLS.Mode != TLSDisabled) {
			return fmt.Errorf("listener %s has TLS settings (listener.name.%s.ssl.…) but would serve plaintext: set "+
				"listener.security.protocol.map=%[1]s:%[3]s", l.Name, strings.ToLower(l.Name), protocolSSL)
		}
	}
	if slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.TLS }) ||
		o.Given["tls.server.mode"] != "" && o.Security.RocketMQTLS.Mode != TLSDisabled {
		return nil
	}
	for s := range AllSettings {
		if source, given := o.Given[s.Name]; given && strings.HasPrefix(s.Name, sslSettings) {
			return fmt.Errorf("%s, %s: no listener uses TLS, so the setting has no effect; use listeners=%s://:9093 "+
				"for Kafka clients, or listener.security.protocol.map=%[4]s:%[3]s between nodes", s.Name, source,
				protocolSSL, Controller)
		}
	}
	return nil
}

// CheckComplete returns an error if a listener's TLS settings are incomplete or ambiguous.
func (t *TLS) CheckComplete(l Listener, verifiesPeers bool) error {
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

// RequestsCertificates reports whether the connecting side is asked for a certificate.
func (t *TLS) RequestsCertificates() bool {
	return t.ClientAuth == ClientAuthRequested || t.ClientAuth == ClientAuthRequired
}

// Credentials reads the keys and certificates that the settings refer to.
func (t *TLS) Credentials(fs vfs.FS) (c certificates.Credentials, err error) {
	const maxFileBytes = 1 << 20
	read := func(file, setting, text string) certificates.Text {
		if file == "" {
			return certificates.Text{Source: setting, Text: pemLines(text)}
		}
		b, failure := vfs.ReadFile(fs, file, maxFileBytes)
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

// VersionRange returns the minimum and maximum TLS version for clients. Listed versions before 1.2 are ignored.
func (t *TLS) VersionRange() (oldest, newest uint16, err error) {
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
		err = errors.New("TLS versions before 1.2 are not supported; use TLSv1.2 or TLSv1.3")
	}
	return oldest, newest, err
}

// CipherSuites returns the configured TLS 1.2 cipher suites that are supported. All TLS 1.3 suites are secure and
// always enabled.
func (t *TLS) CipherSuites() (all []uint16) {
	named := split(strings.ToUpper(t.Ciphers))
	for _, c := range tls.CipherSuites() {
		if slices.Contains(named, c.Name) && slices.Contains(c.SupportedVersions, tls.VersionTLS12) {
			all = append(all, c.ID)
		}
	}
	return all
}

// storeTypes are the supported keystore formats. Java also reads PKCS12 files under the type JKS.
var storeTypes = []string{"PEM", "PKCS12", "JKS"}

// storeType binds the declared format of a keystore or truststore.
func storeType(at func(*Options) *string) field {
	return bind(controller.TypeString, at, func(name string) string { return cmp.Or(name, storeTypes[0]) }, verbatim)
}

// clientAuthField is the client authentication mode for RocketMQ clients, with RocketMQ's values.
var clientAuthField = bind(controller.TypeString,
	func(o *Options) *string { return &o.Security.RocketMQTLS.ClientAuth },
	func(mode string) string {
		return map[string]string{"": "none", ClientAuthRequested: "optional", ClientAuthRequired: "require"}[mode]
	}, func(text string) (string, error) {
		return map[string]string{"optional": ClientAuthRequested, "require": ClientAuthRequired}[text], nil
	})
