package broker

import (
	"crypto/tls"
	"errors"
	"net"
	"path"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/certificates"
	"github.com/duolog/duolog/internal/vfs"
)

// gRPC clients insist on TLS, so a node that was given no certificate makes one. It keeps it in the data directory, because a client that checks
// certificates has been given that one to trust.
const (
	selfSignedFile    = "self-signed.crt"
	selfSignedKeyFile = "self-signed.key"
	// maxSelfSignedBytes bounds what is read of these files.
	maxSelfSignedBytes = 64 << 10
)

// keepSelfSigned gives the listeners without a certificate that of the data directory, if one of them is for gRPC. Where that fails they show one that
// lasts until the node stops.
func (b *Broker) keepSelfSigned() {
	without := slices.DeleteFunc(slices.Clone(b.listeners), func(d *boundListener) bool { return d.tls == nil || d.tls.store != nil })
	if !slices.ContainsFunc(without, func(d *boundListener) bool { return d.Protocol == GRPC }) {
		return
	}
	shown, err := b.readSelfSigned()
	if err != nil {
		if !errors.Is(err, vfs.ErrNotExist) {
			b.log.Info("the node's self-signed certificate is replaced; clients that trust the old one need the new one", "file", selfSignedFile, "reason", err)
		}
		shown, err = b.writeSelfSigned()
	}
	if err != nil {
		b.log.Warn("the node's self-signed certificate can't be kept, so clients see another one after a restart", "err", err)
		return
	}
	for _, d := range without {
		d.tls.selfSigned = func() (tls.Certificate, error) { return shown, nil }
	}
}

func (b *Broker) readSelfSigned() (tls.Certificate, error) {
	certificate, err := vfs.ReadFile(b.opts.FS, path.Join(b.opts.DataDir, selfSignedFile), maxSelfSignedBytes)
	key, keyErr := vfs.ReadFile(b.opts.FS, path.Join(b.opts.DataDir, selfSignedKeyFile), maxSelfSignedBytes)
	if err = errors.Join(err, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	shown, err := tls.X509KeyPair(certificate, key)
	if err == nil && time.Now().After(shown.Leaf.NotAfter) {
		err = errors.New("it has ended")
	}
	return shown, err
}

// writeSelfSigned replaces both files. After a crash between them they don't fit each other, and the next start replaces them again.
func (b *Broker) writeSelfSigned() (tls.Certificate, error) {
	hosts := []string{"localhost", "127.0.0.1", "::1"}
	for _, a := range b.Addresses() {
		if host, _, err := net.SplitHostPort(a.Advertised); err == nil && !isWildcard(host) && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	certificate, key, err := certificates.SelfSigned(hosts...)
	if err == nil {
		err = vfs.WriteFile(b.opts.FS, path.Join(b.opts.DataDir, selfSignedKeyFile), key)
	}
	if err == nil {
		err = vfs.WriteFile(b.opts.FS, path.Join(b.opts.DataDir, selfSignedFile), certificate)
	}
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certificate, key)
}
