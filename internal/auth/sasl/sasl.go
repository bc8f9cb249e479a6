// Package sasl implements the server side of PLAIN (RFC 4616), SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677),
// and OAUTHBEARER (RFC 7628).
//
//	x := sasl.Begin("SCRAM-SHA-256", users)
//	for x.User() == "" {
//		response, err := x.Next(<-client)
//		if err != nil {
//			return err // the client learns only that authentication failed
//		}
//		client <- response
//	}
//
// The package does no I/O and treats client messages as untrusted. Within the lifetime of a process, neither its
// responses nor their timing reveal whether a user exists.
package sasl

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/duolog/duolog/internal/auth/scram"
)

// Anonymous is the principal of a client that has not authenticated, in any protocol.
const Anonymous = "User:ANONYMOUS"

// Plain is the mechanism that sends the password in clear text.
const Plain = "PLAIN"

// Mechanisms returns all supported mechanisms.
func Mechanisms() []string {
	return []string{scram.SHA256.String(), scram.SHA512.String(), Plain, OAuthBearer}
}

// Users looks up a user's stored credential.
type Users func(user string, m scram.Mechanism) (scram.Credential, bool)

// Has reports whether a user has a credential for any mechanism.
func (u Users) Has(user string) bool {
	_, known := u(user, scram.SHA256)
	if !known {
		_, known = u(user, scram.SHA512)
	}
	return known
}

// Exchange is one authentication attempt.
type Exchange interface {
	// Next processes a client message and returns the response. An error ends the exchange.
	Next(message []byte) (response []byte, err error)
	// User returns the authenticated user, or "" until authentication succeeds.
	User() string
}

// Causes of authentication failure. They may be logged but must not be sent to clients.
var (
	ErrMessage  = errors.New("malformed SASL message")
	ErrPassword = errors.New("invalid username or password")
	ErrIdentity = errors.New("authorization identity differs from the authenticated user")
)

// Rejection is a failure reason that may be sent to the client.
type Rejection string

// Error returns the reason.
func (r Rejection) Error() string { return string(r) }

// ClientMessage returns the error message that a client receives for a failed authentication.
func ClientMessage(err error, mechanism string) string {
	if rejection, ok := errors.AsType[Rejection](err); ok {
		return string(rejection)
	}
	if mechanism == OAuthBearer {
		return "authentication with " + mechanism + " failed: invalid token"
	}
	return "authentication with " + mechanism + " failed: invalid username or password"
}

// Reject returns an exchange that always fails with the given reason.
func Reject(reason string) Exchange { return rejectingExchange(reason) }

type rejectingExchange string

func (r rejectingExchange) Next([]byte) ([]byte, error) { return nil, Rejection(r) }
func (r rejectingExchange) User() string                { return "" }

// Begin starts an exchange for a password mechanism. It returns nil if the mechanism is unknown.
func Begin(mechanism string, users Users) Exchange {
	switch mechanism {
	case Plain:
		return &plain{users: users}
	case scram.SHA256.String():
		return &scramExchange{users: users, mechanism: scram.SHA256}
	case scram.SHA512.String():
		return &scramExchange{users: users, mechanism: scram.SHA512}
	default:
		return nil
	}
}

// maxName limits the length of user names.
const maxName = 255

func isName(user string) bool {
	return user != "" && len(user) <= maxName && utf8.ValidString(user) && !strings.ContainsRune(user, 0)
}

// decoyKey derives this process's decoy credentials.
var decoyKey = func() []byte {
	key := make([]byte, sha256.Size)
	_, _ = rand.Read(key) // it never fails
	return key
}()

// find returns a user's credential or, for an unknown user, a decoy that looks real but matches no password.
func find(users Users, user string, m scram.Mechanism) (c scram.Credential, known bool) {
	c, known = users(user, m)
	if known {
		return c, true
	}
	salt := hmac.New(sha256.New, decoyKey)
	salt.Write([]byte(m.String() + user))
	return scram.New(m, salt.Sum(nil)[:saltBytes], decoyKey, scram.MinIterations), false
}

// passwordError returns ErrPassword with the user name, for the log.
func passwordError(user string) error { return fmt.Errorf("%w: user %.64q", ErrPassword, user) }

// saltBytes is the usual length of a salt.
const saltBytes = 24

// plain is a PLAIN exchange: one message with the authorization identity, the user and the password.
type plain struct {
	users Users
	user  string
}

func (p *plain) User() string { return p.user }

func (p *plain) Next(message []byte) ([]byte, error) {
	parts := strings.Split(string(message), "\x00")
	if len(parts) != 3 || !isName(parts[1]) || parts[2] == "" {
		return nil, ErrMessage
	}
	identity := parts[0]
	user := parts[1]
	password := parts[2]
	c, known := find(p.users, user, scram.SHA256)
	if !known {
		if other, knownToo := p.users(user, scram.SHA512); knownToo {
			c, known = other, true
		}
	}
	if !c.Matches(password) || !known {
		return nil, passwordError(user)
	}
	if identity != "" && identity != user {
		return nil, ErrIdentity
	}
	p.user = user
	return nil, nil
}
