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

// TLS is what a node shows of itself where a listener is secured (Listener.TLS), and what it asks of others. Files are PEM or PKCS12, and read
// again for every connection.
type TLS struct {
	StoreType   string // what ssl.keystore.type says; files tell by themselves what they are
	Keystore    string // file of the node's key and certificate
	KeyFile     string // file of the key, where Keystore has the certificate alone
	Key, Chain  string // the same as texts, in their place
	TrustType   string // what ssl.truststore.type says
	Truststore  string // file of the certificates of authorities whose word is taken
	Authorities string // the same as a text, in its place

	KeystorePassword, KeyPassword, TruststorePassword string

	ClientAuth string // noCertificate, anyCertificate or ownCertificate. Default: nodes have to show a certificate, and clients don't
	AnyHost    bool   // of nodes: don't ask whether a certificate is for the host that was dialled
	Versions   string // of TLS, as ssl.enabled.protocols names them. Default 1.2 and 1.3
	Ciphers    string // of TLS 1.2, as ssl.cipher.suites names them. Default: those of Go
	Principals string // rules that make principals of certificates (ssl.principal.mapping.rules). Default: the certificate's name
}

// What clients are asked for, by the words of ssl.client.auth.
const (
	noCertificate  = "none"
	anyCertificate = "requested" // who shows none is let in, too
	ownCertificate = "required"
)

// sslSettings begins the names of all settings of TLS.
const sslSettings = "ssl."

// tlsOf is what secures a listener. What is said of all listeners together is meant for clients where these are served by TLS: it must not let
// anybody join as a node. As in Kafka (KIP-684), clients that log in are asked for a certificate only by the listener's own setting.
func (o *Options) tlsOf(l Listener) TLS {
	if l.OwnTLS != nil {
		return *l.OwnTLS
	}
	t := o.TLS
	if l.SASL || l.Protocol == Controller && slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.TLS && l.Protocol != Controller }) {
		t.ClientAuth = ""
	}
	return t
}

// validateTLS refuses settings of TLS that would secure nothing.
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
			return fmt.Errorf("listener %s speaks no TLS, and its clients would be served without it, though listener.name.%s.ssl.… is set: "+
				"say that it does, by listener.security.protocol.map=%[1]s:%[3]s", l.Name, strings.ToLower(l.Name), tlsWord)
		}
	}
	if slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.TLS }) || o.Given["tls.server.mode"] != "" && o.RocketMQTLS.Mode != disabled {
		return nil
	}
	for s := range allSettings {
		if place, given := o.Given[s.Name]; given && strings.HasPrefix(s.Name, sslSettings) {
			return fmt.Errorf("%s, %s: no listener speaks TLS, so it would secure nothing; for Kafka's clients one does as listeners=%s://:9093, "+
				"and between nodes with listener.security.protocol.map=%[4]s:%[3]s", s.Name, place, tlsWord, Controller)
		}
	}
	return nil
}

// incomplete says what is missing of a listener's settings.
func (t *TLS) incomplete(l Listener, asks bool) error {
	for _, missing := range []struct {
		is    bool
		names string
	}{
		{t.Keystore == "" && (t.Key == "" || t.Chain == ""), "this node's key and certificate: ssl.keystore.location, or ssl.keystore.key and ssl.keystore.certificate.chain"},
		{asks && t.Truststore == "" && t.Authorities == "", "the authority that the certificates are from which others show: ssl.truststore.location or ssl.truststore.certificates"},
		{t.Keystore != "" && t.Key+t.Chain != "" || t.Truststore != "" && t.Authorities != "", "it once: there is a file and a text for the same thing (ssl.*)"},
	} {
		if missing.is {
			return fmt.Errorf("listener %s speaks %s and has to be told %s", l.Name, tlsWord, missing.names)
		}
	}
	return nil
}

// secureNodes prepares what secures the connections between nodes; nil where nothing does.
func (o *Options) secureNodes() (*peer.TLS, error) {
	i := slices.IndexFunc(o.Listeners, func(l Listener) bool { return l.TLS && l.Protocol == Controller })
	if i < 0 {
		return nil, nil
	}
	t := o.tlsOf(o.Listeners[i])
	if err := t.incomplete(o.Listeners[i], true); err != nil {
		return nil, err
	}
	secured, err := peer.NewTLS(peer.TLSConfig{
		Read: func() (certificates.Credentials, error) { return o.credentials(&t) }, AnyClient: t.ClientAuth == noCertificate || t.ClientAuth == anyCertificate,
		AnyHost: t.AnyHost, Logger: o.Logger,
	})
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", o.Listeners[i].Name, err)
	}
	for _, l := range o.Listeners {
		if other := o.tlsOf(l); l.TLS && l.Protocol != Controller && other.asksForCertificates() && other.Truststore == t.Truststore && other.Authorities == t.Authorities {
			o.Logger.Warn("clients and nodes have certificates of the same authorities, so every client that reaches the nodes' listener can join as a node; "+
				"listener.name.controller.ssl.truststore.location can name others for nodes", "listener", l.Name)
		}
	}
	return secured, nil
}

func (t *TLS) asksForCertificates() bool {
	return t.ClientAuth == anyCertificate || t.ClientAuth == ownCertificate
}

