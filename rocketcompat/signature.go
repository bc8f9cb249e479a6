package rocketcompat

import (
	"crypto/rand"
	"crypto/subtle"
	"strings"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

// Clients of both ACL generations sign each request (AclClientRPCHook): the access key is a user's name, and the secret key the user's password. There
// is no login that would hold for the connection.

// noSecret is the secret of users who have none: no signature fits, and finding that out takes as long as with any other.
var noSecret = rand.Text()

// identify finds out who sends a request of the remoting protocol.
func (f *Front) identify(r *request) (err error) {
	accessKey, _ := r.Fields.Get(remoting.AccessKeyField)
	if accessKey == "" && remoting.RequestCode(r.Code) == remoting.GiveUpPort {
		return nil // another node of this machine asks, which is no user
	}
	r.principal, err = f.Identify(r.who(), accessKey, func(secret string) bool {
		given, _ := r.Fields.Get(remoting.SignatureField)
		return subtle.ConstantTimeCompare([]byte(r.Signature(secret)), []byte(strings.TrimSpace(given))) == 1
	})
	return err
}

// Identify returns the principal of a request, by either protocol. The access key is "" if it is not signed, and fits says whether a secret key has made
// its signature. Where nobody has to sign, a client whose signature does not fit is who its connection says.
func (f *Front) Identify(c authorizer.Client, accessKey string, fits func(secret string) bool) (principal string, err error) {
	required := f.mustSign(c.Listener)
	if accessKey == "" {
		if !required || c.Principal != wire.Anonymous {
			return c.Principal, nil
		}
		f.noteBadSignature(c, accessKey, "the request is not signed", required)
		return "", refuse(remoting.NoPermission, "the request is not signed: give the client an access key and a secret key, which are a user's name and password")
	}
	secret, kept := f.secretOf(accessKey)
	if fits(secret) && kept {
		return userPrincipal(accessKey), nil
	}
	why := "the secret key is not the user's password"
	if !kept {
		why = "there is no such user, the user is disabled, or no password is kept for signatures (duolog user add --rocketmq)"
	}
	f.noteBadSignature(c, accessKey, why, required)
	if !required {
		return c.Principal, nil
	}
	return "", refuse(remoting.NoPermission, "the signature does not fit: there is no user %q who may sign, or the secret key is another one", clip(accessKey))
}

func (f *Front) noteBadSignature(c authorizer.Client, accessKey, why string, refused bool) {
	f.counters.unsigned.Inc()
	if skipped, ok := f.badSignatures.Allow(f.now()); ok {
		f.log.Warn("a signature does not fit", "access_key", clip(accessKey), "client", c.Address, "listener", c.Listener, "why", why, "refused", refused, "skipped", skipped)
	}
}

// secretOf is a user's password, or noSecret if none is kept or the user is disabled.
func (f *Front) secretOf(accessKey string) (secret string, kept bool) {
	if user, ok := f.cluster.Image().User(accessKey); ok && !user.Disabled {
		if password, ok := f.passwords.Open(user.Name, user.Password); ok {
			return password, true
		}
	}
	return noSecret, false
}
