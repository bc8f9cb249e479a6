// Package sasl checks logins: PLAIN (RFC 4616), SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677), and OAUTHBEARER (RFC 7628), as a server.
//
//	x := sasl.Begin("SCRAM-SHA-256", users)
//	for x.User() == "" {
//		answer, err := x.Next(<-client)
//		if err != nil {
//			return err // the client is told nothing but that it failed
//		}
//		client <- answer
//	}
//
// It knows nothing of connections, and the bytes of clients that it reads may be anything. Whether a user exists shows neither in its answers nor in
// the time that they take, as long as the process lives.
package sasl

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/duolog/duolog/internal/scram"
)

// Plain is the mechanism by which a password comes in clear.
const Plain = "PLAIN"

// Mechanisms are all that are served.
func Mechanisms() []string {
	return []string{scram.SHA256.String(), scram.SHA512.String(), Plain, OAuthBearer}
}

// Users finds what is kept of a user's password.
type Users func(user string, m scram.Mechanism) (scram.Credential, bool)

// Has says whether a user has a password, for any mechanism.
func (u Users) Has(user string) bool {
	_, known := u(user, scram.SHA256)
	if !known {
		_, known = u(user, scram.SHA512)
	}
	return known
}

// Exchange is one login.
type Exchange interface {
	// Next takes a message of the client's and returns the answer. After an error there is no next one.
	Next(message []byte) (answer []byte, err error)
	// User is who has logged in, "" until that is so.
	User() string
}

// Why a login fails. Logs may say so, and clients may not hear it.
var (
	ErrMessage  = errors.New("the message can't be understood")
	ErrPassword = errors.New("there is no such user, or the password is another one")
	ErrIdentity = errors.New("the client wants to be somebody else than who logs in")
)

// Refusal is a reason that the client may hear, too.
type Refusal string

// Error returns the reason.
func (r Refusal) Error() string { return string(r) }

// Told is what a client hears of a login that has failed.
func Told(err error, mechanism string) string {
	if refusal := Refusal(""); errors.As(err, &refusal) {
		return string(refusal)
	}
	if mechanism == OAuthBearer {
		return "the login by " + mechanism + " has failed: the token is refused"
	}
	return "the login by " + mechanism + " has failed: there is no such user, or the password is another one"
}

// Refuse is a login that fails with a reason, whatever the client says.
func Refuse(why string) Exchange { return refused(why) }

type refused string

func (r refused) Next([]byte) ([]byte, error) { return nil, Refusal(r) }
func (r refused) User() string                { return "" }

// Begin begins a login by a mechanism with a password, nil if there is none of this name.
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

// maxName bounds the names of users.
const maxName = 255

func isName(user string) bool {
	return user != "" && len(user) <= maxName && utf8.ValidString(user) && !strings.ContainsRune(user, 0)
}

// decoyKey makes the decoys of this process.
var decoyKey = func() []byte {
	key := make([]byte, sha256.Size)
	_, _ = rand.Read(key) // it never fails
	return key
}()

// find returns a user's credential, or one of nobody that looks as any other and fits no password.
func find(users Users, user string, m scram.Mechanism) (c scram.Credential, known bool) {
	if c, known = users(user, m); known {
		return c, true
	}
	salt := hmac.New(sha256.New, decoyKey)
	salt.Write([]byte(m.String() + user))
	return scram.New(m, salt.Sum(nil)[:saltBytes], decoyKey, scram.MinIterations), false
}

// wrong is for the log.
func wrong(user string) error { return fmt.Errorf("%w: user %.64q", ErrPassword, user) }

// saltBytes is the usual length of a salt.
const saltBytes = 24

// plain is a login by PLAIN: one message with who the client wants to be, who logs in, and the password.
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
	identity, user, password := parts[0], parts[1], parts[2]
	c, known := find(p.users, user, scram.SHA256)
	if !known {
		if other, knownToo := p.users(user, scram.SHA512); knownToo {
			c, known = other, true
		}
	}
	if !c.Matches(password) || !known {
		return nil, wrong(user)
	}
	if identity != "" && identity != user {
		return nil, ErrIdentity
	}
	p.user = user
	return nil, nil
}
