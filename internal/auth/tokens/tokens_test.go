package tokens

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
)

func part(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // strings and numbers
	}
	return base64.RawURLEncoding.EncodeToString(text)
}

// token signs claims.
func token(t testing.TB, algorithm, id string, key crypto.Signer, claims map[string]any) string {
	t.Helper()
	signed := part(map[string]string{"alg": algorithm, "kid": id}) + "." + part(claims)
	sum := sha256.Sum256([]byte(signed))
	var signature []byte
	switch key := key.(type) {
	case *rsa.PrivateKey:
		var err error
		signature, err = rsa.SignPKCS1v15(nil, key, crypto.SHA256, sum[:])
		must.OK(t, err)
	case *ecdsa.PrivateKey:
		r, s, err := ecdsa.Sign(rand.Reader, key, sum[:])
		must.OK(t, err)
		signature = append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...)
	}
	return signed + "." + base64.RawURLEncoding.EncodeToString(signature)
}

func keySet(t testing.TB, keys map[string]crypto.Signer) string {
	t.Helper()
	b64 := base64.RawURLEncoding.EncodeToString
	var list []string
	for id, key := range keys {
		switch key := key.(type) {
		case *rsa.PrivateKey:
			list = append(list,
				fmt.Sprintf(`{"kty":"RSA","use":"sig","kid":"%s","n":"%s","e":"AQAB"}`, id, b64(key.N.Bytes())))
		case *ecdsa.PrivateKey:
			point, err := key.PublicKey.Bytes()
			must.OK(t, err)
			list = append(list, fmt.Sprintf(`{"kty":"EC","crv":"P-256","kid":"%s","x":"%s","y":"%s"}`, id,
				b64(point[1:33]), b64(point[33:])))
		}
	}
	return `{"keys":[{"kty":"oct","kid":"other"},` + strings.Join(list, ",") + `]}`
}

// A token is accepted only with a valid signature, time range, issuer and audience.
func TestTokens(t *testing.T) {
	r, err := rsa.GenerateKey(rand.Reader, 2048)
	must.OK(t, err)
	e, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.OK(t, err)
	wrong, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.OK(t, err)
	file := filepath.Join(t.TempDir(), "keys.json")
	must.OK(t, os.WriteFile(file, []byte(keySet(t, map[string]crypto.Signer{"r": r, "e": e})), 0o600))
	now := time.Unix(1_000_000, 0)
	c := New(Options{Keys: "file://" + file, Issuer: "shop", Audience: []string{"kafka"}, Now: func() time.Time {
		return now
	}})
	claims := func(change ...any) map[string]any {
		all := map[string]any{"sub": "alice", "iss": "shop", "aud": []string{"web", "kafka"}, "exp": now.Unix() + 60}
		for i := 0; i < len(change); i += 2 {
			all[change[i].(string)] = change[i+1]
		}
		return all
	}
	for _, test := range []struct{ name, token, want string }{
		{"RSA", token(t, "RS256", "r", r, claims()), ""},
		{"ECDSA", token(t, "ES256", "e", e, claims("aud", "kafka", "nbf", now.Unix()+10)), ""},
		{"wrong key", token(t, "ES256", "e", wrong, claims()), "signature verification failed"},
		{"another algorithm than the key's", token(t, "ES256", "r", r, claims()), "signature verification failed"},
		{"no algorithm", token(t, "none", "r", r, claims()), "unsupported signature algorithm"},
		{"symmetric algorithm", token(t, "HS256", "r", r, claims()), "unsupported signature algorithm"},
		{"an unknown key", token(t, "RS256", "x", r, claims()), "not found in"},
		{"expired", token(t, "RS256", "r", r, claims("exp", now.Unix()-31)), "token expired"},
		{"no expiry", token(t, "RS256", "r", r, claims("exp", nil)), "missing exp"},
		{"not yet valid", token(t, "RS256", "r", r, claims("nbf", now.Unix()+31)), "not valid before"},
		{"another issuer", token(t, "RS256", "r", r, claims("iss", "web")), "issuer"},
		{"another audience", token(t, "RS256", "r", r, claims("aud", "web")), "audience mismatch"},
		{"no subject", token(t, "RS256", "r", r, claims("sub", 7)), "missing sub"},
		{"no token", "alice", "not a signed JSON Web Token"},
		{"no JSON", "a.b.c", "not a signed JSON Web Token"},
	} {
		user, expiry, err := c.Check(test.token)
		if test.want == "" && (err != nil || user != "alice" || expiry.Unix() != now.Unix()+60) {
			t.Errorf("%s: %q until %v, %v", test.name, user, expiry, err)
		}
		if test.want != "" && (!errors.Is(err, ErrToken) || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %q, %v", test.name, user, err)
		}
	}
}

