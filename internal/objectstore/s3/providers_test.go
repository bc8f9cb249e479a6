package s3

import (
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// openMock opens a store whose connections all lead to a handler on 127.0.0.1, whatever their host name.
func openMock(t *testing.T, c Config, handler http.HandlerFunc) *Store {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return openWithDialer(t, c, func() (net.Conn, error) { return net.Dial("tcp", server.Listener.Addr().String()) })
}

func openWithDialer(t *testing.T, c Config, dial func() (net.Conn, error)) *Store {
	t.Helper()
	c.URL = cmp.Or(c.URL, "s3://bucket")
	c.AccessKey, c.SecretKey = "k", "s"
	s, err := Open(c)
	must.OK(t, err)
	t.Cleanup(s.Close)
	s.transport.Proxy = nil
	s.transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return dial() }
	s.transport.DialTLSContext = s.transport.DialContext
	return s
}

func signedRegion(r *http.Request) string {
	return strings.Split(r.Header.Get("Authorization"), "/")[2]
}

func respondError(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>rejected</Message></Error>", code)
}

func TestHostAndRegion(t *testing.T) {
	const file = "[default]\nregion = eu-west-1 # Ireland\n" +
		"[profile local]\nservices = mine\ns3 =\n  addressing_style = virtual\nregion=lab\n" +
		"[services mine]\ns3 =\n  endpoint_url = http://s3.test\n" +
		"[profile v4]\nregion=eu-north-1\nuse_dualstack_endpoint = false\n"
	const frankfurt = "https://s3.eu-central-1.amazonaws.com"
	for name, c := range map[string]struct {
		config    Config
		env, file string
		want      string
	}{
		"defaults": {want: "bucket.s3.dualstack.us-east-1.amazonaws.com us-east-1"},
		"dual-stack off": {
			config: Config{Region: "eu-west-2", DualStack: "false"},
			want:   "bucket.s3.eu-west-2.amazonaws.com eu-west-2",
		},
		"dual-stack variable": {
			env: "AWS_USE_DUALSTACK_ENDPOINT=false", want: "bucket.s3.us-east-1.amazonaws.com us-east-1",
		},
		"regional endpoint": {
			config: Config{Endpoint: frankfurt}, env: "AWS_REGION=us-west-2",
			want: "bucket.s3.eu-central-1.amazonaws.com eu-central-1",
		},
		"dual-stack on": {
			config: Config{Endpoint: frankfurt, DualStack: "true"},
			want:   "bucket.s3.dualstack.eu-central-1.amazonaws.com eu-central-1",
		},
		"dual-stack endpoint": {
			env:  "AWS_ENDPOINT_URL=https://s3.dualstack.eu-west-3.amazonaws.com",
			want: "bucket.s3.dualstack.eu-west-3.amazonaws.com eu-west-3",
		},
		"FIPS": {
			config: Config{DualStack: "false"}, env: "AWS_USE_FIPS_ENDPOINT=true AWS_DEFAULT_REGION=us-east-2",
			want: "bucket.s3-fips.us-east-2.amazonaws.com us-east-2",
		},
		"config file": {file: file, want: "bucket.s3.dualstack.eu-west-1.amazonaws.com eu-west-1"},
		"variables before file": {
			env:  "AWS_PROFILE=local AWS_REGION=r AWS_ENDPOINT_URL=http://a.test AWS_ENDPOINT_URL_S3=http://b.test",
			file: file, want: "bucket.b.test r",
		},
		"profile":  {file: file, env: "AWS_PROFILE=v4", want: "bucket.s3.eu-north-1.amazonaws.com eu-north-1"},
		"services": {file: file, env: "AWS_PROFILE=local", want: "bucket.s3.test lab"},
		"ignored endpoint": {
			env:  "AWS_ENDPOINT_URL=http://a.test AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true",
			want: "bucket.s3.dualstack.us-east-1.amazonaws.com us-east-1",
		},
		"other service": {config: Config{Endpoint: "https://s3.test"}, want: "s3.test us-east-1"},
	} {
		t.Run(name, func(t *testing.T) {
			home := cleanEnvironment(t)
			must.OK(t, os.Mkdir(filepath.Join(home, ".aws"), 0o700))
			must.OK(t, os.WriteFile(filepath.Join(home, ".aws", "config"), []byte(c.file), 0o600))
			for variable := range strings.FieldsSeq(c.env) {
				key, value, _ := strings.Cut(variable, "=")
				t.Setenv(key, value)
			}
			s := openMock(t, c.config, func(_ http.ResponseWriter, r *http.Request) {
				if got := r.Host + " " + signedRegion(r); got != c.want {
					t.Errorf("host and region: %s, want %s", got, c.want)
				}
			})
			must.OK(t, s.Put(t.Context(), "x", []byte("data")))
		})
	}
}

