package sasl

import (
	"crypto/hmac"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/duolog/duolog/internal/auth/scram"
)

// scramExchange is a SCRAM exchange: the client sends its name, receives salt and iteration count, and proves that it
// knows the password.
type scramExchange struct {
	users     Users
	mechanism scram.Mechanism

	name       string
	known      bool
	credential scram.Credential
	binding    string // the GS2 header, which the client must repeat
	nonce      string // client nonce followed by server nonce
	exchanged  string // the AuthMessage so far; "" before the first message
	user       string
}

func (x *scramExchange) User() string { return x.user }

func (x *scramExchange) Next(message []byte) ([]byte, error) {
	if x.exchanged == "" {
		return x.first(string(message))
	}
	return x.last(string(message))
}

// first reads "n,[a=IDENTITY],n=NAME,r=NONCE[,extensions]".
func (x *scramExchange) first(message string) ([]byte, error) {
	parts := strings.SplitN(message, ",", 3)
	if len(parts) != 3 || parts[0] != "n" && parts[0] != "y" { // "p" requests channel binding, which is unsupported
		return nil, ErrMessage
	}
	fields := strings.Split(parts[2], ",")
	if len(fields) < 2 {
		return nil, ErrMessage
	}
	name, named := strings.CutPrefix(fields[0], "n=")
	nonce, once := strings.CutPrefix(fields[1], "r=")
	user, legible := unescape(name)
	if !named || !once || !legible || !isName(user) || !isNonce(nonce) {
		return nil, ErrMessage
	}
	if identity, hasIdentity := strings.CutPrefix(parts[1], "a="); hasIdentity {
		if other, legible := unescape(identity); !legible || other != user {
			return nil, ErrIdentity
		}
	} else if parts[1] != "" {
		return nil, ErrMessage
	}
	x.name = user
	x.binding = parts[0] + "," + parts[1] + ","
	x.nonce = nonce + rand.Text()
	x.credential, x.known = find(x.users, user, x.mechanism)
	response := fmt.Sprintf("r=%s,s=%s,i=%d", x.nonce, base64.StdEncoding.EncodeToString([]byte(x.credential.Salt)),
		x.credential.Iterations)
	x.exchanged = parts[2] + "," + response
	return []byte(response), nil
}

// last reads "c=BINDING,r=NONCE[,extensions],p=PROOF".
func (x *scramExchange) last(message string) ([]byte, error) {
	at := strings.LastIndex(message, ",p=")
	if at < 0 {
		return nil, ErrMessage
	}
	withoutProof := message[:at]
	proof, err := base64.StdEncoding.DecodeString(message[at+len(",p="):])
	fields := strings.Split(withoutProof, ",")
	if err != nil || len(fields) < 2 || fields[0] != "c="+base64.StdEncoding.EncodeToString([]byte(x.binding)) ||
		!isRepeated(fields[1], x.nonce) {
		return nil, ErrMessage
	}
	exchanged := []byte(x.exchanged + "," + withoutProof)
	key := x.sign(x.credential.StoredKey, exchanged)
	if len(proof) != len(key) {
		return nil, ErrMessage
	}
	for i := range key {
		key[i] ^= proof[i]
	}
	stored := x.mechanism.Hash()()
	stored.Write(key)
	if !hmac.Equal(stored.Sum(nil), []byte(x.credential.StoredKey)) || !x.known {
		return nil, passwordError(x.name)
	}
	x.user = x.name
	return []byte("v=" + base64.StdEncoding.EncodeToString(x.sign(x.credential.ServerKey, exchanged))), nil
}

func (x *scramExchange) sign(key scram.Secret, text []byte) []byte {
	mac := hmac.New(x.mechanism.Hash(), []byte(key))
	mac.Write(text)
	return mac.Sum(nil)
}

// isRepeated reports whether a field repeats the server's nonce. librdkafka before 2.6.1 prepends its own part again,
// which Kafka accepted until 3.9. The nonce ends with a fresh server part, so messages of an earlier exchange cannot be
// replayed.
func isRepeated(field, nonce string) bool {
	return strings.HasPrefix(field, "r=") && strings.HasSuffix(field[len("r="):], nonce)
}

// unescape decodes a name, in which "=2C" stands for a comma and "=3D" for "=".
func unescape(name string) (string, bool) {
	plain := strings.NewReplacer("=2C", ",", "=3D", "=").Replace(name)
	return plain, strings.Count(name, "=") == strings.Count(name, "=2C")+strings.Count(name, "=3D")
}

// isNonce reports whether nonce is printable ASCII of bounded length.
func isNonce(nonce string) bool {
	const maxLength = 1024
	return nonce != "" && len(nonce) <= maxLength &&
		!strings.ContainsFunc(nonce, func(r rune) bool { return r < 0x21 || r > 0x7e })
}
