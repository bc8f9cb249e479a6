package tokens

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	_ "crypto/sha256" // for crypto.Hash
	_ "crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/vfs"
)

// fetchedKeys is the outcome of the last attempt to fetch the keys. It does not change.
type fetchedKeys struct {
	keys map[string]crypto.PublicKey // the old ones stay while new ones can't be had
	at   time.Time
	err  error
}

// find looks a key up. A token that names none is good for a set of one key.
func (f *fetchedKeys) find(id string) (crypto.PublicKey, bool) {
	if id == "" && len(f.keys) == 1 {
		for _, key := range f.keys {
			return key, true
		}
	}
	key, ok := f.keys[id]
	return key, ok
}

// key finds the key that a token names. A token with a known key never waits for another one's fetch: anybody can start one.
func (c *Checker) key(id string) (crypto.PublicKey, error) {
	last := c.last.Load()
	if key, known := last.find(id); !known {
		c.fetching.Lock()
	} else if c.opts.Now().Sub(last.at) < c.opts.Refresh || !c.fetching.TryLock() {
		return key, nil
	}
	defer c.fetching.Unlock()
	if last = c.last.Load(); c.opts.Now().Sub(last.at) >= leastAge {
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
		return nil, refuse("no keys can be had from %s: %w", c.opts.Keys, last.err)
	}
	return nil, refuse("its key %.100q is not among those of %s", id, c.opts.Keys)
}

func (c *Checker) fetch() (map[string]crypto.PublicKey, error) {
	if path, local := strings.CutPrefix(c.opts.Keys, "file:"); local {
		text, err := vfs.ReadFile(c.opts.FS, strings.TrimPrefix(path, "//"), maxKeysBytes)
		if err != nil {
			return nil, err
		}
		return parseKeys(text)
	}
	answer, err := c.opts.Client.Get(c.opts.Keys)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }() // it was only read
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the answer is %s", answer.Status)
	}
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxKeysBytes))
	if err != nil {
		return nil, err
	}
	return parseKeys(text)
}

// parseKeys reads a set. Keys of kinds that are not known, and those for encryption, are passed over.
func parseKeys(text []byte) (map[string]crypto.PublicKey, error) {
	var set struct {
		Keys []struct {
			Kind     string `json:"kty"`
			ID       string `json:"kid"`
			Use      string `json:"use"`
			Modulus  string `json:"n"`
			Exponent string `json:"e"`
			Curve    string `json:"crv"`
			X        string `json:"x"`
			Y        string `json:"y"`
		} `json:"keys"`
	}
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, fmt.Errorf("it is no JSON Web Key Set: %w", err)
	}
	keys := map[string]crypto.PublicKey{}
	for _, k := range set.Keys {
		switch {
		case k.Use != "" && k.Use != "sig":
		case k.Kind == "RSA":
			n, e := number(k.Modulus), number(k.Exponent)
			if n.BitLen() >= 2048 && e.IsInt64() && e.Int64() > 2 && e.Int64() < 1<<31 {
				keys[k.ID] = &rsa.PublicKey{N: n, E: int(e.Int64())}
			}
		case k.Kind == "EC":
			curve := map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}[k.Curve]
			if curve == nil {
				continue
			}
			size := (curve.Params().BitSize + 7) / 8
			x, y := number(k.X), number(k.Y)
			if x.BitLen() > 8*size || y.BitLen() > 8*size {
				continue
			}
			point := append([]byte{4}, make([]byte, 2*size)...) // uncompressed
			x.FillBytes(point[1 : 1+size])
			y.FillBytes(point[1+size:])
			if key, err := ecdsa.ParseUncompressedPublicKey(curve, point); err == nil {
				keys[k.ID] = key
			}
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("there is no key for signatures in it, of %d", len(set.Keys))
	}
	return keys, nil
}

func number(text string) *big.Int {
	b, _ := base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "=")) // what is no number makes no key
	return new(big.Int).SetBytes(b)
}

// verify checks a signature. Which algorithms there are is up to the key: a token can't choose a weaker one.
func verify(algorithm string, key crypto.PublicKey, signed string, signature []byte) error {
	hashes := map[string]crypto.Hash{"256": crypto.SHA256, "384": crypto.SHA384, "512": crypto.SHA512}
	family, size := "", ""
	if len(algorithm) == 5 {
		family, size = algorithm[:2], algorithm[2:]
	}
	hash, known := hashes[size]
	if !known {
		return refuse("it is signed by %.20q, and RS, PS and ES are served", algorithm)
	}
	h := hash.New()
	_, _ = io.WriteString(h, signed) // it never fails
	sum, good := h.Sum(nil), false
	switch key := key.(type) {
	case *rsa.PublicKey:
		good = family == "RS" && rsa.VerifyPKCS1v15(key, hash, sum, signature) == nil ||
			family == "PS" && rsa.VerifyPSS(key, hash, sum, signature, nil) == nil
	case *ecdsa.PublicKey:
		half := (key.Curve.Params().BitSize + 7) / 8
		good = family == "ES" && len(signature) == 2*half &&
			ecdsa.Verify(key, sum, new(big.Int).SetBytes(signature[:half]), new(big.Int).SetBytes(signature[half:]))
	}
	if !good {
		return refuse("its signature does not fit")
	}
	return nil
}
