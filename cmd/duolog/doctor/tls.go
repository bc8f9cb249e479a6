package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/dial"
)

// securityOf returns the connection settings for a listener. Without TLS flags the certificate is not verified, because
// only reachability is being checked.
func (v *nodeCheck) securityOf(l config.Listener) (*admin.Security, error) {
	given, err := v.Dialer.Options.Security()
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

// checkChain verifies a listener's certificate chain as a client would.
func (v *nodeCheck) checkChain(ctx context.Context, l config.Listener, address string) {
	given, err := v.Dialer.Options.Security()
	if err != nil || !v.hasCertificate(l) {
		return
	}
	var chain []*x509.Certificate
	d := tls.Dialer{NetDialer: &net.Dialer{Timeout: dial.Timeout},
		Config: &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
			chain = s.PeerCertificates // received before the server requires a client certificate
			return nil
		}}}
	if conn, err := d.DialContext(ctx, "tcp", address); err == nil {
		_ = conn.Close() // probe connection
	}
	if len(chain) == 0 {
		return // the listener check reports the cause
	}
	var roots *x509.CertPool
	if given.TLS != nil {
		roots = given.TLS.RootCAs
	}
	is, message, remedy := evaluateChain(chain, l.AdvertisedHost, roots, time.Now())
	v.note(is, "listener "+l.Name+", certificate", remedy, "%s", message)
}

// hasCertificate reports whether a listener presents a certificate that clients may verify.
func (v *nodeCheck) hasCertificate(l config.Listener) bool {
	switch l.Protocol {
	case config.Controller:
		return false
	case config.RocketMQ, config.NameServer, config.GRPC:
		return v.settings["tls.server.certPath"] != "" ||
			v.settings["tls.server.mode"] == "enforcing" && v.settings["ssl.keystore.location"] != ""
	}
	return l.TLS
}

// evaluateChain returns the first problem that clients would report, quoting their error messages. Nil roots means the
// system's CAs.
func evaluateChain(
	chain []*x509.Certificate, host string, roots *x509.CertPool, now time.Time,
) (is Verdict, message, remedy string) {
	intermediates := x509.NewCertPool()
	for _, c := range chain {
		intermediates.AddCert(c)
		if now.Before(c.NotBefore) || now.After(c.NotAfter) {
			return Wrong,
				fmt.Sprintf(
					`%s is valid from %s to %s; clients report "validity check failed" or "certificate verify failed"`,
					c.Subject,
					c.NotBefore.UTC().Format(time.DateTime), c.NotAfter.UTC().Format(time.DateTime)),
				"replace the certificate; the node reloads it without a restart"
		}
	}
	if err := chain[0].VerifyHostname(host); err != nil {
		return Warning,
			fmt.Sprintf(`hostname verification fails: %v; Java clients report "No subject alternative names"`, err),
			"issue a certificate with that host as a subjectAltName, or advertise another host (advertised.listeners)"
	}
	const complaint = `"PKIX path building failed" or "certificate verify failed"`
	issuer := chain[len(chain)-1].Issuer
	switch _, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates,
		CurrentTime: now}); {
	case err == nil:
		return OK, "trusted and valid for " + host, ""
	case roots == nil:
		return OK, fmt.Sprintf("valid for %s; clients must trust %s, or they report %s (verify with --tls-ca)",
			host, issuer, complaint), ""
	default:
		return Warning, fmt.Sprintf("clients that use the CAs of --tls-ca report %s: %v", complaint, err),
			fmt.Sprintf("give clients the certificate of %s, or add it to the node's certificate file if it is an "+
				"intermediate CA", issuer)
	}
}

// checkCertificate checks the expiry of the node's certificate, if it has one.
func (v *nodeCheck) checkCertificate(values map[string]float64) {
	end, known := values["duolog_certificate_end_timestamp_seconds"]
	if !known {
		return
	}
	const soon = 30 * 24 * time.Hour
	ends := time.Unix(int64(end), 0)
	message := "the node's certificate is valid until " + ends.UTC().Format(time.DateOnly)
	const remedy = "replace the file named by ssl.keystore.location or tls.server.certPath; the node reloads it " +
		"without a restart"
	switch left := time.Until(ends); {
	case left <= 0:
		v.note(Wrong, "certificate", remedy, "%s; other nodes and verifying clients reject it", message)
	case left < soon:
		v.note(Warning, "certificate", remedy, "%s", message)
	default:
		v.note(OK, "certificate", "", "%s", message)
	}
}
