package sasl

import (
	"strings"
	"time"
)

// OAuthBearer is the token-based mechanism (RFC 7628).
const OAuthBearer = "OAUTHBEARER"

// Tokens validates a token and returns its user and expiry time.
type Tokens func(token string) (user string, expiry time.Time, err error)

// User validates a token and checks that its user name follows the rules for password users.
func (check Tokens) User(token string) (user string, expiry time.Time, err error) {
	if user, expiry, err = check(token); err == nil && !isName(user) {
		return "", expiry, ErrIdentity
	}
	return user, expiry, err
}

// BeginOAuth starts an OAUTHBEARER exchange.
func BeginOAuth(check Tokens) Exchange { return &oauth{check: check} }

// oauth is an exchange of one message, with an authorization identity and key-value pairs, one of which holds the
// token. A rejected client receives a JSON error and replies with one byte before authentication fails.
type oauth struct {
	check     Tokens
	user      string
	expiry    time.Time
	rejection error
}

func (o *oauth) User() string { return o.user }

// Expiry returns the time at which the client must reauthenticate.
func (o *oauth) Expiry() time.Time { return o.expiry }

func (o *oauth) Next(message []byte) ([]byte, error) {
	if o.rejection != nil {
		return nil, o.rejection
	}
	fields := strings.Split(string(message), "\x01")
	header := strings.Split(fields[0], ",")
	if len(fields) < 4 || fields[len(fields)-1]+fields[len(fields)-2] != "" || len(header) != 3 ||
		header[0] != "n" && header[0] != "y" || header[2] != "" {
		return nil, ErrMessage
	}
	token := ""
	for _, field := range fields[1 : len(fields)-2] {
		if scheme, given, ok := strings.Cut(strings.TrimPrefix(field, "auth="), " "); ok &&
			strings.HasPrefix(field, "auth=") && strings.EqualFold(scheme, "bearer") {
			token = strings.TrimSpace(given)
		}
	}
	if token == "" || o.check == nil {
		return nil, ErrMessage
	}
	user, expiry, err := o.check.User(token)
	if err != nil {
		o.rejection = err
		return []byte(`{"status":"invalid_token"}`), nil
	}
	if identity := strings.TrimPrefix(header[1], "a="); identity != "" && identity != user {
		return nil, ErrIdentity
	}
	o.user, o.expiry = user, expiry
	return nil, nil
}
