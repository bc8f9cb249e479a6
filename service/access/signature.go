package access

import (
	"crypto/rand"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/service/fault"
)

// noSecret stands in for a missing password. No signature matches it, and verification takes the same time as for a
// real one.
var noSecret = rand.Text()

// Identify returns the principal of a remoting or gRPC request. accessKey is "" for an unsigned request, and verify
// reports whether a secret key produced the signature. If the listener does not require signatures, an invalid
// signature falls back to the connection's principal.
func (g *Guard) Identify(
	c authorizer.Client, accessKey string, verify func(secret string) bool,
) (principal string, err error) {
	if err := CheckUser(g.env.Image(), c.Principal); err != nil {
		return "", err
	}
	required := g.MustSign != nil && g.MustSign(c.Listener)
	if accessKey == "" {
		if !required || c.Principal != sasl.Anonymous {
			return c.Principal, nil
		}
		g.logBadSignature(c, accessKey, "the request is not signed", required)
		return "", fault.New(fault.Forbidden, "the request is not signed: configure the client with an access key "+
			"and a secret key (a user's name and password)")
	}
	secret, kept := g.secretOf(accessKey)
	if verify(secret) && kept {
		if err := CheckUser(g.env.Image(), "User:"+accessKey); err != nil {
			g.logBadSignature(c, accessKey, "the user is disabled", true)
			return "", err
		}
		return "User:" + accessKey, nil
	}
	reason := "the secret key does not match the user's password"
	if !kept {
		reason = "the user does not exist or has no password stored for signatures (duolog user add --rocketmq)"
	}
	g.logBadSignature(c, accessKey, reason, required)
	if !required {
		return c.Principal, nil
	}
	return "", fault.New(fault.Forbidden,
		"signature verification failed: user %q is not enabled for signing, or the secret key is wrong",
		fault.Clip(accessKey))
}

func (g *Guard) logBadSignature(c authorizer.Client, accessKey, reason string, rejected bool) {
	g.unsigned.Inc()
	if skipped, ok := g.badSignatures.Allow(g.env.Now()); ok {
		g.env.Log.Warn("signature verification failed", "access_key", fault.Clip(accessKey), "client", c.Address,
			"listener",
			c.Listener, "reason", reason, "rejected", rejected, "skipped", skipped)
	}
}

// secretOf returns a user's password, or noSecret if none is stored.
func (g *Guard) secretOf(accessKey string) (secret string, kept bool) {
	if user, ok := g.env.Image().User(accessKey); ok {
		if password, ok := g.Passwords.Open(user.Name, user.Password); ok {
			return password, true
		}
	}
	return noSecret, false
}
