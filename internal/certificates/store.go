// Package certificates has what the ends of TLS connections show of themselves, and whom they trust: from PEM or PKCS12, and read again while
// connections come, so that it can be replaced while a node runs.
//
//	store, err := certificates.Open(certificates.Config{Read: read, For: certificates.Servers, Shown: "clients"})
//	if err != nil {
//		return err
//	}
//	loaded, err := store.Current() // for each connection
//
// It reads no files by itself, and knows nothing of connections.
package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// End says which ends of connections a certificate is for.
type End struct {
	usages []x509.ExtKeyUsage
	needs  string
}

var (
	// Servers are who is connected to.
	Servers = End{[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, "servers: it needs extendedKeyUsage=serverAuth"}
	// BothEnds are nodes, which connect to each other.
	BothEnds = End{[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		"both ends of a connection, and a node is at both: it needs extendedKeyUsage=serverAuth,clientAuth"}
)

// Store has credentials that may be replaced at any time. While what is there then can't be used, what was there before holds on.
type Store struct {
	cfg Config

	mu          sync.Mutex // guards the rest
	credentials Credentials
	now         *Loaded
	complaint   string // the last one that the log got
}

// Config says where credentials come from, and what they are for.
type Config struct {
	Read func() (Credentials, error)
	For  End
	// Shown says for the log who is shown the certificate, in the plural.
	Shown string
	// Stale lets a certificate be shown that has ended. Who sees it decides; some check none.
	Stale  bool
	Logger *slog.Logger // default slog.Default
}

// Open fails where the credentials can't be used.
func Open(cfg Config) (*Store, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	s := &Store{cfg: cfg}
	_, err := s.Current()
	return s, err
}

// soonEnded is how long before its end a certificate is warned of.
const soonEnded = 30 * 24 * time.Hour

// Current returns what connections that begin now go by.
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
		s.complain("the certificate or key has changed and can't be used; what was there before holds on", err)
	case ended != nil:
		s.complain(s.cfg.Shown+" are shown a certificate that they refuse", ended)
	}
	if ended != nil && !s.cfg.Stale {
		return nil, ended
	}
	return s.now, nil
}

// take replaces what is there by credentials that can be used. One that has ended replaces none. It needs mu.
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
	log(s.cfg.Shown+" are shown a certificate", "of", fresh.Source, "ends", fresh.Ends())
	return nil
}

// complain tells the log once. It needs mu.
func (s *Store) complain(what string, err error) {
	if text := what + err.Error(); text != s.complaint {
		s.complaint = text
		s.cfg.Logger.Error(what, "err", err)
	}
}

// Ends is when the first of the certificates does that are shown now.
func (s *Store) Ends() time.Time {
	_, _ = s.Current() // it may have been replaced; the log knows what is wrong
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.MinFunc(s.now.All, func(a, b tls.Certificate) int { return a.Leaf.NotAfter.Compare(b.Leaf.NotAfter) }).Leaf.NotAfter
}
