// Package certificates loads TLS certificates, keys and trusted CAs from PEM or PKCS12. They are read again for new
// connections, so they can be replaced while a node runs.
//
//	store, err := certificates.Open(certificates.Config{Read: read, For: certificates.Servers, Peers: "clients"})
//	if err != nil {
//		return err
//	}
//	loaded, err := store.Current() // for each connection
//
// The package does no file or network I/O itself.
package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Usage is the TLS role that a certificate must be valid for.
type End struct {
	usages []x509.ExtKeyUsage
	needs  string
}

var (
	// Servers requires a server certificate.
	Servers = End{[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, "servers: it needs extendedKeyUsage=serverAuth"}
	// ServersAndClients is for nodes, which connect to each other.
	BothEnds = End{[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		"both server and client use, as a node requires: it needs extendedKeyUsage=serverAuth,clientAuth"}
)

// Store holds credentials that may be replaced at any time. If a replacement is invalid, the previous credentials stay
// in use.
type Store struct {
	cfg Config

	mu          sync.Mutex // guards the rest
	credentials Credentials
	now         *Loaded
	complaint   string // last error logged
}

// Config specifies the source and usage of credentials.
type Config struct {
	Read func() (Credentials, error)
	For  End
	// Peers names the recipients of the certificate in log messages, such as "clients".
	Shown string
	// AllowExpired keeps serving an expired certificate. Peers decide whether to accept it; some do not verify.
	Stale  bool
	Logger *slog.Logger // default slog.Default
}

// Open loads the credentials and fails if they are invalid.
func Open(cfg Config) (*Store, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	s := &Store{cfg: cfg}
	_, err := s.Current()
	return s, err
}

// expiryWarning is how long before its expiry a certificate is logged as a warning.
const soonEnded = 30 * 24 * time.Hour

// Current returns the credentials for a new connection.
func (s *Store) Current() (*Loaded, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	credentials, err := s.cfg.Read()
	if err == nil && (credentials != s.credentials || s.now == nil) {
		err = s.take(credentials)
	}
	if s.now == nil {
		return nil, err
	}
	ended := s.now.expired()
	switch {
	case err != nil:
		s.complain("cannot load the changed certificate or key; keeping the previous one", err)
	case ended != nil:
		s.complain("certificate expired; peers that verify it reject it", ended)
	}
	if ended != nil && !s.cfg.Stale {
		return nil, ended
	}
	return s.now, nil
}

// install replaces the current credentials with valid new ones. An expired certificate never replaces another. The
// caller must hold mu.
func (s *Store) take(credentials Credentials) error {
	fresh, err := credentials.load(s.cfg.For)
	if err == nil && (s.now != nil || !s.cfg.Stale) {
		err = fresh.expired()
	}
	if err != nil {
		return err
	}
	s.credentials, s.now, s.complaint = credentials, fresh, ""
	log := s.cfg.Logger.Info
	if time.Until(fresh.Ends()) < soonEnded {
		log = s.cfg.Logger.Warn
	}
	log("certificate loaded", "peers", s.cfg.Shown, "source", fresh.Source, "expires", fresh.Ends())
	return nil
}

// logOnce logs an error unless it repeats the last one. The caller must hold mu.
func (s *Store) complain(what string, err error) {
	if text := what + err.Error(); text != s.complaint {
		s.complaint = text
		s.cfg.Logger.Error(what, "peers", s.cfg.Shown, "err", err)
	}
}

// NotAfter returns the earliest expiry time of the current certificates.
func (s *Store) Ends() time.Time {
	_, _ = s.Current() // picks up a replacement; errors are logged
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.MinFunc(s.now.All, func(a, b tls.Certificate) int { return a.Leaf.NotAfter.Compare(b.Leaf.NotAfter) }).Leaf.NotAfter
}
