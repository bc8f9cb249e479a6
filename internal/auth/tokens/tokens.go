// Package tokens authenticates clients by JSON Web Tokens (RFC 7519), verified with a JSON Web Key Set (RFC 7517).
//
//	c := tokens.New(tokens.Options{Keys: "https://id.example.com/keys", Audience: []string{"kafka"}})
//	user, expiry, err := c.Check(token)
//
// The key set is fetched for the first token, at every refresh interval, and when a token names an unknown key. Parsing
// and signature verification are done by go-jose.
package tokens

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/duolog/duolog/internal/vfs"
)

// Options define which tokens are accepted. Zero values select the defaults.
type Options struct {
	Keys     string        // URL of the key set; may be file:///path
	Issuer   string        // required issuer; default any
	Audience []string      // a token must name one of these; default any
	Subject  string        // claim that holds the user name; default sub
	Skew     time.Duration // allowed clock skew; default 30 s
	Refresh  time.Duration // refresh interval of the key set; default 1 h

	FS     vfs.FS // default the disk
	Client *http.Client
	Now    func() time.Time
}

const (
	maxTokenBytes = 64 << 10
	maxKeysBytes  = 1 << 20
	fetchTimeout  = 10 * time.Second
	// minFetchInterval limits fetches for unknown keys, which any unauthenticated client can trigger.
	minFetchInterval = 10 * time.Second
)

// algorithms are the accepted signature algorithms. Symmetric ones are excluded, because the keys are public.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512,
}

// ErrToken is wrapped by every error of Check.
var ErrToken = errors.New("invalid token")

// Checker validates tokens. It is safe for concurrent use.
type Checker struct {
	opts Options

	fetching sync.Mutex // held while the keys are fetched
	last     atomic.Pointer[fetchedKeys]
}

// New returns a Checker. The keys are fetched on first use.
func New(o Options) *Checker {
	o.Subject = cmp.Or(o.Subject, "sub")
	o.Skew = cmp.Or(o.Skew, 30*time.Second)
	o.Refresh = cmp.Or(o.Refresh, time.Hour)
	if o.FS == nil {
		o.FS = vfs.Disk{}
	}
	if o.Client == nil {
		o.Client = &http.Client{Timeout: fetchTimeout}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	c := &Checker{opts: o}
	c.last.Store(&fetchedKeys{})
	return c
}

func reject(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrToken}, args...)...)
}

// Check validates a token and returns its user and expiry.
func (c *Checker) Check(token string) (user string, expiry time.Time, err error) {
	if len(token) > maxTokenBytes {
		return "", expiry, reject("token has %d bytes, the limit is %d", len(token), maxTokenBytes)
	}
	parsed, err := jwt.ParseSigned(token, algorithms)
	if e, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return "", expiry, reject("unsupported signature algorithm %.20q; use RS, PS or ES", e.Got)
	} else if err != nil {
		return "", expiry, reject("not a signed JSON Web Token") // err may quote the token
	}
	key, err := c.key(parsed.Headers[0].KeyID)
	if err != nil {
		return "", expiry, err
	}
	var claims map[string]any
	if err := parsed.Claims(key, &claims); errors.Is(err, jose.ErrCryptoFailure) {
		return "", expiry, reject("signature verification failed")
	} else if err != nil {
		return "", expiry, reject("unsupported header or malformed claims: %.200v", err)
	}
	return c.validate(claims)
}

// validate checks the claims of a token whose signature is verified. Like Kafka, and unlike jwt.Claims.Validate, it
// requires exp and ignores iat and the types of claims that it does not use.
func (c *Checker) validate(claims map[string]any) (user string, expiry time.Time, err error) {
	now, o := c.opts.Now(), &c.opts
	timeOf := func(claim string) (time.Time, bool) {
		seconds, ok := claims[claim].(float64)
		return time.Unix(int64(seconds), 0).UTC(), ok
	}
	expiry, hasExpiry := timeOf("exp")
	notBefore, hasNotBefore := timeOf("nbf")
	user, _ = claims[o.Subject].(string)
	issuer, _ := claims["iss"].(string)
	switch {
	case !hasExpiry:
		return "", expiry, reject("missing exp claim")
	case !now.Before(expiry.Add(o.Skew)):
		return "", expiry, reject("token expired at %s", expiry.Format(time.RFC3339))
	case hasNotBefore && now.Before(notBefore.Add(-o.Skew)):
		return "", expiry, reject("token is not valid before %s", notBefore.Format(time.RFC3339))
	case o.Issuer != "" && issuer != o.Issuer:
		return "", expiry, reject("issuer mismatch: got %.100q", issuer)
	case len(o.Audience) > 0 && !hasAudience(claims["aud"], o.Audience):
		return "", expiry, reject("audience mismatch: expected one of %q", o.Audience)
	case user == "":
		return "", expiry, reject("missing %s claim", o.Subject)
	}
	return user, expiry, nil
}

// hasAudience reports whether the aud claim, a string or a list, names an accepted audience.
func hasAudience(claim any, accepted []string) bool {
	if list, ok := claim.([]any); ok {
		return slices.ContainsFunc(list, func(item any) bool {
			name, ok := item.(string)
			return ok && slices.Contains(accepted, name)
		})
	}
	name, ok := claim.(string)
	return ok && slices.Contains(accepted, name)
}
