package certificates

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"time"
)

const (
	// caYears is the validity period of a generated CA.
	caYears = 10
	// backdate makes a new certificate valid on machines whose clocks are behind.
	backdate = time.Hour
)

// NewCA generates a CA certificate and its key, both as PEM. The name is unique, because clients select a CA by name.
func NewCA(now time.Time) (certificate, key []byte, err error) {
	return generate(&x509.Certificate{
		Subject:   pkix.Name{CommonName: "duolog node CA " + rand.Text()[:8]},
		NotBefore: now.Add(-backdate), NotAfter: now.AddDate(caYears, 0, 0),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}, nil)
}

// Issuer is a CA that signs node certificates.
type Issuer struct {
	certificate *x509.Certificate
	key         crypto.PrivateKey
}

// ParseIssuer returns the CA that a PEM key belongs to. During a rotation, certificates contains several CAs.
func ParseIssuer(certificates, key []byte) (*Issuer, error) {
	err := errors.New("no PEM certificate found")
	for block, rest := pem.Decode(certificates); block != nil; block, rest = pem.Decode(rest) {
		var pair tls.Certificate
		if pair, err = tls.X509KeyPair(pem.EncodeToMemory(block), key); err != nil {
			continue
		}
		if !pair.Leaf.IsCA {
			return nil, fmt.Errorf("%s is not a CA certificate", pair.Leaf.Subject)
		}
		return &Issuer{pair.Leaf, pair.PrivateKey}, nil
	}
	return nil, err
}

// Issue returns the PEM key and certificate of a node with the given host names or IP addresses. The certificate
// expires after the given number of days, or with the CA if that is earlier.
func (i *Issuer) Issue(hosts []string, now time.Time, days int) (keystore []byte, expiry time.Time, err error) {
	expiry = i.certificate.NotAfter
	if expiry.Before(now) {
		return nil, expiry, fmt.Errorf("the CA certificate expired on %s", expiry.Format(time.DateOnly))
	}
	if wanted := now.AddDate(0, 0, days); wanted.Before(expiry) {
		expiry = wanted
	}
	const maxCommonName = 64 // RFC 5280
	c := forHosts(hosts)
	c.Subject.CommonName = hosts[0][:min(len(hosts[0]), maxCommonName)]
	c.NotBefore = now.Add(-backdate)
	c.NotAfter = expiry
	c.BasicConstraintsValid = true
	c.ExtKeyUsage = ServersAndClients.usages
	certificate, key, err := generate(c, i)
	return append(key, certificate...), expiry, err
}

// forHosts returns a certificate template for host names or IP addresses.
func forHosts(hosts []string) *x509.Certificate {
	c := &x509.Certificate{KeyUsage: x509.KeyUsageDigitalSignature}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	return c
}

// generate creates a key and its certificate, both as PEM. The certificate is self-signed if issuer is nil.
func generate(template *x509.Certificate, issuer *Issuer) (certificate, key []byte, err error) {
	secret, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if issuer == nil {
		issuer = &Issuer{template, secret}
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, issuer.certificate, &secret.PublicKey, issuer.key)
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(secret)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}
