package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/youmark/pkcs8"
)

// Credentials holds the unparsed key, certificate chain and trusted CAs of one end of a connection.
type Credentials struct {
	Key         Text // the private key
	Chain       Text // the leaf certificate, then the intermediates
	Authorities Text // trusted CA certificates; zero if none are configured
}

// Text is the content of a file or of a setting: PEM, or a PKCS12 store.
type Text struct {
	Source   string // file or setting name, for error messages
	Text     string
	Password string // for the store or an encrypted PEM key
}

// Loaded holds parsed credentials.
type Loaded struct {
	Own    tls.Certificate
	All    []tls.Certificate // Own first; a server selects one by SNI
	Source string            // file or setting that holds the certificate
	Roots  *x509.CertPool    // nil if no CAs are configured
}

// ErrExpired means that a certificate has expired.
var ErrExpired = errors.New("certificate expired")

// NotAfter returns the certificate's expiry time.
func (l *Loaded) Expiry() time.Time { return l.Own.Leaf.NotAfter }

func (l *Loaded) expired() error {
	if time.Now().Before(l.Expiry()) {
		return nil
	}
	return fmt.Errorf("%w: %s was valid until %s", ErrExpired, l.Source, l.Expiry().Format(time.RFC3339))
}

// ClientConfig returns the TLS configuration of a client. The certificate and the CAs are both optional.
func (c *Credentials) ClientConfig() (config *tls.Config, err error) {
	config = &tls.Config{}
	if c.Chain != (Text{}) {
		if config.Certificates, err = c.all(); err != nil {
			return nil, err
		}
	}
	if c.Authorities != (Text{}) {
		config.RootCAs, err = c.Authorities.pool()
	}
	return config, err
}

// AcceptAnyHost makes a client verify a server's certificate without its host names.
func AcceptAnyHost(config *tls.Config) {
	config.InsecureSkipVerify = true // replaced by the verification below
	config.VerifyConnection = func(s tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
		for _, c := range s.PeerCertificates[1:] {
			options.Intermediates.AddCert(c)
		}
		if _, err := s.PeerCertificates[0].Verify(options); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
		}
		return nil
	}
}

// load parses and validates credentials.
func (c *Credentials) load(ends Usage) (*Loaded, error) {
	all, err := c.all()
	if err != nil {
		return nil, err
	}
	for _, own := range all {
		for _, usage := range ends.usages {
			if allowed := own.Leaf.ExtKeyUsage; len(allowed) > 0 && !slices.Contains(allowed, usage) &&
				!slices.Contains(allowed, x509.ExtKeyUsageAny) {
				return nil, fmt.Errorf("the certificate in %s is not valid for %s", c.Chain.Source, ends.needs)
			}
		}
	}
	l := &Loaded{Own: all[0], All: all, Source: c.Chain.Source}
	if c.Authorities != (Text{}) {
		l.Roots, err = c.Authorities.pool()
	}
	return l, err
}

// all returns the certificates with their keys. PEM may contain several keys, each with its certificate, in any order.
func (c *Credentials) all() ([]tls.Certificate, error) {
	keys := c.Key.blocks("PRIVATE KEY")
	if len(keys) < 2 {
		own, err := c.own()
		return []tls.Certificate{own}, err
	}
	var known []*x509.Certificate
	for _, block := range c.Chain.blocks("CERTIFICATE") {
		one, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("cannot parse a certificate in %s: %w", c.Chain.Source, err)
		}
		known = append(known, one)
	}
	var all []tls.Certificate
	for i, block := range keys {
		key, err := c.Key.open(block)
		if err != nil {
			return nil, err
		}
		own, ok := pairOf(key, known)
		if !ok {
			return nil, fmt.Errorf("key %d of %d in %s has no certificate in %s", i+1, len(keys), c.Key.Source,
				c.Chain.Source)
		}
		all = append(all, own)
	}
	return all, nil
}

// pairOf finds the certificate that matches a PEM key.
func pairOf(key []byte, known []*x509.Certificate) (tls.Certificate, bool) {
	for _, leaf := range known {
		if own, err := tls.X509KeyPair(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Raw}),
			key); err == nil {
			own.Certificate = chainOf(leaf, known)
			return own, true
		}
	}
	return tls.Certificate{}, false
}

// own returns the certificate with its key.
func (c *Credentials) own() (tls.Certificate, error) {
	if c.Chain.isStore() {
		return c.Chain.keystore()
	}
	if _, err := c.Chain.find("CERTIFICATE"); err != nil {
		return tls.Certificate{}, err
	}
	key, err := c.Key.key()
	if err != nil {
		return tls.Certificate{}, err
	}
	own, err := tls.X509KeyPair([]byte(c.Chain.Text), key)
	if err != nil {
		return own, fmt.Errorf("the key in %s does not match the first certificate in %s: %w", c.Key.Source,
			c.Chain.Source, err)
	}
	return own, nil
}

// key returns the decrypted private key as PEM.
func (t *Text) key() ([]byte, error) {
	block, err := t.find("PRIVATE KEY")
	if err != nil {
		return nil, err
	}
	return t.open(block)
}

func (t *Text) open(block *pem.Block) ([]byte, error) {
	const without = "decrypt it: openssl pkey -in OLD -out NEW"
	switch {
	case strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
		return nil, fmt.Errorf("the key in %s uses legacy PEM encryption; %s", t.Source, without)
	case !strings.HasPrefix(block.Type, "ENCRYPTED"):
		return pem.EncodeToMemory(block), nil
	case t.Password == "":
		return nil, fmt.Errorf("the key in %s is encrypted; set ssl.key.password, or %s", t.Source, without)
	}
	key, err := pkcs8.ParsePKCS8PrivateKey(block.Bytes, []byte(t.Password))
	if err != nil {
		return nil, fmt.Errorf("cannot decrypt the key in %s (wrong password?): %w", t.Source, err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// pool returns the trusted CAs.
func (t *Text) pool() (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if t.isStore() {
		return pool, t.addStore(pool)
	}
	if _, err := t.find("CERTIFICATE"); err != nil {
		return nil, err
	}
	if !pool.AppendCertsFromPEM([]byte(t.Text)) {
		return nil, fmt.Errorf("no valid certificate in %s", t.Source)
	}
	return pool, nil
}

// blocks returns the PEM blocks of a kind.
func (t *Text) blocks(kind string) (all []*pem.Block) {
	for block, rest := pem.Decode([]byte(t.Text)); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, kind) {
			all = append(all, block)
		}
	}
	return all
}

// find returns the first PEM block of a kind. The error recognizes a JKS file.
func (t *Text) find(kind string) (*pem.Block, error) {
	if all := t.blocks(kind); len(all) > 0 {
		return all[0], nil
	}
	if strings.HasPrefix(t.Text, "\xfe\xed\xfe\xed") {
		return nil, fmt.Errorf("%s is a Java keystore (JKS), but PKCS12 or PEM is required: keytool -importkeystore "+
			"-srckeystore %[1]s -destkeystore STORE.p12 -deststoretype PKCS12", t.Source)
	}
	return nil, fmt.Errorf("no PEM %s found in %s", strings.ToLower(kind), t.Source)
}
