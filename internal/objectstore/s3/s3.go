// Package s3 is an objectstore.Store in an S3-compatible service. It uses only single PUTs, ranged GETs, listings and
// deletes. It contacts only the endpoint or its proxy, and at Amazon the host of the bucket's region, unless
// Config.Role is set.
package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/internal/objectstore"
)

const (
	// attempts is the number of tries per request, within its deadline.
	attempts = 3
	// singleDeletes is the number of concurrent requests to a service without batch deletes.
	singleDeletes = 16
)

// Store is a prefix in a bucket.
type Store struct {
	bucket, prefix string
	service        *service
	credentials    *credentials.Credentials
	transport      transport
	putOptions     minio.PutObjectOptions

	client        atomic.Pointer[client]
	noBatchDelete atomic.Bool
}

// client signs requests for one region.
type client struct {
	minio.Core
	region string
}

// Open returns a store without contacting the service. It must be closed.
func Open(c Config) (*Store, error) {
	s := &Store{putOptions: c.putOptions()}
	var err error
	if s.bucket, s.prefix, err = ParseURL(c.URL); err != nil {
		return nil, err
	}
	if err := c.CheckOptions(); err != nil {
		return nil, err
	}
	if s.service, err = serviceOf(&c); err != nil {
		return nil, err
	}
	if s.transport, err = newTransport(s.service); err != nil {
		return nil, err
	}
	if s.credentials, err = credentialsOf(&c); err != nil {
		return nil, err
	}
	s.noBatchDelete.Store(s3utils.IsGoogleEndpoint(*s.service.endpoint))
	if err := s.useRegion(s.service.region); err != nil {
		return nil, err
	}
	return s, nil
}

// Endpoint returns the configured endpoint, or "" for the default.
func (s *Store) Endpoint() string { return s.service.configured }

// Region returns the bucket's region, as far as it is known.
func (s *Store) Region() string { return s.client.Load().region }

// Close closes idle connections.
func (s *Store) Close() { s.transport.CloseIdleConnections() }

func (s *Store) newClient(region string, keys *credentials.Credentials) (*minio.Client, error) {
	c, err := minio.New(s.service.endpoint.Host, &minio.Options{
		Creds: keys, Secure: s.service.endpoint.Scheme == "https", Transport: s.transport,
		BucketLookup: s.service.lookup, Region: region, MaxRetries: attempts,
	})
	if err == nil {
		c.SetS3EnableDualstack(s.service.dualStack)
	}
	return c, err
}

func (s *Store) useRegion(region string) error {
	if err := s.checkAmazonRegion(region); err != nil {
		return err
	}
	c, err := s.newClient(region, s.credentials)
	if err == nil {
		s.client.Store(&client{minio.Core{Client: c}, region})
	}
	return err
}

// checkAmazonRegion rejects a region that is missing from the library's table of hosts. The library would send its
// requests to us-east-1. Signing a URL reveals the host without a request.
func (s *Store) checkAmazonRegion(region string) error {
	if !s3utils.IsAmazonEndpoint(*s.service.endpoint) {
		return nil
	}
	c, err := s.newClient(region, credentials.NewStaticV4("unused", "unused", ""))
	if err != nil {
		return err
	}
	signed, err := c.PresignedGetObject(context.Background(), s.bucket, "unused", time.Minute, nil)
	if err == nil && !strings.Contains(signed.Host, "."+region+".") {
		err = fmt.Errorf("requests for the region %q would go to %s: check the region and the endpoint", region,
			signed.Host)
	}
	return err
}

// do runs a request. If the response names another region, and none was chosen for this bucket, it switches to that
// region and repeats the request.
func (s *Store) do(request func(c *client) error) error {
	c := s.client.Load()
	err := request(c)
	if response := minio.ToErrorResponse(err); !s.service.fixedRegion && isWrongRegion(&response, c.region) {
		if err = s.useRegion(response.Region); err == nil {
			err = request(s.client.Load())
		}
	}
	return s.explain(err)
}

// Put implements objectstore.Store. The service verifies Content-MD5, the only checksum that all of them support.
func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	sum := md5.Sum(data)
	return s.do(func(c *client) error {
		_, err := c.PutObject(ctx, s.bucket, s.prefix+name, bytes.NewReader(data), int64(len(data)),
			base64.StdEncoding.EncodeToString(sum[:]), "", s.putOptions)
		return err
	})
}

