// Package passwords encrypts passwords that must be stored recoverably, because verifying a signature requires the
// secret that made it.
//
//	keys, err := passwords.Read(file)
//	sealed := keys.Seal("alice", "pencil") // safe to store in metadata and backups
//	password, ok := keys.Open("alice", sealed)
//
// The operator supplies the keys in a file on each node. The first line is the encryption key; later lines are older
// keys, used only for decryption. To rotate a key, add a new first line on all nodes and set the passwords again before
// removing the old line.
package passwords

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/duolog/duolog/internal/auth/scram"
)

const (
	minKeyBytes = 16
	maxKeys     = 16
	keyBytes    = 32 // AES-256

	// version is the first byte of an encrypted password.
	version = 1
	purpose = "duolog: passwords of users"
)

// Keys encrypts and decrypts passwords. The zero value has no keys.
type Keys struct{ ciphers []cipher.AEAD }

// Read parses a key file, with one key per line.
func Read(text []byte) (*Keys, error) {
	k := &Keys{}
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		switch {
		case len(line) == 0:
			continue
		case len(line) < minKeyBytes:
			return nil, fmt.Errorf("key is %d bytes long, must be at least %d", len(line), minKeyBytes)
		case len(k.ciphers) == maxKeys:
			return nil, fmt.Errorf("more than %d keys", maxKeys)
		}
		derived, err := hkdf.Key(sha256.New, line, nil, purpose, keyBytes)
		if err != nil {
			return nil, err
		}
		block, err := aes.NewCipher(derived)
		if err != nil {
			return nil, err
		}
		sealing, err := cipher.NewGCMWithRandomNonce(block)
		if err != nil {
			return nil, err
		}
		k.ciphers = append(k.ciphers, sealing)
	}
	if len(k.ciphers) == 0 {
		return nil, errors.New("no key in the file")
	}
	return k, nil
}

// Seal encrypts a user's password. Equal passwords produce different ciphertexts.
func (k *Keys) Seal(user, password string) scram.Secret {
	return scram.Secret(k.ciphers[0].Seal([]byte{version}, nil, []byte(password), []byte(user)))
}

// Open decrypts a user's password. It returns false if it was sealed with an unknown key or for another user.
func (k *Keys) Open(user string, kept scram.Secret) (password string, ok bool) {
	sealed, ok := strings.CutPrefix(string(kept), string([]byte{version}))
	if !ok || k == nil {
		return "", false
	}
	for _, c := range k.ciphers {
		if clear, err := c.Open(nil, nil, []byte(sealed), []byte(user)); err == nil {
			return string(clear), true
		}
	}
	return "", false
}
