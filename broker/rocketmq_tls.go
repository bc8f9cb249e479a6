package broker

import (
	"crypto/tls"
	"fmt"
)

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
	permissive = "permissive" // TLS is optional
	enforcing  = "enforcing"  // TLS is required
	disabled   = "disabled"   // TLS is not accepted
)

func (o *Options) secureRocketMQ(l Listener) (*clientTLS, error) {
	r := &o.RocketMQTLS
	if r.Mode == disabled {
		return nil, nil
	}
	t := r.TLS
	switch {
	case t.Keystore != "" && t.KeyFile == "" || t.Keystore == "" && t.KeyFile != "":
		return nil, fmt.Errorf("listener %s: tls.server.certPath and tls.server.keyPath must be set together", l.Name)
	case r.CheckClients && t.Truststore == "":
		return nil, fmt.Errorf(
			"listener %s: tls.server.authClient is true, but no CA is configured: set tls.server.trustCertPath", l.Name)
	}
	all := o.tlsOf(l)
	if t.Keystore == "" {
		t.Keystore, t.KeystorePassword, t.KeyPassword, t.Key, t.Chain = all.Keystore, all.KeystorePassword,
			all.KeyPassword, all.Key, all.Chain
	}
	t.Versions, t.Ciphers, t.Principals = all.Versions, all.Ciphers, all.Principals
	clientAuth := map[string]tls.ClientAuthType{clientAuthRequested: tls.RequestClientCert,
		clientAuthRequired: tls.RequireAnyClientCert}[t.ClientAuth]
	if r.CheckClients {
		clientAuth = map[string]tls.ClientAuthType{clientAuthRequested: tls.VerifyClientCertIfGiven,
			clientAuthRequired: tls.RequireAndVerifyClientCert}[t.ClientAuth]
	}
	secured, err := o.newClientTLS(l, &t, clientAuth)
	if err != nil {
		return nil, err
	}
	secured.optional = r.Mode != enforcing
	return secured, nil
}
