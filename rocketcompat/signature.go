package rocketcompat

import (
	"crypto/rand"
	"crypto/subtle"
	"strings"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

// Clients of RocketMQ ACL 1.0 and 2.0 sign each request (AclClientRPCHook). The access key is a user name, and the
// secret key is the user's password. There is no connection-level authentication.

// noSecret stands in for a missing password. No signature matches it, and verification takes the same time as for a
// real one.
var noSecret = rand.Text()

// identify authenticates a remoting request.
func (f *Front) identify(r *request) (err error) {
	accessKey, _ := r.Fields.Get(remoting.AccessKeyField)
	if accessKey == "" && remoting.RequestCode(r.Code) == remoting.ReleasePort {
		return nil // sent by another node on this machine, not by a user
	}
	r.principal, err = f.Identify(r.authClient(), accessKey, func(secret string) bool {
		given, _ := r.Fields.Get(remoting.SignatureField)
		return subtle.ConstantTimeCompare([]byte(r.Signature(secret)), []byte(strings.TrimSpace(given))) == 1
	})
	return err
}

// Identify returns the principal of a remoting or gRPC request. accessKey is "" for an unsigned request, and verify
// reports whether a secret key produced the signature. If the listener does not require signatures, an invalid
// signature falls back to the connection's principal.
func (f *Front) Identify(
	c authorizer.Client, accessKey string, verify func(secret string) bool,
) (principal string, err error) {
	required := f.mustSign(c.Listener)
	if accessKey == "" {
		if !required || c.Principal != wire.Anonymous {
			return c.Principal, nil
		}
		f.logBadSignature(c, accessKey, "the request is not signed", required)
		return "", reject(remoting.NoPermission, "the request is not signed: configure the client with an access key "+
			"and a secret key (a user's name and password)")
	}
	secret, kept := f.secretOf(accessKey)
	if verify(secret) && kept {
		return userPrincipal(accessKey), nil
	}
	reason := "the secret key does not match the user's password"
	if !kept {
		reason = "the user does not exist, is disabled, or has no password stored for signatures (duolog user add " +
			"--rocketmq)"
	}
	f.logBadSignature(c, accessKey, reason, required)
	if !required {
		return c.Principal, nil
	}
	return "", reject(remoting.NoPermission,
		"signature verification failed: user %q is not enabled for signing, or the secret key is wrong",
		clip(accessKey))
}

func (f *Front) logBadSignature(c authorizer.Client, accessKey, reason string, rejected bool) {
	f.counters.unsigned.Inc()
	if skipped, ok := f.badSignatures.Allow(f.now()); ok {
		f.log.Warn("signature verification failed", "access_key", clip(accessKey), "client", c.Address, "listener",
			c.Listener, "reason", reason, "rejected", rejected, "skipped", skipped)
	}
}

// secretOf returns a user's password, or noSecret if none is stored or the user is disabled.
func (f *Front) secretOf(accessKey string) (secret string, kept bool) {
	if user, ok := f.cluster.Image().User(accessKey); ok && !user.Disabled {
		if password, ok := f.passwords.Open(user.Name, user.Password); ok {
			return password, true
		}
	}
	return noSecret, false
}
