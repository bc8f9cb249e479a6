package tokens

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/duolog/duolog/internal/charset"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
)

// fetchedKeys is the immutable result of the last fetch.
type fetchedKeys struct {
	keys map[string]crypto.PublicKey // kept from the previous fetch if this one failed
	at   time.Time
	err  error
}

// find returns the key with this id. A token without a key id matches a set of exactly one key.
func (f *fetchedKeys) find(id string) (crypto.PublicKey, bool) {
	if id == "" && len(f.keys) == 1 {
		for _, key := range f.keys {
			return key, true
		}
	}
	key, ok := f.keys[id]
	return key, ok
}

// key returns the key that a token names. A token with a known key never waits for a fetch that another token started,
// because unauthenticated clients can start one.
func (c *Checker) key(id string) (crypto.PublicKey, error) {
	last := c.last.Load()
	if key, known := last.find(id); !known {
		c.fetching.Lock()
	} else if c.opts.Now().Sub(last.at) < c.opts.Refresh || !c.fetching.TryLock() {
		return key, nil
	}
	defer c.fetching.Unlock()
	last = c.last.Load()
	if c.opts.Now().Sub(last.at) >= minFetchInterval {
		keys, err := c.fetch()
		if err != nil {
			keys = last.keys
		}
		last = &fetchedKeys{keys, c.opts.Now(), err}
		c.last.Store(last)
	}
	if key, known := last.find(id); known {
		return key, nil
	}
	if last.err != nil {
		return nil, reject("cannot fetch keys from %s: %w", text.RedactURL(c.opts.Keys), last.err)
	}
	return nil, reject("key %.100q not found in %s", id, text.RedactURL(c.opts.Keys))
}

func (c *Checker) fetch() (map[string]crypto.PublicKey, error) {
	if path, local := strings.CutPrefix(c.opts.Keys, "file:"); local {
		text, err := vfs.ReadFile(c.opts.FS, strings.TrimPrefix(path, "//"), maxKeysBytes)
		if err != nil {
			return nil, err
		}
		return parseKeys([]byte(charset.Decode(text)))
	}
	response, err := c.opts.Client.Get(c.opts.Keys)
	if failure, ok := errors.AsType[*url.Error](err); ok { // it quotes the URL, which may contain secrets
		if err = failure.Err; failure.Op == "parse" {
			err = errors.New("invalid URL; percent-encode special characters in the user name and password")
		}
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // read-only
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("HTTP status %s", response.Status)
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, maxKeysBytes))
	if err != nil {
		return nil, err
	}
	return parseKeys(text)
}

// minRSABits is the smallest accepted RSA modulus.
const minRSABits = 2048

// parseKeys reads a key set. It skips encryption keys and keys that are weak, malformed or of an unsupported type, so
// that one such key does not invalidate the set.
func parseKeys(text []byte) (map[string]crypto.PublicKey, error) {
	var set struct {
		Keys []map[string]any `json:"keys"`
	}
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, errors.New(`not a JSON Web Key Set, which is an object with a list named "keys"`)
	}
	keys := map[string]crypto.PublicKey{}
	for _, members := range set.Keys {
		var k jose.JSONWebKey
		encoded, err := json.Marshal(normalize(members))
		if err != nil || k.UnmarshalJSON(encoded) != nil || k.Use != "" && k.Use != "sig" {
			continue
		}
		switch key := k.Key.(type) {
		case *rsa.PublicKey:
			if key.N.BitLen() >= minRSABits {
				keys[k.KeyID] = key
			}
		case *ecdsa.PublicKey:
			keys[k.KeyID] = key
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("none of the %d keys in the set is a usable signature key", len(set.Keys))
	}
	return keys, nil
}

// normalize returns the public members of a key in the strict encoding that go-jose requires. Some issuers pad base64,
// or write coordinates with a sign byte or without leading zeros.
func normalize(members map[string]any) map[string]string {
	out := map[string]string{}
	for _, name := range []string{"kty", "kid", "use", "crv", "n", "e", "x", "y"} {
		if value, ok := members[name].(string); ok {
			out[name] = value
		}
	}
	coordinateBytes := map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}[out["crv"]]
	for name, size := range map[string]int{"n": 0, "e": 0, "x": coordinateBytes, "y": coordinateBytes} {
		b, _ := base64.RawURLEncoding.DecodeString(strings.TrimRight(out[name], "=")) // go-jose rejects the remains
		n := new(big.Int).SetBytes(b)
		out[name] = base64.RawURLEncoding.EncodeToString(n.FillBytes(make([]byte, max(size, len(n.Bytes())))))
	}
	return out
}
