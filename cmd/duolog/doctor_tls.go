package main

import (
	"context"
	"crypto/tls"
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

// lookAtNames looks whether a certificate is for the host by which clients are told to connect. Most refuse it otherwise.
func (v *visit) lookAtNames(ctx context.Context, l broker.Listener, address string) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	shown, err := admin.Certificate(ctx, address)
	if err != nil {
		return // it has just been reached; the next visit will tell
	}
	if err := shown.VerifyHostname(l.AdvertisedHost); err != nil {
		v.note(dubious, "listener "+l.Name+", certificate", "issue one with that host as its subjectAltName, or tell clients another host (advertised.listeners)",
			"clients that check it refuse it: %v", err)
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
