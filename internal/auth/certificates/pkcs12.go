package certificates

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

// isStore reports whether the text is a PKCS12 store (an ASN.1 sequence) rather than PEM.
func (t *Text) isStore() bool { return strings.HasPrefix(t.Text, "\x30") }

// keystore reads the single key of a store with its certificate chain. The store may hold the certificates in any
// order.
func (t *Text) keystore() (own tls.Certificate, err error) {
	key, first, others, err := pkcs12.DecodeChain([]byte(t.Text), t.Password)
	if err != nil {
		return own, t.storeError("ssl.keystore.password", err)
	}
	all := append(others, first)
	own.PrivateKey = key
	for _, c := range all {
		if isPair(key, c) {
			own.Leaf = c
		}
	}
	if own.Leaf == nil {
		return own, fmt.Errorf("%s has no certificate for its key", t.Source)
	}
	own.Certificate = chainOf(own.Leaf, all)
	return own, nil
}

// chainOf returns a certificate followed by its issuers.
func chainOf(leaf *x509.Certificate, all []*x509.Certificate) (chain [][]byte) {
	for c := leaf; c != nil && len(chain) < len(all); c = issuer(all, c) {
		chain = append(chain, c.Raw)
	}
	return chain
}

func isPair(key any, c *x509.Certificate) bool {
	signer, signs := key.(crypto.Signer)
	public, compares := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return signs && compares && public.Equal(signer.Public())
}

// issuer returns the certificate that signed c, or nil if it is missing or c is self-signed.
func issuer(all []*x509.Certificate, c *x509.Certificate) *x509.Certificate {
	for _, other := range all {
		if other != c && !bytes.Equal(c.RawSubject, c.RawIssuer) && bytes.Equal(other.RawSubject, c.RawIssuer) {
			return other
		}
	}
	return nil
}

// addStore adds the CAs of a trust store to a pool.
func (t *Text) addStore(pool *x509.CertPool) error {
	trusted, err := pkcs12.DecodeTrustStore([]byte(t.Text), t.Password)
	if err != nil {
		return t.storeError("ssl.truststore.password", err)
	}
	if len(trusted) == 0 {
		return fmt.Errorf("no certificate in %s", t.Source)
	}
	for _, c := range trusted {
		pool.AddCert(c)
	}
	return nil
}

// storeError describes why a store cannot be read. password is the name of the password setting.
func (t *Text) storeError(password string, err error) error {
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return fmt.Errorf("wrong password for PKCS12 store %s (%s)", t.Source, password)
	}
	return fmt.Errorf("%s is neither a valid PKCS12 store nor PEM: %w", t.Source, err)
}
