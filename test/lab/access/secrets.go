package access

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/duolog/duolog/internal/testing/authority"
)

// All clients authenticate as user. root sets up the RocketMQ ACLs.
const (
	user       = "alice"
	root       = "root"
	rootSecret = "root-password"
)

var passwords = map[string]string{right: "present-password", wrong: "guessed-password", expired: "replaced-password"}

// secrets holds the credentials of brokers and clients. Client secrets are keyed by credential kind.
type secrets struct {
	authority, node, keySet string // file paths
	certificates, tokens    map[string]string
}

func (s *secrets) of(mechanism string) map[string]string {
	switch mechanism {
	case certificate:
		return s.certificates
	case oauthBearer:
		return s.tokens
	}
	return passwords
}

func newSecrets(dir string) (*secrets, error) {
	s := &secrets{authority: filepath.Join(dir, "ca.pem"), keySet: filepath.Join(dir, "keys.json")}
	return s, errors.Join(s.issueCertificates(dir), s.issueTokens())
}

func (s *secrets) issueCertificates(dir string) error {
	ca, err := authority.New("shop")
	namesake, also := authority.New("shop") // same name: clients send a certificate only if the broker lists its CA
	if err = errors.Join(err, also); err != nil {
		return err
	}
	issue := func(by *authority.Authority, file, name string, lasts time.Duration) string {
		file = filepath.Join(dir, file+".pem")
		issued, key, issuing := by.Issue(name, "127.0.0.1", time.Now().Add(lasts))
		err = errors.Join(err, issuing, os.WriteFile(file, []byte(key+issued), 0o600))
		return file
	}
	s.node = issue(ca, "node", "node", time.Hour)
	s.certificates = map[string]string{
		right: issue(ca, right, user, time.Hour), wrong: issue(namesake, wrong, user, time.Hour),
		expired: issue(ca, expired, user, -time.Hour),
	}
	return errors.Join(err, os.WriteFile(s.authority, []byte(ca.PEM), 0o600))
}

func (s *secrets) issueTokens() error {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	other, also := rsa.GenerateKey(rand.Reader, 2048)
	if err = errors.Join(err, also); err != nil {
		return err
	}
	b64 := base64.RawURLEncoding.EncodeToString
	issue := func(by *rsa.PrivateKey, lasts time.Duration) string {
		claims := fmt.Appendf(nil, `{"sub":%q,"iss":"shop","aud":"kafka","iat":%d,"exp":%d}`, user,
			time.Now().Add(-2*time.Hour).Unix(), time.Now().Add(lasts).Unix())
		signed := b64([]byte(`{"alg":"RS256","kid":"1"}`)) + "." + b64(claims)
		sum := sha256.Sum256([]byte(signed))
		signature, signing := rsa.SignPKCS1v15(nil, by, crypto.SHA256, sum[:])
		err = errors.Join(err, signing)
		return signed + "." + b64(signature)
	}
	s.tokens = map[string]string{
		right: issue(key, time.Hour), wrong: issue(other, time.Hour), expired: issue(key, -time.Hour),
	}
	return errors.Join(err, os.WriteFile(s.keySet,
		fmt.Appendf(nil, `{"keys":[{"kty":"RSA","kid":"1","n":"%s","e":"AQAB"}]}`, b64(key.N.Bytes())), 0o600))
}
