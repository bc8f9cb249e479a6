package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker"
)

// webOf is an HTTP listener's address as a URL.
func webOf(l broker.Listener, address string) string {
	if l.TLS {
		return "https://" + address
	}
	return address
}

// securityOf is how clients of a listener connect. Who names no authorities wants to know whether it answers, and not whether it is trusted here.
func (v *visit) securityOf(l broker.Listener) (*admin.Security, error) {
	given, err := v.security()
	if err != nil {
		return nil, err
	}
	switch {
	case !l.TLS:
		given.TLS = nil
	case given.TLS == nil:
		given.TLS = &tls.Config{InsecureSkipVerify: true}
	}
	if !l.SASL {
		given.User = ""
	}
	return given, nil
}

// lookAtChain looks at the certificates that clients of a listener are shown, as a client does.
func (v *visit) lookAtChain(ctx context.Context, l broker.Listener, address string) {
	given, err := v.security()
	if err != nil || !v.showsCertificate(l) {
		return
	}
	var chain []*x509.Certificate
	d := tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
		chain = s.PeerCertificates // they come before the listener asks for one of ours
		return nil
	}}}
	if conn, err := d.DialContext(ctx, "tcp", address); err == nil {
		_ = conn.Close() // it was only looked at
	}
	if len(chain) == 0 {
		return // the listener's own finding says why
	}
	var roots *x509.CertPool
	if given.TLS != nil {
		roots = given.TLS.RootCAs
	}
	is, says, mend := judgeChain(chain, l.AdvertisedHost, roots, time.Now())
	v.note(is, "listener "+l.Name+", certificate", mend, "%s", says)
}

// showsCertificate says whether a listener has a certificate that clients may check.
func (v *visit) showsCertificate(l broker.Listener) bool {
	switch l.Protocol {
	case broker.Controller:
		return false
	case broker.RocketMQ, broker.NameServer, broker.GRPC:
		return v.settings["tls.server.certPath"] != "" || v.settings["tls.server.mode"] == "enforcing" && v.settings["ssl.keystore.location"] != ""
	}
	return l.TLS
}

// judgeChain says what clients will complain about first, in their own words. Roots are nil for the system's.
func judgeChain(chain []*x509.Certificate, host string, roots *x509.CertPool, now time.Time) (is verdict, says, mend string) {
	between := x509.NewCertPool()
	for _, c := range chain {
		between.AddCert(c)
		if now.Before(c.NotBefore) || now.After(c.NotAfter) {
			return wrong, fmt.Sprintf(`%s is valid from %s to %s; clients say "validity check failed" or "certificate verify failed"`, c.Subject,
				c.NotBefore.UTC().Format(time.DateTime), c.NotAfter.UTC().Format(time.DateTime)), "replace the certificate; the node takes the new one without a restart"
		}
	}
	if err := chain[0].VerifyHostname(host); err != nil {
		return dubious, fmt.Sprintf(`clients that check it refuse it: %v; Java's say "No subject alternative names"`, err),
			"issue one with that host as its subjectAltName, or tell clients another host (advertised.listeners)"
	}
	const complaint = `"PKIX path building failed" or "certificate verify failed"`
	issuer := chain[len(chain)-1].Issuer
	switch _, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, CurrentTime: now}); {
	case err == nil:
		return well, "it is trusted and for " + host, ""
	case roots == nil:
		return well, fmt.Sprintf("it is for %s; clients have to trust %s, or they say %s (--tls-ca checks that)", host, issuer, complaint), ""
	default:
		return dubious, fmt.Sprintf("clients with the authorities of --tls-ca say %s: %v", complaint, err),
			fmt.Sprintf("give clients the certificate of %s, or add it to the node's file if it is an intermediate one", issuer)
	}
}

// lookAtCertificate looks at what the node shows others, where connections are secured.
func (v *visit) lookAtCertificate(values map[string]float64) {
	end, known := values["duolog_certificate_end_timestamp_seconds"]
	if !known {
		return
	}
	const soon = 30 * 24 * time.Hour
	ends := time.Unix(int64(end), 0)
	says := "what it shows others ends on " + ends.UTC().Format(time.DateOnly)
	const mend = "replace the file that ssl.keystore.location or tls.server.certPath names; the node takes the new one without a restart"
	switch left := time.Until(ends); {
	case left <= 0:
		v.note(wrong, "certificate", mend, "%s; other nodes refuse it, and clients that check it", says)
	case left < soon:
		v.note(dubious, "certificate", mend, "%s", says)
	default:
		v.note(well, "certificate", "", "%s", says)
	}
}
