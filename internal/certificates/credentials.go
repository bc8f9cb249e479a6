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

// Credentials are what one end of a connection shows of itself, and whom it trusts, as they were read.
type Credentials struct {
	Key         Text // the private key
	Chain       Text // its certificate, then the intermediate ones
	Authorities Text // the certificates that are trusted; the zero value: none are given
}

// Text is the content of a file or of a setting: PEM, or a PKCS12 store.
type Text struct {
	Source   string // where it stands, for sentences: a file's name, a setting's
	Text     string
	Password string // of the store, or of a key in PEM
}

// Loaded are credentials that can be used.
type Loaded struct {
	Own    tls.Certificate
	All    []tls.Certificate // Own first; a server chooses among them by the name that a client asks for (SNI)
	Source string            // where the certificate stands
	Roots  *x509.CertPool    // nil: no authorities are given
}

// ErrExpired says that a certificate has ended.
var ErrExpired = errors.New("the certificate has ended")

// Ends is when the certificate does.
func (l *Loaded) Ends() time.Time { return l.Own.Leaf.NotAfter }

func (l *Loaded) expired() error {
	if time.Now().Before(l.Ends()) {
		return nil
	}
	return fmt.Errorf("%w: that of %s on %s", ErrExpired, l.Source, l.Ends().Format(time.RFC3339))
}

// load reads credentials, and says what is wrong with them.
func (c *Credentials) load(ends End) (*Loaded, error) {
	all, err := c.all()
	if err != nil {
		return nil, err
	}
	for _, own := range all {
		for _, usage := range ends.usages {
			if allowed := own.Leaf.ExtKeyUsage; len(allowed) > 0 && !slices.Contains(allowed, usage) && !slices.Contains(allowed, x509.ExtKeyUsageAny) {
				return nil, fmt.Errorf("the certificate in %s is not for %s", c.Chain.Source, ends.needs)
			}
		}
	}
	l := &Loaded{Own: all[0], All: all, Source: c.Chain.Source}
	if c.Authorities != (Text{}) {
		l.Roots, err = c.Authorities.pool()
	}
	return l, err
}

// all are the certificates with their keys. PEM may have several keys, each with its certificate, in any order.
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
			return nil, fmt.Errorf("a certificate in %s can't be read: %w", c.Chain.Source, err)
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
			return nil, fmt.Errorf("key %d of %d in %s has no certificate in %s", i+1, len(keys), c.Key.Source, c.Chain.Source)
		}
		all = append(all, own)
	}
	return all, nil
}

// pairOf finds the certificate of a key in PEM.
func pairOf(key []byte, known []*x509.Certificate) (tls.Certificate, bool) {
	for _, leaf := range known {
		if own, err := tls.X509KeyPair(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Raw}), key); err == nil {
			own.Certificate = chainOf(leaf, known)
			return own, true
		}
	}
	return tls.Certificate{}, false
}

// own is the certificate with its key.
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
		return own, fmt.Errorf("the key in %s and the first certificate in %s make no pair: %w", c.Key.Source, c.Chain.Source, err)
	}
	return own, nil
}

// key is a private key in PEM, without its passphrase.
func (t *Text) key() ([]byte, error) {
	block, err := t.find("PRIVATE KEY")
	if err != nil {
		return nil, err
	}
	return t.open(block)
}

func (t *Text) open(block *pem.Block) ([]byte, error) {
	const without = "write it without: openssl pkey -in OLD -out NEW"
	switch {
	case strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
		return nil, fmt.Errorf("the key in %s has a passphrase in an old form; %s", t.Source, without)
	case !strings.HasPrefix(block.Type, "ENCRYPTED"):
		return pem.EncodeToMemory(block), nil
	case t.Password == "":
		return nil, fmt.Errorf("the key in %s has a passphrase; give it by ssl.key.password, or %s", t.Source, without)
	}
	key, err := pkcs8.ParsePKCS8PrivateKey(block.Bytes, []byte(t.Password))
	if err != nil {
		return nil, fmt.Errorf("the key in %s does not open by the passphrase that is given: %w", t.Source, err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// pool are the authorities that are trusted.
func (t *Text) pool() (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if t.isStore() {
		return pool, t.addStore(pool)
	}
	if _, err := t.find("CERTIFICATE"); err != nil {
		return nil, err
	}
	if !pool.AppendCertsFromPEM([]byte(t.Text)) {
		return nil, fmt.Errorf("no certificate in %s can be read", t.Source)
	}
	return pool, nil
}

// blocks are the PEM blocks of a kind.
func (t *Text) blocks(kind string) (all []*pem.Block) {
	for block, rest := pem.Decode([]byte(t.Text)); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, kind) {
			all = append(all, block)
		}
	}
	return all
}

// find looks for the first PEM block of a kind, and says what is there in its place.
func (t *Text) find(kind string) (*pem.Block, error) {
	if all := t.blocks(kind); len(all) > 0 {
		return all[0], nil
	}
	if strings.HasPrefix(t.Text, "\xfe\xed\xfe\xed") {
		return nil, fmt.Errorf("%s is a Java keystore (JKS), and PKCS12 or PEM is needed: "+
			"keytool -importkeystore -srckeystore %[1]s -destkeystore STORE.p12 -deststoretype PKCS12", t.Source)
	}
	return nil, fmt.Errorf("there is no %s in %s; it is read as PEM", strings.ToLower(kind), t.Source)
}
