// Package tokens checks who a client is by a token that somebody else has signed: a JSON Web Token (RFC 7519), by the keys of a JSON Web Key Set (RFC 7517).
//
//	c := tokens.New(tokens.Options{Keys: "https://id.example.com/keys", Issuer: "https://id.example.com", Audience: []string{"kafka"}})
//	user, ends, err := c.Check(token)
//
// Keys are fetched when the first token comes, again from time to time, and when a token names one that is not known.
package tokens

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/vfs"
)

// Options say which tokens are good. Zero values mean the defaults.
type Options struct {
	Keys     string        // where the keys are: a URL, which may be file:///path
	Issuer   string        // who must have issued a token. Default anybody
	Audience []string      // for whom it must be, one of these. Default anybody
	Subject  string        // the claim with the user's name. Default sub
	Skew     time.Duration // how far clocks may differ. Default 30 s
	Refresh  time.Duration // after how long the keys are fetched again. Default 1 h

	FS     vfs.FS // default the disk
	Client *http.Client
	Now    func() time.Time
}

const (
	maxTokenBytes = 64 << 10
	maxKeysBytes  = 1 << 20
	// fetchTimeout is how long the keys may take, and leastAge how old they are at least when an unknown key is looked for: tokens can name anything.
	fetchTimeout = 10 * time.Second
	leastAge     = 10 * time.Second
)

// ErrToken says that a token is not good.
var ErrToken = errors.New("the token is refused")

// Checker checks tokens. It is safe for concurrent use.
type Checker struct {
	opts Options

	fetching sync.Mutex // held while the keys are fetched
	last     atomic.Pointer[fetchedKeys]
}

// New makes a checker. It fetches nothing yet.
func New(o Options) *Checker {
	if o.Subject == "" {
		o.Subject = "sub"
	}
	if o.Skew == 0 {
		o.Skew = 30 * time.Second
	}
	if o.Refresh == 0 {
		o.Refresh = time.Hour
	}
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

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrToken}, args...)...)
}

// Check says whose token it is, and until when it is good.
func (c *Checker) Check(token string) (user string, ends time.Time, err error) {
	parts := strings.Split(token, ".")
	if len(token) > maxTokenBytes || len(parts) != 3 {
		return "", ends, refuse("it is no signed JSON Web Token")
	}
	var header struct {
		Algorithm string   `json:"alg"`
		Key       string   `json:"kid"`
		Critical  []string `json:"crit"`
	}
	claims := map[string]any{}
	if decode(parts[0], &header) != nil || decode(parts[1], &claims) != nil {
		return "", ends, refuse("its header or its claims are no JSON")
	}
	signature, err := base64.RawURLEncoding.DecodeString(parts[2])
	if err != nil || len(header.Critical) > 0 {
		return "", ends, refuse("it has a signature or a header that is not understood")
	}
	key, err := c.key(header.Key)
	if err != nil {
		return "", ends, err
	}
	if err := verify(header.Algorithm, key, parts[0]+"."+parts[1], signature); err != nil {
		return "", ends, err
	}
	return c.judge(claims)
}

func decode(part string, into any) error {
	text, err := base64.RawURLEncoding.DecodeString(part)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// judge looks at the claims of a token whose signature is good.
func (c *Checker) judge(claims map[string]any) (user string, ends time.Time, err error) {
	now, o := c.opts.Now(), &c.opts
	at := func(claim string) (time.Time, bool) {
		seconds, ok := claims[claim].(float64)
		return time.Unix(int64(seconds), 0), ok
	}
	ends, bounded := at("exp")
	begins, waits := at("nbf")
	user, _ = claims[o.Subject].(string)
	issuer, _ := claims["iss"].(string)
	switch {
	case !bounded || !now.Before(ends.Add(o.Skew)):
		return "", ends, refuse("it has ended")
	case waits && now.Before(begins.Add(-o.Skew)):
		return "", ends, refuse("it is not good yet")
	case o.Issuer != "" && issuer != o.Issuer:
		return "", ends, refuse("its issuer is %.100q", issuer)
	case len(o.Audience) > 0 && !slices.ContainsFunc(audience(claims["aud"]), func(a string) bool { return slices.Contains(o.Audience, a) }):
		return "", ends, refuse("it is for somebody else")
	case user == "":
		return "", ends, refuse("its claim %s names nobody", o.Subject)
	}
	return user, ends, nil
}

// audience is one text, or a list.
func audience(claim any) (all []string) {
	switch claim := claim.(type) {
	case string:
		return []string{claim}
	case []any:
		for _, one := range claim {
			if text, ok := one.(string); ok {
				all = append(all, text)
			}
		}
	}
	return all
}
