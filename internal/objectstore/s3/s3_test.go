package s3

import (
	"crypto/md5"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/must"
)

// cleanEnvironment hides the developer's AWS configuration, and returns the home directory.
func cleanEnvironment(t *testing.T) string {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	home := t.TempDir()
	t.Setenv("HOME", home)
	return home
}

func TestCredentialSources(t *testing.T) {
	home := cleanEnvironment(t)
	keyOf := func(c Config) (string, error) {
		source, err := credentialsOf(&c)
		if err != nil {
			return "", err
		}
		value, err := source.GetWithContext(nil)
		return value.AccessKeyID, err
	}
	want := func(c Config, key string) {
		t.Helper()
		if got, err := keyOf(c); got != key || err != nil {
			t.Errorf("got key %q, %v, want %q", got, err, key)
		}
	}
	if _, err := keyOf(Config{}); !errors.Is(err, ErrNoCredentials) { // and no fallback to a metadata service
		t.Errorf("without credentials: %v", err)
	}
	file := filepath.Join(home, ".aws", "credentials")
	must.OK(t, os.MkdirAll(filepath.Dir(file), 0o700))
	must.OK(t, os.WriteFile(file, []byte("\ufeff[default]\r\naws_access_key_id = FILE\r\naws_secret_access_key=s\r\n"+
		"[program]\r\ncredential_process = true\r\n"), 0o600))
	want(Config{}, "FILE")
	t.Setenv("AWS_ACCESS_KEY_ID", "ENV")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	want(Config{}, "ENV")
	want(Config{CredentialsFile: file}, "FILE")
	want(Config{CredentialsFile: file, AccessKey: "SETTING", SecretKey: "s"}, "SETTING")
	t.Setenv("AWS_PROFILE", "program")
	if _, err := keyOf(Config{CredentialsFile: file}); err == nil || !strings.Contains(err.Error(), "[program]") {
		t.Errorf("a profile without keys: %v", err)
	}
}

func TestInvalidLocations(t *testing.T) {
	for _, c := range []Config{
		{URL: "s3://"}, {URL: "gs://bucket"}, {URL: "s3://key:hunter2@bucket"},
		{URL: "s3://bucket", Endpoint: "host:9000"},
		{URL: "s3://bucket", Endpoint: "http://key:hunter2@host"}, {URL: "s3://bucket", Endpoint: "http://host/bucket"},
	} {
		c.AccessKey, c.SecretKey = "k", "s"
		if _, err := Open(c); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s at %s: %v", c.URL, c.Endpoint, err)
		}
	}
}

// TestRequests checks the headers that some services reject, and the errors. test/tiered uses a real server.
func TestRequests(t *testing.T) {
	cleanEnvironment(t)
	var requests []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests = append(requests, r.Method+" "+r.URL.RequestURI())
		for name := range r.Header {
			if strings.HasPrefix(name, "If-") || strings.Contains(name, "Checksum") || name == "X-Amz-Trailer" {
				t.Errorf("%s has the header %s", r.Method, name)
			}
		}
		body, _ := io.ReadAll(r.Body)
		sum := md5.Sum(body)
		if len(body) > 0 && r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]) {
			t.Errorf("%s has no valid Content-MD5", r.Method)
		}
		switch {
		case r.Method == http.MethodPost:
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code></Error>")
		case r.Method == http.MethodGet:
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, "<Error><Code>NoSuchKey</Code></Error>")
		}
	}))
	defer server.Close()
	s, err := Open(Config{URL: "s3://bucket/a/b/", Endpoint: server.URL, AccessKey: "k", SecretKey: "s"})
	must.OK(t, err)
	defer s.Close()
	must.OK(t, s.Put(t.Context(), "x", []byte("data")))
	if _, err := s.Get(t.Context(), "x", 0, 1); !errors.Is(err, objectstore.ErrNotFound) {
		t.Errorf("a missing object: %v", err)
	}
	if err := s.Delete(t.Context(), []string{"x"}); err == nil || !strings.Contains(err.Error(), "AccessDenied") {
		t.Errorf("a denied deletion: %v", err)
	}
	const want = "PUT /bucket/a/b/x, GET /bucket/a/b/x, POST /bucket/?delete="
	if got := strings.Join(requests, ", "); got != want {
		t.Errorf("requests: %s, want %s", got, want)
	}
}