// Get implements objectstore.Store. If a response breaks off, it requests the rest.
func (s *Store) Get(ctx context.Context, name string, offset int64, length int) ([]byte, error) {
	var data []byte
	var version string
	for fruitless := 0; ; {
		body, info, err := s.open(ctx, name, offset+int64(len(data)), length-len(data))
		if err != nil {
			return nil, err
		}
		if len(data) > 0 && info.ETag != version {
			_ = body.Close() // read-only
			return nil, errors.New("the object was replaced during its download")
		}
		version = info.ETag
		data = slices.Grow(data, length-len(data))
		n, err := io.ReadFull(body, data[len(data):length])
		_ = body.Close() // read-only
		data = data[:len(data)+n]
		if err == nil {
			return data, nil
		}
		if n == 0 {
			fruitless++
		}
		if fruitless == attempts || ctx.Err() != nil {
			return nil, fmt.Errorf("the response broke off after %d of %d bytes: %v", len(data), length, err)
		}
	}
}

// open requests a range of an object.
func (s *Store) open(
	ctx context.Context, name string, offset int64, length int,
) (body io.ReadCloser, info minio.ObjectInfo, err error) {
	var o minio.GetObjectOptions
	if err := o.SetRange(offset, offset+int64(length)-1); err != nil {
		return nil, info, err
	}
	err = s.do(func(c *client) (err error) {
		body, info, _, err = c.GetObject(ctx, s.bucket, s.prefix+name, o)
		return err
	})
	if err == nil && info.Size >= 0 && info.Size != int64(length) {
		_ = body.Close() // read-only
		return nil, info, fmt.Errorf("got %d bytes instead of %d: %w", info.Size, length, io.ErrUnexpectedEOF)
	}
	return body, info, err
}

// errUnsorted protects the callers of List, which would skip objects or never finish.
var errUnsorted = rejection{errors.New("the service does not list objects in ascending order, or ignores start-after")}

// List implements objectstore.Store.
func (s *Store) List(ctx context.Context, prefix, after string) (page []objectstore.Object, err error) {
	o := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true, MaxKeys: objectstore.PageSize}
	if after != "" {
		o.StartAfter = s.prefix + after
	}
	err = s.do(func(c *client) error {
		page = nil
		last := o.StartAfter
		for info := range c.ListObjectsIter(ctx, s.bucket, o) {
			if info.Err != nil {
				return info.Err
			}
			if info.Key <= last {
				return errUnsorted
			}
			last = info.Key
			page = append(page, objectstore.Object{Name: strings.TrimPrefix(info.Key, s.prefix), Bytes: info.Size})
			if len(page) == objectstore.PageSize {
				break
			}
		}
		return ctx.Err() // the iterator ends silently when ctx is done
	})
	if err != nil {
		return nil, err
	}
	return page, nil
}

// Delete implements objectstore.Store. Google's service has no batch deletes, and is not always known by its host name.
func (s *Store) Delete(ctx context.Context, names []string) error {
	if !s.noBatchDelete.Load() {
		unsupported := false
		err := s.do(func(c *client) error {
			err := s.deleteBatch(ctx, c, names)
			unsupported = slices.Contains([]int{
				http.StatusBadRequest, http.StatusMethodNotAllowed, http.StatusNotImplemented,
			}, minio.ToErrorResponse(err).StatusCode)
			return err
		})
		if !unsupported {
			return err
		}
	}
	deletes, ctx := errgroup.WithContext(ctx)
	deletes.SetLimit(singleDeletes)
	for _, name := range names {
		deletes.Go(func() error {
			return s.do(func(c *client) error {
				return ignoreMissing(c.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{}))
			})
		})
	}
	if err := deletes.Wait(); err != nil {
		return err
	}
	s.noBatchDelete.Store(true)
	return nil
}

func (s *Store) deleteBatch(ctx context.Context, c *client, names []string) error {
	results, err := c.RemoveObjectsWithIter(ctx, s.bucket, func(yield func(minio.ObjectInfo) bool) {
		for _, name := range names {
			if !yield(minio.ObjectInfo{Key: s.prefix + name}) {
				return
			}
		}
	}, minio.RemoveObjectsOptions{})
	if err != nil {
		return err
	}
	for r := range results {
		err = cmp.Or(err, ignoreMissing(r.Err))
	}
	return cmp.Or(err, ctx.Err())
}

func ignoreMissing(err error) error {
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil
	}
	return err
}