// An unknown key triggers a rate-limited fetch. The cached keys stay valid while the key server is unavailable.
func TestKeysAreReplaced(t *testing.T) {
	old, err := rsa.GenerateKey(rand.Reader, 2048)
	must.OK(t, err)
	fresh, err := rsa.GenerateKey(rand.Reader, 2048)
	must.OK(t, err)
	served, fetches := keySet(t, map[string]crypto.Signer{"old": old}), 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fetches++
		if served == "" {
			w.WriteHeader(http.StatusBadGateway)
		}
		_, _ = w.Write([]byte(served))
	}))
	defer server.Close()
	now := time.Unix(1_000_000, 0)
	c := New(Options{Keys: server.URL, Now: func() time.Time { return now }})
	check := func(id string, key crypto.Signer) error {
		_, _, err := c.Check(token(t, "RS256", id, key, map[string]any{"sub": "alice", "exp": now.Unix() + 60}))
		return err
	}
	must.OK(t, check("old", old))
	served = keySet(t, map[string]crypto.Signer{"fresh": fresh})
	for range 5 {
		if check("fresh", fresh) == nil {
			t.Error("the keys are fetched for every token")
		}
	}
	now = now.Add(minFetchInterval)
	must.OK(t, check("fresh", fresh))
	if check("old", old) == nil || fetches != 2 {
		t.Errorf("the old key is taken, or the keys were fetched %d times", fetches)
	}
	served, now = "", now.Add(2*time.Hour)
	must.OK(t, check("fresh", fresh))
}

// Tokens with a known key are validated while a fetch for an unknown key is in progress.
func TestKnownKeysDoNotWait(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.OK(t, err)
	now, claims := time.Unix(1_000_000, 0), map[string]any{"sub": "alice", "exp": 2_000_000}
	good, set := token(t, "ES256", "e", key, claims), keySet(t, map[string]crypto.Signer{"e": key})
	meanwhile := make(chan func(), 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		(<-meanwhile)()
		_, _ = w.Write([]byte(set))
	}))
	defer server.Close()
	c := New(Options{Keys: server.URL, Now: func() time.Time { return now }})
	check := func() {
		if _, _, err := c.Check(good); err != nil {
			t.Error(err)
		}
	}
	meanwhile <- func() {}
	check()
	now = now.Add(2 * time.Hour)
	meanwhile <- check
	if _, _, err := c.Check(token(t, "ES256", "unknown", key, claims)); err == nil ||
		!strings.Contains(err.Error(), "not found in") {
		t.Errorf("a token with an unknown key: %v", err)
	}
}

// FuzzTokens checks that no unsigned header or claim is accepted, and that no key set causes a panic.
func FuzzTokens(f *testing.F) {
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), []byte("the same key in all the workers."))
	must.OK(f, err)
	file, set := filepath.Join(f.TempDir(), "keys.json"), keySet(f, map[string]crypto.Signer{"e": key})
	must.OK(f, os.WriteFile(file, []byte(set), 0o600))
	c := New(Options{Keys: "file:" + file, Now: func() time.Time { return time.Unix(1000, 0) }})
	good := token(f, "ES256", "e", key, map[string]any{"sub": "alice", "exp": 2000})
	signed := good[:strings.LastIndex(good, ".")+1]
	f.Add(good, set)
	f.Add(signed, `{"keys":[{"kty":"RSA","n":"AQAB","e":""}]}`)
	f.Fuzz(func(t *testing.T, given, set string) {
		if user, _, err := c.Check(given); err == nil && !strings.HasPrefix(given, signed) ||
			err != nil && given == good {
			t.Errorf("user %q, %v", user, err)
		}
		if keys, err := parseKeys([]byte(set)); (err == nil) != (len(keys) > 0) {
			t.Errorf("%d keys, %v", len(keys), err)
		}
	})
}

func TestKeysInLooseEncodings(t *testing.T) {
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), []byte("the same key in all the workers."))
	must.OK(t, err)
	point, err := key.PublicKey.Bytes()
	must.OK(t, err)
	padded := base64.URLEncoding.EncodeToString
	keys, err := parseKeys(fmt.Appendf(nil, `{"keys":[{"kty":"EC","crv":"P-256","kid":"e","x5t":"?","x":%q,"y":%q}]}`,
		padded(append([]byte{0}, point[1:33]...)), padded(point[33:])))
	if err != nil || !key.PublicKey.Equal(keys["e"]) {
		t.Errorf("keys %v, err %v", keys, err)
	}
}
