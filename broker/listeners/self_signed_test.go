package listeners

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"path"
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/wire"
)

// A client that trusts the certificate from the first start can connect after a restart. A corrupt certificate is
// replaced.
func TestSelfSignedCertificateIsKept(t *testing.T) {
	fs := vfs.NewMemory()
	o := testOptions(fs)
	file := path.Join(o.DataDir, selfSignedFile)
	var roots *x509.CertPool
	connect := func() error {
		t.Helper()
		s := bind(t, o)
		s.Accept(func(*config.Listener) wire.Handler { return func(*wire.Conn) error { return nil } })
		if roots == nil {
			trusted, err := vfs.ReadFile(fs, file, maxSelfSignedBytes)
			must.OK(t, err)
			roots = x509.NewCertPool()
			roots.AppendCertsFromPEM(trusted)
		}
		c, err := tls.Dial("tcp", s.First(config.GRPC).socket.Addr().String(),
			&tls.Config{RootCAs: roots, NextProtos: []string{"h2"}})
		if err != nil {
			return err
		}
		return c.Close()
	}
	must.OK(t, connect())
	must.OK(t, connect())
	must.OK(t, vfs.WriteFile(fs, file, []byte("torn")))
	var unknown *tls.CertificateVerificationError
	if err := connect(); !errors.As(err, &unknown) {
		t.Errorf("with the certificate of before: %v", err)
	}
	roots = nil
	must.OK(t, connect())
}
