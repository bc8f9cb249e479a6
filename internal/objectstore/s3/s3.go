// Package s3 is an objectstore.Store in an S3-compatible service. It uses only single PUTs, ranged GETs, listings and
// batch deletes, and contacts no host but the endpoint unless Config.Role is set.
package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/vfs"
)

// Scheme begins the URL of a bucket.
const Scheme = "s3://"

// Config locates a bucket and its credentials. Empty fields fall back to the environment variables of AWS's tools.
type Config struct {
	URL      string // s3://BUCKET or s3://BUCKET/PREFIX
	Endpoint string // http(s)://HOST[:PORT]; default Amazon S3
	Region   string // default us-east-1
	// Addressing is "path", "virtual" or "auto", which is virtual for Amazon, Google and Alibaba.
	Addressing string
	CAFile     string // PEM certificates to trust in addition to the system's

	AccessKey, SecretKey string
	// CredentialsFile is a file in the format of ~/.aws/credentials.
	CredentialsFile string
	// Role takes temporary credentials from a web identity token, the container or the instance metadata service.
	Role bool
}

// ParseURL splits the URL of a bucket. prefix is empty or ends with a slash.
func ParseURL(location string) (bucket, prefix string, err error) {
	rest, ok := strings.CutPrefix(location, Scheme)
	bucket, prefix, _ = strings.Cut(rest, "/")
	if !ok || strings.Contains(bucket, "@") { // do not repeat a URL with credentials
		return "", "", errors.New("a bucket's URL must have the form s3://BUCKET/PREFIX, without credentials")
	}
	if err := s3utils.CheckValidBucketName(bucket); err != nil {
		return "", "", fmt.Errorf("bucket %q: %w", bucket, err)
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	return bucket, prefix, nil
}

// ParseEndpoint validates the URL of a service.
func ParseEndpoint(endpoint string) (*url.URL, error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil ||
		strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return nil, errors.New("an S3 endpoint must have the form https://HOST[:PORT] or http://HOST[:PORT]")
	}
	return u, nil
}

// Store is a prefix in a bucket.
type Store struct {
	client         minio.Core
	transport      *http.Transport
	bucket, prefix string
}

// attempts is the number of tries per request, within its deadline.
const attempts = 3

// Open returns a store without contacting the service. It must be closed.
func Open(c Config) (*Store, error) {
	s := &Store{}
	var err error
	if s.bucket, s.prefix, err = ParseURL(c.URL); err != nil {
		return nil, err
	}
	endpoint, err := ParseEndpoint(cmp.Or(c.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"),
		"https://s3.amazonaws.com"))
	if err != nil {
		return nil, err
	}
	secure := endpoint.Scheme == "https"
	if s.transport, err = minio.DefaultTransport(secure); err != nil {
		return nil, err
	}
	s.transport.MaxIdleConnsPerHost, s.transport.ReadBufferSize = 128, 64<<10
	if secure && c.CAFile != "" {
		if s.transport.TLSClientConfig.RootCAs, err = trust(c.CAFile); err != nil {
			return nil, err
		}
	}
	credentials, err := credentialsOf(&c)
	if err != nil {
		return nil, err
	}
	lookup := map[string]minio.BucketLookupType{"path": minio.BucketLookupPath, "virtual": minio.BucketLookupDNS}
	s.client.Client, err = minio.New(endpoint.Host, &minio.Options{
		Creds: credentials, Secure: secure, Transport: s.transport, BucketLookup: lookup[c.Addressing],
		Region:     cmp.Or(c.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), "us-east-1"),
		MaxRetries: attempts,
	})
	return s, err
}

func trust(file string) (*x509.CertPool, error) {
	pem, err := vfs.ReadFile(vfs.Disk{}, file, maxFileBytes)
	if err != nil {
		return nil, err
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s contains no PEM certificate", file)
	}
	return pool, nil
}

// Close closes idle connections.
func (s *Store) Close() { s.transport.CloseIdleConnections() }

// Put implements objectstore.Store. The service verifies Content-MD5, the only checksum that all of them support.
func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	sum := md5.Sum(data)
	_, err := s.client.PutObject(ctx, s.bucket, s.prefix+name, bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sum[:]), "", minio.PutObjectOptions{DisableContentSha256: true})
	return explain(err)
}

// Get implements objectstore.Store.
func (s *Store) Get(ctx context.Context, name string, offset int64, length int) ([]byte, error) {
	var o minio.GetObjectOptions
	if err := o.SetRange(offset, offset+int64(length)-1); err != nil {
		return nil, err
	}
	body, info, _, err := s.client.GetObject(ctx, s.bucket, s.prefix+name, o)
	if err != nil {
		return nil, explain(err)
	}
	defer func() { _ = body.Close() }() // read-only
	if info.Size >= 0 && info.Size != int64(length) {
		return nil, fmt.Errorf("got %d bytes instead of %d: %w", info.Size, length, io.ErrUnexpectedEOF)
	}
	data := make([]byte, length)
	if _, err := io.ReadFull(body, data); err != nil {
		return nil, err
	}
	return data, nil
}

// List implements objectstore.Store.
func (s *Store) List(ctx context.Context, prefix, after string) (page []objectstore.Object, err error) {
	o := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true, MaxKeys: objectstore.PageSize}
	if after != "" {
		o.StartAfter = s.prefix + after
	}
	for info := range s.client.ListObjectsIter(ctx, s.bucket, o) {
		if info.Err != nil {
			return nil, explain(info.Err)
		}
		page = append(page, objectstore.Object{Name: strings.TrimPrefix(info.Key, s.prefix), Bytes: info.Size})
		if len(page) == objectstore.PageSize {
			break
		}
	}
	return page, ctx.Err() // the iterator ends silently when ctx is done
}

// Delete implements objectstore.Store.
func (s *Store) Delete(ctx context.Context, names []string) (failed error) {
	results, err := s.client.RemoveObjectsWithIter(ctx, s.bucket, func(yield func(minio.ObjectInfo) bool) {
		for _, name := range names {
			if !yield(minio.ObjectInfo{Key: s.prefix + name}) {
				return
			}
		}
	}, minio.RemoveObjectsOptions{})
	if err != nil {
		return explain(err)
	}
	for r := range results {
		if err := explain(r.Err); !errors.Is(err, objectstore.ErrNotFound) {
			failed = cmp.Or(failed, err)
		}
	}
	return cmp.Or(failed, ctx.Err())
}

// explain adds the service's error code to its message.
func explain(err error) error {
	switch response := minio.ToErrorResponse(err); response.Code {
	case "":
		return err
	case minio.NoSuchKey:
		return objectstore.ErrNotFound
	default:
		return fmt.Errorf("%s: %w", response.Code, err)
	}
}