func TestRegionIsDetected(t *testing.T) {
	cleanEnvironment(t)
	var redirects atomic.Int32
	handler := func(w http.ResponseWriter, r *http.Request) {
		if signedRegion(r) != "ap-south-1" || !strings.Contains(r.Host, "ap-south-1") {
			redirects.Add(1)
			w.Header().Set("X-Amz-Bucket-Region", "ap-south-1")
			respondError(w, http.StatusMovedPermanently, "PermanentRedirect")
			return
		}
		fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
	}
	s := openMock(t, Config{}, handler)
	_, err := s.List(t.Context(), "", "")
	must.OK(t, err)
	must.OK(t, s.Put(t.Context(), "x", []byte("data")))
	if redirects.Load() != 1 || s.Region() != "ap-south-1" {
		t.Errorf("region %s after %d redirects", s.Region(), redirects.Load())
	}
	err = openMock(t, Config{Region: "eu-west-1"}, handler).Put(t.Context(), "x", []byte("data"))
	if !errors.Is(err, objectstore.ErrRejected) || !strings.Contains(err.Error(), "ap-south-1, not eu-west-1") {
		t.Errorf("a wrong region setting: %v", err)
	}
}

func TestUnusableOptionsAreRejected(t *testing.T) {
	cleanEnvironment(t)
	for want, c := range map[string]Config{
		"directory bucket":    {URL: "s3://logs--use1-az4--x-s3"},
		"check the region":    {Region: "eu-centrall-1"},
		"restore request":     {StorageClass: "DEEP_ARCHIVE"},
		"not AES256":          {Encryption: "AES256", KMSKey: "key"},
		"must be one of none": {Encryption: "kms"},
		"without spaces":      {KMSKey: "key\n"},
	} {
		c.URL = cmp.Or(c.URL, "s3://bucket")
		c.AccessKey, c.SecretKey = "k", "s"
		if _, err := Open(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestUploadHeaders(t *testing.T) {
	cleanEnvironment(t)
	for want, c := range map[string]Config{
		"||":                   {Encryption: "none"},
		"AES256||STANDARD_IA":  {Encryption: "AES256", StorageClass: "STANDARD_IA"},
		"aws:kms||":            {Encryption: "aws:kms"},
		"aws:kms|alias/logs|":  {Encryption: "none", KMSKey: "alias/logs"},
		"aws:kms:dsse|key-id|": {Encryption: "aws:kms:dsse", KMSKey: "key-id"},
	} {
		s := openMock(t, c, func(_ http.ResponseWriter, r *http.Request) {
			got := r.Header.Get("X-Amz-Server-Side-Encryption") + "|" +
				r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") + "|" + r.Header.Get("X-Amz-Storage-Class")
			if got != want {
				t.Errorf("headers %s, want %s", got, want)
			}
		})
		must.OK(t, s.Put(t.Context(), "x", []byte("data")))
	}
}

func TestCABundleVariable(t *testing.T) {
	bundle := filepath.Join(cleanEnvironment(t), "bundle.pem")
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	must.OK(t, os.WriteFile(bundle, certificate, 0o600))
	put := func() error {
		s, err := Open(Config{URL: "s3://bucket", Endpoint: server.URL, AccessKey: "k", SecretKey: "s"})
		must.OK(t, err)
		defer s.Close()
		return s.Put(t.Context(), "x", []byte("data"))
	}
	if err := put(); !errors.Is(err, objectstore.ErrRejected) {
		t.Errorf("an unknown authority: %v", err)
	}
	t.Setenv("AWS_CA_BUNDLE", bundle)
	must.OK(t, put())
}

func TestDeleteWithoutBatchRequest(t *testing.T) {
	cleanEnvironment(t)
	for endpoint, wantBatches := range map[string]int32{"https://storage.googleapis.com": 0, "https://gcs.test": 1} {
		var batches, singles atomic.Int32
		s := openMock(t, Config{Endpoint: endpoint}, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodPost:
				batches.Add(1)
				respondError(w, http.StatusBadRequest, "NotImplemented")
			case strings.HasSuffix(r.URL.Path, "/missing"):
				respondError(w, http.StatusNotFound, "NoSuchKey")
			case strings.HasSuffix(r.URL.Path, "/locked"):
				respondError(w, http.StatusForbidden, "AccessDenied")
			default:
				singles.Add(1)
				w.WriteHeader(http.StatusNoContent)
			}
		})
		must.OK(t, s.Delete(t.Context(), []string{"a", "missing", "b"}))
		must.OK(t, s.Delete(t.Context(), []string{"c"}))
		if batches.Load() != wantBatches || singles.Load() != 3 {
			t.Errorf("%s: %d batch and %d single requests", endpoint, batches.Load(), singles.Load())
		}
		if err := s.Delete(t.Context(), []string{"locked"}); !errors.Is(err, objectstore.ErrRejected) {
			t.Errorf("%s: a denied deletion: %v", endpoint, err)
		}
	}
}

func TestErrorsAreClassified(t *testing.T) {
	cleanEnvironment(t)
	for code, want := range map[string]error{
		"InvalidObjectState": objectstore.ErrArchived, "AccessDenied": objectstore.ErrRejected,
	} {
		s := openMock(t, Config{}, func(w http.ResponseWriter, _ *http.Request) {
			respondError(w, http.StatusForbidden, code)
		})
		if _, err := s.Get(t.Context(), "x", 0, 1); !errors.Is(err, want) || !strings.Contains(err.Error(), code) {
			t.Errorf("%s: %v", code, err)
		}
	}
}

func TestUnsortedListingIsRejected(t *testing.T) {
	cleanEnvironment(t)
	var keys atomic.Value
	s := openMock(t, Config{}, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<ListBucketResult>")
		for _, key := range keys.Load().(string) {
			fmt.Fprintf(w, "<Contents><Key>%c</Key></Contents>", key)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	})
	for after, listed := range map[string]string{"": "acb", "a": "abc"} {
		keys.Store(listed)
		if _, err := s.List(t.Context(), "", after); !errors.Is(err, objectstore.ErrRejected) {
			t.Errorf("%s after %q: %v", listed, after, err)
		}
	}
}

// brokenResponse ends the connection after a number of bytes of the body.
type brokenResponse struct {
	http.ResponseWriter
	bytes int
}

func (b brokenResponse) Write(p []byte) (int, error) {
	if len(p) <= b.bytes {
		return b.ResponseWriter.Write(p)
	}
	_, _ = b.ResponseWriter.Write(p[:b.bytes])
	b.ResponseWriter.(http.Flusher).Flush()
	panic(http.ErrAbortHandler)
}

func TestBrokenDownloadIsResumed(t *testing.T) {
	cleanEnvironment(t)
	const content = "abcdefghijklmnopqrstuvwxyz"
	open := func(bytesPerResponse int) *Store {
		return openMock(t, Config{}, func(w http.ResponseWriter, r *http.Request) {
			http.ServeContent(brokenResponse{w, bytesPerResponse}, r, "", time.Now(), strings.NewReader(content))
		})
	}
	if got, err := open(4).Get(t.Context(), "x", 1, 23); err != nil || string(got) != content[1:24] {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := open(0).Get(t.Context(), "x", 1, 23); err == nil || errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("broken responses must not look like a short object: %v", err)
	}
	for _, offset := range []int64{20, 30} {
		if _, err := open(100).Get(t.Context(), "x", offset, 10); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("a range from %d beyond the end: %v", offset, err)
		}
	}
}

