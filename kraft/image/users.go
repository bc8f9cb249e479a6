package image

import (
	"iter"
	"math"

	"github.com/duolog/duolog/internal/scram"
	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/kraft/internal/ordered"
)

// User is somebody who can log in, of either protocol. Without a credential there is no user.
type User struct {
	Name string
	// Credentials has what is kept of the user's passwords, at most one for each mechanism, by mechanism.
	Credentials []scram.Credential
	// Password is the password itself, encrypted by a key that the metadata does not have (package passwords). Empty: it is not kept.
	Password scram.Secret
	// Disabled keeps the user from logging in and from signing.
	Disabled bool
}

// Bounds of a credential.
const (
	MaxSaltBytes   = 1024
	maxKeyBytes    = 64
	maxCredentials = 8
	// MaxPasswordBytes bounds an encrypted password.
	MaxPasswordBytes = 5 << 10
)

// Credential finds what is kept for a mechanism.
func (u *User) Credential(m scram.Mechanism) (scram.Credential, bool) {
	for _, c := range u.Credentials {
		if c.Mechanism == m {
			return c, true
		}
	}
	return scram.Credential{}, false
}

// User finds a user by name.
func (i *Image) User(name string) (*User, bool) { return i.users.Get(ordered.String(name)) }

// LoginCredential finds what a user logs in by with a mechanism. One who is disabled has none.
func (i *Image) LoginCredential(name string, m scram.Mechanism) (scram.Credential, bool) {
	if u, ok := i.User(name); ok && !u.Disabled {
		return u.Credential(m)
	}
	return scram.Credential{}, false
}

// Users yields every user, by name.
func (i *Image) Users() iter.Seq[*User] { return i.users.Values() }

// RemoveUser removes a user.
func RemoveUser(name string) Removal { return Removal{KindUser, name} }

// Kind says what the record is about.
func (*User) Kind() Kind { return KindUser }

func (u *User) key() []byte { return []byte(u.Name) }

func encodeUser(w *enc.Writer, u *User) {
	w.Uint(uint64(len(u.Credentials)))
	for _, c := range u.Credentials {
		w.Uint(uint64(c.Mechanism))
		w.Int(int64(c.Iterations))
		w.String(string(c.Salt))
		w.String(string(c.StoredKey))
		w.String(string(c.ServerKey))
	}
}

func decodeUser(name string, r *enc.Reader) *User {
	u := &User{Name: name}
	for range r.Count(maxCredentials) {
		u.Credentials = append(u.Credentials, scram.Credential{
			Mechanism: scram.Mechanism(r.Uint(math.MaxUint8)), Iterations: int32(r.Int(0, math.MaxInt32)),
			Salt: scram.Secret(r.String(MaxSaltBytes)), StoredKey: scram.Secret(r.String(maxKeyBytes)), ServerKey: scram.Secret(r.String(maxKeyBytes)),
		})
	}
	return u
}
