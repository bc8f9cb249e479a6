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

// isStore tells a PKCS12 store, which is a sequence of ASN.1, from PEM.
func (t *Text) isStore() bool { return strings.HasPrefix(t.Text, "\x30") }

// keystore reads the one key of a store, with its certificate and those that lead to its authority. A store has them in any order.
func (t *Text) keystore() (own tls.Certificate, err error) {
	key, first, others, err := pkcs12.DecodeChain([]byte(t.Text), t.Password)
	if err != nil {
		return own, t.closed("ssl.keystore.password", err)
	}
	all := append(others, first)
	own.PrivateKey = key
	for _, c := range all {
		if isPair(key, c) {
			own.Leaf = c
		}
	}
	if own.Leaf == nil {
		return own, fmt.Errorf("the key in %s has no certificate there", t.Source)
	}
	own.Certificate = chainOf(own.Leaf, all)
	return own, nil
}

// chainOf is a certificate and those that lead to its authority.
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

// issuer finds the certificate that c was signed with, nil if it is not there or c is its own.
func issuer(all []*x509.Certificate, c *x509.Certificate) *x509.Certificate {
	for _, other := range all {
		if other != c && !bytes.Equal(c.RawSubject, c.RawIssuer) && bytes.Equal(other.RawSubject, c.RawIssuer) {
			return other
		}
	}
	return nil
}

// addStore adds the authorities of a store to a pool.
func (t *Text) addStore(pool *x509.CertPool) error {
	trusted, err := pkcs12.DecodeTrustStore([]byte(t.Text), t.Password)
	if err != nil {
		return t.closed("ssl.truststore.password", err)
	}
	if len(trusted) == 0 {
		return fmt.Errorf("there is no certificate in %s", t.Source)
	}
	for _, c := range trusted {
		pool.AddCert(c)
	}
	return nil
}

// closed says why a store can't be read.
func (t *Text) closed(password string, err error) error {
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return fmt.Errorf("%s is a PKCS12 store that does not open by the password that is given (%s)", t.Source, password)
	}
	return fmt.Errorf("%s can't be read as a PKCS12 store, and is no PEM: %w", t.Source, err)
}
