package listeners

import (
	"crypto/tls"
	"errors"
	"net"
	"path"
	"slices"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/auth/certificates"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/internal/vfs"
)

// gRPC clients require TLS, so a node without a configured certificate generates one. It stores the certificate in the
// data directory, because clients that verify certificates have been configured to trust it.
const (
	selfSignedFile    = "self-signed.crt"
	selfSignedKeyFile = "self-signed.key"
	// maxSelfSignedBytes limits how much of these files is read.
	maxSelfSignedBytes = 64 << 10
)

// loadSelfSigned gives the stored self-signed certificate to the listeners without a certificate, if one of them serves
// gRPC. If that fails, they present a temporary certificate until the node stops.
func (s *Set) loadSelfSigned() {
	without := slices.DeleteFunc(slices.Clone(s.listeners), func(d *Listener) bool {
		return d.tls == nil || d.tls.store != nil
	})
	if !slices.ContainsFunc(without, func(d *Listener) bool { return d.Protocol == config.GRPC }) {
		return
	}
	cert, err := s.readSelfSigned()
	if err != nil {
		if !errors.Is(err, vfs.ErrNotExist) {
			s.log.Info("replacing the self-signed certificate; clients that trust the old one need the new one", "file",
				selfSignedFile, "reason", err)
		}
		cert, err = s.writeSelfSigned()
	}
	if err != nil {
		s.log.Warn("cannot store the self-signed certificate; it will change at the next restart", "err", err)
		return
	}
	for _, d := range without {
		d.tls.selfSigned = func() (tls.Certificate, error) { return cert, nil }
	}
}

func (s *Set) readSelfSigned() (tls.Certificate, error) {
	certificate, err := vfs.ReadFile(s.opts.FS, path.Join(s.opts.DataDir, selfSignedFile), maxSelfSignedBytes)
	key, keyErr := vfs.ReadFile(s.opts.FS, path.Join(s.opts.DataDir, selfSignedKeyFile), maxSelfSignedBytes)
	if err = errors.Join(err, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	cert, err := tls.X509KeyPair(certificate, key)
	if err == nil && time.Now().After(cert.Leaf.NotAfter) {
		err = errors.New("certificate expired")
	}
	return cert, err
}

// writeSelfSigned replaces both files. After a crash between the two writes they do not match, and the next start
// replaces them again.
func (s *Set) writeSelfSigned() (tls.Certificate, error) {
	hosts := []string{"localhost", "127.0.0.1", "::1"}
	for _, a := range s.Addresses() {
		if host, _, err := net.SplitHostPort(a.Advertised); err == nil && !hostport.IsWildcard(host) &&
			!slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	certificate, key, err := certificates.SelfSigned(hosts...)
	if err == nil {
		err = vfs.WriteFile(s.opts.FS, path.Join(s.opts.DataDir, selfSignedKeyFile), key)
	}
	if err == nil {
		err = vfs.WriteFile(s.opts.FS, path.Join(s.opts.DataDir, selfSignedFile), certificate)
	}
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certificate, key)
}
