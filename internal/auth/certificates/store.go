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
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Usage is the TLS role that a certificate must be valid for.
type Usage struct {
	usages []x509.ExtKeyUsage
	needs  string
}

var (
	// Servers requires a server certificate.
	Servers = Usage{[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, "servers: it needs extendedKeyUsage=serverAuth"}
	// ServersAndClients is for nodes, which connect to each other.
	ServersAndClients = Usage{[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		"both server and client use, as a node requires: it needs extendedKeyUsage=serverAuth,clientAuth"}
)

// Store holds credentials that may be replaced at any time. If a replacement is invalid, the previous credentials stay
// in use.
type Store struct {
	cfg Config

	mu          sync.Mutex // guards the rest
	credentials Credentials
	current     *Loaded
	lastError   string // last error logged
}

// Config specifies the source and usage of credentials.
type Config struct {
	Read func() (Credentials, error)
	For  Usage
	// Peers names the recipients of the certificate in log messages, such as "clients".
	Peers string
	// AllowExpired keeps serving an expired certificate. Peers decide whether to accept it; some do not verify.
	AllowExpired bool
	Logger       *slog.Logger // default slog.Default
}

// Open loads the credentials and fails if they are invalid.
func Open(cfg Config) (*Store, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	s := &Store{cfg: cfg}
	_, err := s.Current()
	return s, err
}

// expiryWarning is how long before its expiry a certificate is logged as a warning.
const expiryWarning = 30 * 24 * time.Hour

// Current returns the credentials for a new connection.
func (s *Store) Current() (*Loaded, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	credentials, err := s.cfg.Read()
	if err == nil && (credentials != s.credentials || s.current == nil) {
		err = s.install(credentials)
	}
	if s.current == nil {
		return nil, err
	}
	expired := s.current.expired()
	switch {
	case err != nil:
		s.logOnce("cannot load the changed certificate or key; keeping the previous one", err)
	case expired != nil:
		s.logOnce("certificate expired; peers that verify it reject it", expired)
	}
	if expired != nil && !s.cfg.AllowExpired {
		return nil, expired
	}
	return s.current, nil
}

// install replaces the current credentials with valid new ones. An expired certificate never replaces another. The
// caller must hold mu.
func (s *Store) install(credentials Credentials) error {
	fresh, err := credentials.load(s.cfg.For)
	if err == nil && (s.current != nil || !s.cfg.AllowExpired) {
		err = fresh.expired()
	}
	if err != nil {
		return err
	}
	s.credentials = credentials
	s.current = fresh
	s.lastError = ""
	log := s.cfg.Logger.Info
	if time.Until(fresh.Expiry()) < expiryWarning {
		log = s.cfg.Logger.Warn
	}
	log("certificate loaded", "peers", s.cfg.Peers, "source", fresh.Source, "expires", fresh.Expiry())
	return nil
}

// logOnce logs an error unless it repeats the last one. The caller must hold mu.
func (s *Store) logOnce(description string, err error) {
	if text := description + err.Error(); text != s.lastError {
		s.lastError = text
		s.cfg.Logger.Error(description, "peers", s.cfg.Peers, "err", err)
	}
}

// NotAfter returns the earliest expiry time of the current certificates.
func (s *Store) Expiry() time.Time {
	_, _ = s.Current() // picks up a replacement; errors are logged
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.MinFunc(s.current.All, func(a, b tls.Certificate) int {
		return a.Leaf.NotAfter.Compare(b.Leaf.NotAfter)
	}).Leaf.NotAfter
}
