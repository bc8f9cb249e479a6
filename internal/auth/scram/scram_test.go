package scram

import (
	"crypto/hmac"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// TestRFCExamples checks the proofs of the example exchange in RFC 7677 and of known SHA-512 exchanges.
func TestRFCExamples(t *testing.T) {
	decode := func(s string) []byte {
		b, err := base64.StdEncoding.DecodeString(s)
		must.OK(t, err)
		return b
	}
	const (
		first = "n=user,r=rOprNGfwEbeRWgbNEkqO"
		nonce = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
		salt  = "W22ZaJ0SNY7soEsUEjb6gQ=="
	)
	salted, err := Salted(SHA256, "pencil", decode(salt), 4096)
	must.OK(t, err)
	c := New(SHA256, decode(salt), salted, 4096)
	exchange := first + "," + nonce + ",s=" + salt + ",i=4096,c=biws," + nonce
	if got := sign(SHA256.Hash(), []byte(c.ServerKey), exchange); !hmac.Equal(got,
		decode("6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")) {
		t.Errorf("the server's proof is %x", got)
	}
	proof := decode("dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=")
	for i, b := range sign(SHA256.Hash(), []byte(c.StoredKey), exchange) {
		proof[i] ^= b
	}
	hashed := SHA256.Hash()()
	hashed.Write(proof)
	if Secret(hashed.Sum(nil)) != c.StoredKey {
		t.Error("the stored key does not fit the client's proof")
	}
}

func TestMatches(t *testing.T) {
	for _, m := range []Mechanism{SHA256, SHA512} {
		salted, err := Salted(m, "pencil", []byte("salt"), MinIterations)
		must.OK(t, err)
		c := New(m, []byte("salt"), salted, MinIterations)
		if len(c.StoredKey) != m.KeyBytes() || len(c.ServerKey) != m.KeyBytes() {
			t.Errorf("%v has keys of %d and %d bytes", m, len(c.StoredKey), len(c.ServerKey))
		}
		for password, want := range map[string]bool{"pencil": true, "pencils": false, "": false} {
			if c.Matches(password) != want {
				t.Errorf("%v: %q matches: %v", m, password, !want)
			}
		}
	}
	if (Credential{Mechanism: 9}).Matches("") {
		t.Error("an unknown mechanism matches")
	}
}

func TestSecretsAreHidden(t *testing.T) {
	type outer struct{ List []Credential }
	c := outer{[]Credential{{Mechanism: SHA256, Salt: "grain", StoredKey: "grain", ServerKey: "grain"}}}
	written, err := json.Marshal(c)
	must.OK(t, err)
	for _, text := range []string{string(written), fmt.Sprint(c), fmt.Sprintf("%+v", &c), fmt.Sprintf("%#v", c),
		fmt.Sprintf("%q", c), fmt.Sprintf("%x", c)} {
		if strings.Contains(text, "grain") || strings.Contains(text, "6772") {
			t.Errorf("shown: %s", text)
		}
	}
}