// clientTLS secures the connections of a listener's clients.
type clientTLS struct {
	store      *certificates.Store             // nil: they are shown a certificate of no authority
	selfSigned func() (tls.Certificate, error) // that one
	asks       tls.ClientAuthType
	oldest     uint16 // version
	newest     uint16
	ciphers    []uint16
	rules      principalRules
	optional   bool // clients that speak without TLS are let in, too
}

// secureClients prepares what secures the connections of a listener's clients; nil where nothing does.
func (o *Options) secureClients(l Listener) (*clientTLS, error) {
	switch {
	case l.forRocketMQ():
		return o.secureRocketMQ(l)
	case l.Protocol == Controller || !l.TLS:
		return nil, nil
	}
	t := o.tlsOf(l)
	if l.SASL && t.ClientAuth == "" && o.TLS.ClientAuth == ownCertificate {
		o.Logger.Warn("ssl.client.auth does not hold where clients log in; listener.name."+strings.ToLower(l.Name)+".ssl.client.auth asks them for a certificate", "listener", l.Name)
	}
	asks := map[string]tls.ClientAuthType{anyCertificate: tls.VerifyClientCertIfGiven, ownCertificate: tls.RequireAndVerifyClientCert}[t.ClientAuth]
	if err := t.incomplete(l, asks != tls.NoClientCert); err != nil {
		return nil, err
	}
	return o.secureBy(l, &t, asks)
}

func (o *Options) secureBy(l Listener, t *TLS, asks tls.ClientAuthType) (c *clientTLS, err error) {
	c = &clientTLS{asks: asks, selfSigned: wire.OwnCertificate}
	if c.oldest, c.newest, err = t.versions(); err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	if c.ciphers = t.ciphers(); t.Ciphers != "" && len(c.ciphers) == 0 {
		c.oldest = tls.VersionTLS13
	}
	if c.rules, err = parsePrincipalRules(t.Principals); err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	if t.Keystore == "" && t.Key == "" {
		return c, nil
	}
	c.store, err = certificates.Open(certificates.Config{
		Read: func() (certificates.Credentials, error) { return o.credentials(t) }, For: certificates.Servers, Shown: "clients", Stale: true,
		Logger: o.Logger.With("listener", l.Name),
	})
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	return c, nil
}

// config is what a connection goes by that begins now.
func (c *clientTLS) config(*tls.ClientHelloInfo) (*tls.Config, error) {
	config := &tls.Config{
		MinVersion: c.oldest, MaxVersion: c.newest, CipherSuites: c.ciphers, ClientAuth: c.asks, DynamicRecordSizingDisabled: true,
		SessionTicketsDisabled: true, // each connection shows the certificates of its day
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

// wire says how a listener's connections are secured; nil where c is.
func (c *clientTLS) wire() *wire.TLSOptions {
	if c == nil {
		return nil
	}
	t := &wire.TLSOptions{Config: c.config, Optional: c.optional}
	if c.asks >= tls.VerifyClientCertIfGiven { // what nobody has verified proves nothing
		t.Principal = c.principal
	}
	return t
}

// principal is who a client is that shows a certificate.
func (c *clientTLS) principal(shown *x509.Certificate) (string, error) {
	name, err := distinguishedName(shown.RawSubject)
	if err == nil {
		name, err = c.rules.apply(name)
	}
	return "User:" + name, err
}

// certificateEnds is when the first of the certificates ends that this node shows others; false if it shows none that is from an authority.
func (b *Broker) certificateEnds() (first time.Time, any bool) {
	note := func(ends time.Time) {
		if !any || ends.Before(first) {
			first, any = ends, true
		}
	}
	if b.tls != nil {
		note(b.tls.Ends())
	}
	for _, d := range b.listeners {
		if d.tls != nil && d.tls.store != nil {
			note(d.tls.store.Ends())
		}
	}
	return first, any
}

// credentials reads what the settings lead to.
func (o *Options) credentials(t *TLS) (c certificates.Credentials, err error) {
	const most = 1 << 20
	read := func(file, setting, text string) certificates.Text {
		if file == "" {
			return certificates.Text{Source: setting, Text: pemLines(text)}
		}
		b, failure := vfs.ReadFile(o.FS, file, most)
		if err == nil {
			err = failure
		}
		if text := charset.Decode(b); strings.Contains(text, "-----BEGIN ") {
			return certificates.Text{Source: file, Text: pemLines(text)}
		}
		return certificates.Text{Source: file, Text: string(b)} // whoever reads it tells what it is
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

// pemLines gives the marks of PEM lines of their own. They lose them in settings that are one line, as Kafka's documentation has them, and in
// variables, where "\n" stands for a line's end.
func pemLines(text string) string {
	return pemMark.ReplaceAllString(strings.ReplaceAll(text, `\n`, "\n"), "\n$0\n")
}

var pemMark = regexp.MustCompile(`-----(BEGIN|END) [A-Z0-9 ]+-----`)

var errOldTLS = errors.New("versions before TLS 1.2 are not spoken; allowed are TLSv1.2 and TLSv1.3")

// versions are the oldest and the newest version of TLS that clients may speak. Older ones that are named, too, are passed over.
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

// ciphers are those of TLS 1.2 that are named and served. Those of TLS 1.3 are all as good, and always served.
func (t *TLS) ciphers() (all []uint16) {
	named := split(strings.ToUpper(t.Ciphers))
	for _, c := range tls.CipherSuites() {
		if slices.Contains(named, c.Name) && slices.Contains(c.SupportedVersions, tls.VersionTLS12) {
			all = append(all, c.ID)
		}
	}
	return all
}
