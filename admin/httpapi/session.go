package httpapi

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/login"
	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/lru"
	"github.com/duolog/duolog/kraft/image"
)

const (
	// maxSessions limits the number of sessions. The least recently used one is evicted.
	maxSessions = 10_000
	// maxUserSessions limits those of one principal, so that its logins cannot evict all others. Its oldest is evicted.
	maxUserSessions = 500
)

// sessions holds this node's browser sessions by cookie value. They are not persisted.
type sessions struct {
	mu     sync.Mutex // guards the cache and its values
	logins *lru.Cache[string, *login.Session]
	byUser *lru.Cache[string, []string] // cookie values by principal, oldest first
}

func newSessions() *sessions {
	return &sessions{
		logins: lru.New[string, *login.Session](maxSessions), byUser: lru.New[string, []string](maxSessions),
	}
}

func (s *sessions) add(l login.Session) (secret string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	secret = rand.Text()
	own, _ := s.byUser.Get(l.Principal)
	own = append(own, secret)
	if len(own) > maxUserSessions {
		s.logins.Remove(own[0])
		own = own[1:]
	}
	s.byUser.Remove(l.Principal)
	s.byUser.Add(l.Principal, own, int64(len(own)))
	s.logins.Add(secret, &l, 1)
	return secret
}

// withLogin calls do if the request has a session cookie.
func (c *call) withLogin(do func(*login.Session)) {
	cookie, err := c.r.Cookie(c.cookie("").Name)
	if err != nil {
		return
	}
	c.sessions.mu.Lock()
	defer c.sessions.mu.Unlock()
	if l, ok := c.sessions.logins.Get(cookie.Value); ok {
		do(l)
	}
}

// cookie returns the session cookie. Its name includes the port, because browsers share cookies between the nodes on
// one host.
func (c *call) cookie(secret string) *http.Cookie {
	return &http.Cookie{
		Name: "duolog" + (&url.URL{Host: c.r.Host}).Port(), Value: secret, Path: prefix,
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: c.r.TLS != nil ||
			strings.HasPrefix(c.r.Header.Get("Origin"), "https:"),
	}
}

func (c *call) resumeSession() {
	c.withLogin(func(l *login.Session) {
		if c.r.Header.Get("Authorization") == "" && c.node.SessionValid(l) {
			c.caller.Principal = l.Principal
		}
	})
}

func (c *call) mustLogIn() bool {
	return c.caller.Principal == sasl.Anonymous && c.node.LoginRequired(c.r)
}

type session struct {
	Principal     string `json:"principal"`
	LoggedIn      bool   `json:"loggedIn"`
	LoginRequired bool   `json:"loginRequired"`
	Permissions   bool   `json:"permissions"`
	Version       string `json:"version"`
	Node          int32  `json:"node"`
	Bootstrap     string `json:"bootstrap"`
	Kafka         string `json:"kafka"`
	NameServer    string `json:"nameServer"`

	Connection commandConnection `json:"connection"`
	Addresses  []clientAddress   `json:"addresses,omitempty"`

	Operations      operations `json:"operations"` // on the cluster
	CanCreateTopics bool       `json:"canCreateTopics"`
	Restricted      bool       `json:"restricted"`
}

func getSession(c *call, _ none) (session, error) {
	s := session{
		Principal: c.caller.Principal, LoggedIn: c.caller.Principal != sasl.Anonymous, LoginRequired: c.mustLogIn(),
		Permissions: c.node.AuthorizerEnabled(), Version: c.node.Version(), Node: c.node.NodeID(),
		Operations: operations{},
	}
	if s.LoginRequired {
		return s, nil
	}
	s.Operations = c.operationsOn(image.ClusterResource, image.ClusterName)
	s.CanCreateTopics = c.canCreateTopics()
	s.Restricted = c.isRestricted()
	s.Addresses = clientAddresses(c.node.Addresses())
	first := map[config.Protocol]string{}
	for _, a := range slices.Backward(c.node.Addresses()) {
		first[a.Protocol] = a.Advertised
	}
	s.Kafka, s.NameServer = first[config.Kafka], cmp.Or(first[config.NameServer], first[config.RocketMQ])
	s.Connection = c.commandConnection()
	s.Bootstrap = s.Connection.Address
	return s, nil
}

type credentials struct {
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	Token    string `json:"token,omitempty"`
}

func logIn(c *call, in struct{ Body credentials }) (session, error) {
	verified, err := c.node.LogIn(c.r, in.Body.User, in.Body.Password, in.Body.Token)
	if err != nil {
		return session{}, err
	}
	http.SetCookie(c.w, c.cookie(c.sessions.add(verified)))
	c.caller.Principal = verified.Principal
	return getSession(c, none{})
}

func logOut(c *call, _ none) (none, error) {
	c.withLogin(func(l *login.Session) { *l = login.Session{} })
	gone := c.cookie("")
	gone.MaxAge = -1
	http.SetCookie(c.w, gone)
	return none{}, nil
}
