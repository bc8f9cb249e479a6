package s3

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/duolog/duolog/internal/charset"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/vfs"
)

// transport reports the progress of requests, which postpones their deadlines.
type transport struct{ *http.Transport }

func newTransport(s *service) (transport, error) {
	secure := s.endpoint.Scheme == "https"
	t, err := minio.DefaultTransport(secure)
	if err != nil {
		return transport{}, err
	}
	t.MaxIdleConnsPerHost = 128
	t.ReadBufferSize = 64 << 10
	t.ResponseHeaderTimeout = 0 // it would run while a slow link drains the socket's buffer
	if secure && s.caFile != "" {
		t.TLSClientConfig.RootCAs, err = trust(s.caFile)
	}
	return transport{t}, err
}

func trust(file string) (*x509.CertPool, error) {
	pem, err := vfs.ReadFile(vfs.Disk{}, file, maxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("certificates of the S3 endpoint: %w", err)
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	if !pool.AppendCertsFromPEM([]byte(charset.Decode(pem))) {
		return nil, fmt.Errorf("%s contains no PEM certificate", file)
	}
	return pool, nil
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	if r.Body != nil {
		r = r.WithContext(ctx) // a copy
		r.Body = &progressBody{ReadCloser: r.Body, ctx: ctx, upload: true}
	}
	response, err := t.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	objectstore.Progress(ctx, 0)
	response.Body = &progressBody{ReadCloser: response.Body, ctx: ctx}
	return response, nil
}

type progressBody struct {
	io.ReadCloser
	ctx    context.Context
	upload bool
	sent   int64
}

func (b *progressBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.upload {
		b.sent += int64(n)
	}
	if n > 0 {
		objectstore.Progress(b.ctx, b.sent)
	}
	return n, err
}
