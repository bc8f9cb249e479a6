package sasl

import (
	"strings"
	"time"
)

// OAuthBearer is the mechanism by which a token comes (RFC 7628).
const OAuthBearer = "OAUTHBEARER"

// Tokens says whose token one is, and until when it is good.
type Tokens func(token string) (user string, ends time.Time, err error)

// User checks a token, and that its user has a name which one with a password could have.
func (check Tokens) User(token string) (user string, ends time.Time, err error) {
	if user, ends, err = check(token); err == nil && !isName(user) {
		return "", ends, ErrIdentity
	}
	return user, ends, err
}

// BeginOAuth begins a login by OAUTHBEARER.
func BeginOAuth(check Tokens) Exchange { return &oauth{check: check} }

// oauth is a login of one message: whom the client wants to be, and fields of which one has the token. A client that is refused is told so in JSON,
// and answers with one byte before the login fails.
type oauth struct {
	check   Tokens
	user    string
	ends    time.Time
	refused error
}

func (o *oauth) User() string { return o.user }

// Ends is when who has logged in has to do so again.
func (o *oauth) Ends() time.Time { return o.ends }

func (o *oauth) Next(message []byte) ([]byte, error) {
	if o.refused != nil {
		return nil, o.refused
	}
	fields := strings.Split(string(message), "\x01")
	header := strings.Split(fields[0], ",")
	if len(fields) < 4 || fields[len(fields)-1]+fields[len(fields)-2] != "" || len(header) != 3 || header[0] != "n" && header[0] != "y" || header[2] != "" {
		return nil, ErrMessage
	}
	token := ""
	for _, field := range fields[1 : len(fields)-2] {
		if scheme, given, ok := strings.Cut(strings.TrimPrefix(field, "auth="), " "); ok && strings.HasPrefix(field, "auth=") && strings.EqualFold(scheme, "bearer") {
			token = strings.TrimSpace(given)
		}
	}
	if token == "" || o.check == nil {
		return nil, ErrMessage
	}
	user, ends, err := o.check.User(token)
	if err != nil {
		o.refused = err
		return []byte(`{"status":"invalid_token"}`), nil
	}
	if identity := strings.TrimPrefix(header[1], "a="); identity != "" && identity != user {
		return nil, ErrIdentity
	}
	o.user, o.ends = user, ends
	return nil, nil
}
