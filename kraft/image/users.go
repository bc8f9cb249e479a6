package image

import (
	"iter"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/kraft/internal/ordered"
)

// User is an account that can authenticate with either protocol. A user has at least one credential. A disabled
// record without credentials is the tombstone of a removed user, and is visible only through Revoked.
type User struct {
	Name string
	// Credentials holds the user's SCRAM credentials, at most one per mechanism, sorted by mechanism.
	Credentials []scram.Credential
	// Password is the password, encrypted with a key that is not in the metadata (package passwords). It is empty if it
	// is not stored.
	Password scram.Secret
	// Disabled prevents the user from authenticating in any way, and from signing requests.
	Disabled bool
}

// Limits of a credential.
const (
	MaxSaltBytes   = 1024
	maxKeyBytes    = 64
	maxCredentials = 8
	// MaxPasswordBytes bounds an encrypted password.
	MaxPasswordBytes = 5 << 10
)

// Credential returns the user's credential for a mechanism.
func (u *User) Credential(m scram.Mechanism) (scram.Credential, bool) {
	for _, c := range u.Credentials {
		if c.Mechanism == m {
			return c, true
		}
	}
	return scram.Credential{}, false
}

// User finds a user by name.
func (i *Image) User(name string) (*User, bool) {
	if u, ok := i.users.Get(ordered.String(name)); ok && len(u.Credentials) > 0 {
		return u, true
	}
	return nil, false
}

// Revoked reports whether a user is disabled or has a tombstone. Certificates and tokens with its name are then
// rejected too.
func (i *Image) Revoked(name string) bool {
	u, ok := i.users.Get(ordered.String(name))
	return ok && u.Disabled
}

// LoginCredential returns the credential with which a user authenticates for a mechanism. A disabled user has none.
func (i *Image) LoginCredential(name string, m scram.Mechanism) (scram.Credential, bool) {
	if u, ok := i.User(name); ok && !u.Disabled {
		return u.Credential(m)
	}
	return scram.Credential{}, false
}

// Users yields every user, by name.
func (i *Image) Users() iter.Seq[*User] {
	return func(yield func(*User) bool) {
		for u := range i.users.Values() {
			if len(u.Credentials) > 0 && !yield(u) {
				return
			}
		}
	}
}

// RemoveUser removes a user.
func RemoveUser(name string) Removal { return Removal{KindUser, name} }

// Kind implements Record.
func (*User) Kind() Kind { return KindUser }

func (u *User) key() []byte { return []byte(u.Name) }

func (u *User) fields(e *enc.Codec) {
	enc.List(e, &u.Credentials, maxCredentials, func(c *scram.Credential) {
		enc.Uint(e, &c.Mechanism)
		enc.NonNegative(e, &c.Iterations)
		enc.String(e, &c.Salt, MaxSaltBytes)
		enc.String(e, &c.StoredKey, maxKeyBytes)
		enc.String(e, &c.ServerKey, maxKeyBytes)
	})
	if e.Version >= signerVersion {
		enc.String(e, &u.Password, MaxPasswordBytes)
	}
}