// pipeListener connects a server and its clients in memory, so that they can run in virtual time.
type pipeListener struct {
	conns  chan net.Conn
	closed sync.Once
}

func (l *pipeListener) dial() (net.Conn, error) {
	client, server := net.Pipe()
	l.conns <- server
	return client, nil
}

func (l *pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l *pipeListener) Close() error {
	l.closed.Do(func() { close(l.conns) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func TestSlowServiceDoesNotTimeOut(t *testing.T) {
	cleanEnvironment(t)
	bubble.Test(t, func(t *testing.T) {
		const objectBytes, bytesPerSecond = 8 << 20, 16 << 10
		listener := &pipeListener{conns: make(chan net.Conn)}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodDelete {
				time.Sleep(time.Second)
				w.WriteHeader(http.StatusNoContent)
				return
			}
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			for range objectBytes / bytesPerSecond {
				time.Sleep(time.Second)
				if r.Method == http.MethodPut {
					_, _ = io.CopyN(io.Discard, r.Body, bytesPerSecond)
				} else {
					_, _ = w.Write(make([]byte, bytesPerSecond))
				}
			}
		})}
		go func() { _ = server.Serve(listener) }()
		defer server.Close()
		bucket := openWithDialer(t, Config{Endpoint: "https://storage.googleapis.com"}, listener.dial)
		s := objectstore.Limit(bucket, 10*time.Second, nil)
		must.OK(t, s.Put(t.Context(), "x", make([]byte, objectBytes)))
		_, err := s.Get(t.Context(), "x", 0, objectBytes)
		must.OK(t, err)
		must.OK(t, s.Delete(t.Context(), strings.Fields(strings.Repeat("x ", objectstore.PageSize))))
	})
}
