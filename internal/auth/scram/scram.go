// Package scram holds server-side SCRAM credentials (RFC 5802, RFC 7677), which can verify a password but cannot be
// used to authenticate.
//
//	salted, err := scram.Salted(scram.SHA256, password, salt, 4096)
//	c := scram.New(scram.SHA256, salt, salted, 4096)
//	c.Matches(password) // true
//
// The stored values have type Secret, which is hidden in logs, dumps and JSON.
package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
)

// Mechanism is a SCRAM mechanism, numbered as in Kafka's ScramMechanism. The numbers are persisted.
type Mechanism uint8

// Supported mechanisms.
const (
	SHA256 Mechanism = 1
	SHA512 Mechanism = 2
)

// The range of iteration counts that Kafka allows.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// String returns the SASL name of the mechanism.
func (m Mechanism) String() string {
	switch m {
	case SHA256:
		return "SCRAM-SHA-256"
	case SHA512:
		return "SCRAM-SHA-512"
	default:
		return fmt.Sprintf("SCRAM mechanism %d", uint8(m))
	}
}

// Hash returns the mechanism's hash function, or nil if the mechanism is unknown.
func (m Mechanism) Hash() func() hash.Hash {
	switch m {
	case SHA256:
		return sha256.New
	case SHA512:
		return sha512.New
	default:
		return nil
	}
}

// KeyBytes returns the length of the mechanism's keys, or 0 if the mechanism is unknown.
func (m Mechanism) KeyBytes() int {
	if h := m.Hash(); h != nil {
		return h().Size()
	}
	return 0
}

// Secret holds bytes that are never printed. Convert it explicitly to access them.
type Secret string

const hidden = "[hidden]"

// String hides the bytes, including in printed structs.
func (Secret) String() string { return hidden }

// GoString hides the bytes from %#v.
func (Secret) GoString() string { return hidden }

// MarshalText hides the bytes from JSON.
func (Secret) MarshalText() ([]byte, error) { return []byte(hidden), nil }

// Credential is the stored form of a password.
type Credential struct {
	Mechanism  Mechanism
	Iterations int32
	Salt       Secret
	StoredKey  Secret // hash of the client key, which verifies the client's proof
	ServerKey  Secret // proves to the client that the server has this credential
}

// New derives a credential from a salted password, the form in which clients set passwords.
func New(m Mechanism, salt, salted []byte, iterations int32) Credential {
	h := m.Hash()
	stored := h()
	stored.Write(sign(h, salted, "Client Key"))
	return Credential{
		Mechanism: m, Iterations: iterations, Salt: Secret(salt),
		StoredKey: Secret(stored.Sum(nil)), ServerKey: Secret(sign(h, salted, "Server Key")),
	}
}

// Salted hashes a password with a salt.
func Salted(m Mechanism, password string, salt []byte, iterations int32) ([]byte, error) {
	return pbkdf2.Key(m.Hash(), password, salt, int(iterations), m.KeyBytes())
}

// Matches reports whether password matches the credential, for mechanisms that send it in clear text. It takes
// milliseconds of CPU time.
func (c Credential) Matches(password string) bool {
	if c.Mechanism.Hash() == nil {
		return false
	}
	salted, err := Salted(c.Mechanism, password, []byte(c.Salt), c.Iterations)
	if err != nil {
		return false
	}
	return hmac.Equal([]byte(New(c.Mechanism, []byte(c.Salt), salted, c.Iterations).StoredKey), []byte(c.StoredKey))
}

func sign(h func() hash.Hash, key []byte, text string) []byte {
	mac := hmac.New(h, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}
