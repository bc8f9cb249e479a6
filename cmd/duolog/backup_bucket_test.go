package main

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/must"
)

// mockBucket is an S3 service on 127.0.0.1 with the bucket "bucket".
type mockBucket struct {
	objectstore.Fault

	mu        sync.Mutex
	intercept func(w http.ResponseWriter, r *http.Request) (handled bool)
}

// newMockBucket starts the service, and makes it the default of the commands.
func newMockBucket(t *testing.T) *mockBucket {
	b := &mockBucket{}
	server := httptest.NewServer(b)
	t.Cleanup(server.Close)
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_S3": server.URL, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "false",
		"AWS_ACCESS_KEY_ID": "k", "AWS_SECRET_ACCESS_KEY": "s", "AWS_CONFIG_FILE": os.DevNull,
	} {
		t.Setenv(name, value)
	}
	return b
}

func (b *mockBucket) interceptWith(f func(http.ResponseWriter, *http.Request) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.intercept = f
}

func (b *mockBucket) intercepted(w http.ResponseWriter, r *http.Request) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.intercept != nil && b.intercept(w, r)
}

func (b *mockBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	name := strings.TrimPrefix(r.URL.Path, "/bucket/")
	data, exists := b.Objects()[name]
	switch {
	case b.intercepted(w, r):
	case r.Method == http.MethodPut:
		_ = b.Put(r.Context(), name, body)
	case r.Method == http.MethodPost:
		var request struct {
			Keys []string `xml:"Object>Key"`
		}
		_ = xml.Unmarshal(body, &request)
		_ = b.Delete(r.Context(), request.Keys)
		fmt.Fprint(w, "<DeleteResult></DeleteResult>")
	case name == "":
		page, _ := b.List(r.Context(), r.URL.Query().Get("prefix"), r.URL.Query().Get("start-after"))
		fmt.Fprint(w, "<ListBucketResult>")
		for _, o := range page {
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", o.Name, o.Bytes)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case exists:
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(data))
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

// damage changes a byte of a text in the object below a prefix that contains it.
func (b *mockBucket) damage(t *testing.T, prefix, text string) {
	t.Helper()
	for name, data := range b.Objects() {
		if strings.HasPrefix(name, prefix) && bytes.Contains(data, []byte(text)) {
			must.OK(t, b.Put(t.Context(), name, bytes.Replace(data, []byte(text), []byte("?"+text[1:]), 1)))
			return
		}
	}
	t.Fatalf("no object below %s contains %s", prefix, text)
}

// expectStatus runs a command, checks its exit status and that its output contains the texts, and returns its stdout.
func expectStatus(t *testing.T, status int, args []string, texts ...string) string {
	t.Helper()
	code, stdout, stderr := command(t, args...)
	missing := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(stdout+stderr, text) })
	if code != status || missing {
		t.Fatalf("%s: status %d, want %d and %q:\n%s%s", args, code, status, texts, stdout, stderr)
	}
	return stdout
}

func backUpTo(t *testing.T, location string, n *testNode, flags ...string) (made backupResult) {
	t.Helper()
	args := append([]string{"backup", location, "-b", n.addresses["PLAINTEXT"], "-o", "json"}, flags...)
	must.OK(t, json.Unmarshal([]byte(expectStatus(t, 0, args)), &made))
	return made
}

func restoreArgs(t *testing.T, location string, flags ...string) []string {
	return append([]string{"restore", location, "--data-dir", filepath.Join(t.TempDir(), "data")}, flags...)
}

func TestBackupToBucket(t *testing.T) {
	n := smallNode(t, t.TempDir())
	produceNumbered(t, n.addresses["PLAINTEXT"], 0, backupRecords)
	const url = "s3://bucket/p"

	t.Run("damaged part", func(t *testing.T) {
		bucket := newMockBucket(t)
		first := backUpTo(t, url, n)
		if again := backUpTo(t, url, n); again.Copied*10 > again.Bytes {
			t.Errorf("an unchanged cluster uploaded %d of %d bytes", again.Copied, again.Bytes)
		}
		bucket.damage(t, "p/backups/parts/", numbered(10))
		expectStatus(t, 0, []string{"backup", url, "-b", n.addresses["PLAINTEXT"]}, "earlier backup is corrupt")
		expectStatus(t, 1, []string{"backup", "verify", url}, first.ID+": NOT restorable", "2 of 3 backups")
		expectStatus(t, 0, []string{"backup", "verify", url, "--backup", "latest", "-o", "json"}, `"restorable": true`)
		expectStatus(t, 1, restoreArgs(t, url, "--backup", first.ID), "is corrupt", "use an older backup")
		expectStatus(t, 0, restoreArgs(t, url))
		backUpTo(t, url, n, "--keep", "1ms")
		expectStatus(t, 0, []string{"backup", "verify", url})
	})
	t.Run("damaged manifest", func(t *testing.T) {
		bucket := newMockBucket(t)
		first, second := backUpTo(t, url, n), backUpTo(t, url, n)
		must.OK(t, bucket.Put(t.Context(), "p/backups/manifests/"+second.ID+".json", []byte("{")))
		expectStatus(t, 0, []string{"restore", url, "--list"}, first.ID, "unreadable")
		expectStatus(t, 1, restoreArgs(t, url), "use an older backup")
		expectStatus(t, 0, restoreArgs(t, url, "--backup", first.ID))
		third := backUpTo(t, url, n)
		expectStatus(t, 1, []string{"backup", "verify", url}, "1 of 3 backups")
		expectStatus(t, 0, []string{"backup", "delete", url, first.ID, second.ID})
		expectStatus(t, 0, []string{"backup", "verify", url})
		expectStatus(t, 0, []string{"backup", "delete", url, third.ID})
		if left := len(bucket.Objects()); left > 0 {
			t.Errorf("%d objects are left", left)
		}
	})
	t.Run("resumed", func(t *testing.T) {
		bucket := newMockBucket(t)
		deny := func(method, path string, allowed int) {
			bucket.interceptWith(func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method != method || !strings.Contains(r.URL.Path, path) {
					return false
				}
				allowed--
				if allowed < 0 {
					w.WriteHeader(http.StatusForbidden)
				}
				return allowed < 0
			})
		}
		deny(http.MethodPut, "/manifests/", 0)
		expectStatus(t, 1, []string{"backup", url, "-b", n.addresses["PLAINTEXT"]}, "AccessDenied")
		bucket.interceptWith(nil)
		if made := backUpTo(t, url, n); made.Copied*10 > made.Bytes {
			t.Errorf("the second run uploaded %d of %d bytes", made.Copied, made.Bytes)
		}

		restore := restoreArgs(t, url)
		var segments []string
		for name, data := range bucket.Objects() {
			if bytes.Contains(data, []byte(numbered(0))) {
				segments = slices.Insert(segments, 0, name)
			} else if bytes.Contains(data, []byte(numbered(backupRecords-1))) {
				segments = append(segments, name)
			}
		}
		deny(http.MethodGet, segments[1], 0)
		expectStatus(t, 1, restore, "AccessDenied")
		deny(http.MethodGet, segments[0], 0)
		expectStatus(t, 0, restore)
		awaitRecords(t, smallNode(t, restore[3]))
	})
	t.Run("options and outages", func(t *testing.T) {
		bucket := newMockBucket(t)
		broken := 0
		bucket.interceptWith(func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method != http.MethodPut {
				return false
			}
			if r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") != "key" ||
				r.Header.Get("X-Amz-Storage-Class") != "STANDARD_IA" {
				t.Errorf("%s has the headers %v", r.URL.Path, r.Header)
			}
			if strings.Contains(r.URL.Path, "running") || broken == 4 { // more than the client's own attempts
				return false
			}
			broken++
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		})
		expectStatus(t, 0, []string{
			"backup", url, "-b", n.addresses["PLAINTEXT"], "--s3-sse-kms-key-id", "key", "--s3-storage-class",
			"STANDARD_IA", "--retry-for", "5m",
		}, "retrying")
	})
	t.Run("corrupt replica", func(t *testing.T) {
		newMockBucket(t)
		original := backUpTo(t, t.TempDir(), n)
		a, b := newFakeReplica(t, original.Directory, 1), newFakeReplica(t, original.Directory, 2)
		name := a.pick(t, firstSegment)
		clear(a.files[name][100_000:130_000])
		clear(b.files[name][700_000:704_096])
		expectStatus(t, 0, []string{"backup", url, "-b", a.address + "," + b.address, "--retry-for", "0"}, "repaired")
		expectStatus(t, 0, []string{"backup", "verify", url})
	})
	t.Run("damaged manifest in a directory", func(t *testing.T) {
		dir := t.TempDir()
		first := backUpTo(t, dir, n)
		manifest := filepath.Join(first.Directory, "backup.json")
		data, err := os.ReadFile(manifest)
		must.OK(t, err)
		must.OK(t, os.WriteFile(manifest, bytes.Replace(data, []byte(first.Cluster), []byte("other"), 1), 0o600))
		backUpTo(t, dir, n)
		must.OK(t, os.Remove(manifest))
		expectStatus(t, 0, []string{"restore", dir, "--list"}, "unreadable")
		expectStatus(t, 1, []string{"backup", "verify", dir}, "1 of 2 backups")
		expectStatus(t, 1, []string{"backup", dir, "-b", smallNode(t, t.TempDir()).addresses["PLAINTEXT"]},
			"use a separate directory")
	})
}

// awaitRecords checks that a node serves the records of produceNumbered.
func awaitRecords(t *testing.T, n *testNode) {
	t.Helper()
	expectStatus(t, 0, []string{
		"consume", "orders", "--from-beginning", "-n", fmt.Sprint(backupRecords), "-b", n.addresses["PLAINTEXT"],
	}, numbered(0), numbered(backupRecords-1))
}

func tieredNode(t *testing.T, dir string, flags ...string) *testNode {
	t.Helper()
	return startNode(t, append([]string{
		"--data-dir", dir, "--listeners", freePorts, "--remote-log-storage-system-enable=true",
		"--remote-log-manager-task-interval-ms=50", "--remote-log-object-bytes=524288",
	}, flags...)...)
}

// produceTiered writes records to the topic orders, and waits until they are only in the object store.
func produceTiered(t *testing.T, n *testNode) {
	t.Helper()
	address := n.addresses["PLAINTEXT"]
	expectStatus(t, 0, []string{
		"topic", "create", "orders", "--partitions", "1", "-b", address,
		"--config", "remote.storage.enable=true", "--config", "local.retention.ms=1",
	})
	produceNumbered(t, address, 0, backupRecords)
	poll, timeout := time.Tick(50*time.Millisecond), time.After(2*time.Minute)
	for {
		var topic admin.Topic
		described := expectStatus(t, 0, []string{"topic", "describe", "orders", "-b", address, "-o", "json"})
		must.OK(t, json.Unmarshal([]byte(described), &topic))
		if tiers := topic.Partitions[0].Tiers; tiers != nil && tiers.LocalStart == backupRecords {
			return
		}
		select {
		case <-poll:
		case <-timeout:
			t.Fatalf("the records were not evicted: %s", described)
		}
	}
}

func TestBackupIncludesStoreInDataDirectory(t *testing.T) {
	bucket, dataDir := newMockBucket(t), t.TempDir()
	n := tieredNode(t, dataDir)
	produceTiered(t, n)
	locations := []string{t.TempDir(), "s3://bucket/p"}
	for _, location := range locations {
		backUpTo(t, location, n)
		if again := backUpTo(t, location, n); !again.Tiered.Included || again.Copied*10 > again.Bytes {
			t.Errorf("%s: copied %d of %d bytes again; %+v", location, again.Copied, again.Bytes, again.Tiered)
		}
	}
	n.stop()
	must.OK(t, os.RemoveAll(filepath.Join(dataDir, "remote")))
	for _, location := range locations {
		expectStatus(t, 0, []string{"backup", "verify", location}, "included and verified")
		restore := restoreArgs(t, location)
		expectStatus(t, 0, restore, "default object store")
		restored := tieredNode(t, restore[3])
		awaitRecords(t, restored)
		backUpTo(t, t.TempDir(), restored)
		restored.stop()
	}
	bucket.damage(t, "p/backups/parts/", numbered(10))
	expectStatus(t, 1, []string{"backup", "verify", locations[1]}, "NOT restorable")
}

func TestBackupChecksTieredObjects(t *testing.T) {
	bucket, dir := newMockBucket(t), t.TempDir()
	n := tieredNode(t, t.TempDir(), "--remote-log-storage-url=s3://bucket/p")
	produceTiered(t, n)
	made := backUpTo(t, dir, n, "--hold", "1000h")
	if made.Tiered.Checked != "contents" || made.Tiered.Included || time.Until(made.HeldUntil) < 999*time.Hour {
		t.Errorf("%+v, held until %s", made.Tiered, made.HeldUntil)
	}
	backUpTo(t, "s3://bucket/p", n)
	expectStatus(t, 0, []string{"backup", "verify", dir}, "verified")

	bucket.damage(t, "p/data/", numbered(0))
	const where = "topic orders, partition 0, offsets 0 to "
	expectStatus(t, 1, []string{"backup", t.TempDir(), "-b", n.addresses["PLAINTEXT"]}, "was written", where)
	n.stop()
	for _, location := range []string{dir, "s3://bucket/p"} {
		expectStatus(t, 1, []string{"backup", "verify", location}, where, "checksum mismatch")
		expectStatus(t, 1, restoreArgs(t, location), where, "--check-tiered none")
		expectStatus(t, 0, restoreArgs(t, location, "--check-tiered", "sizes"), "contents not read")
	}
	expectStatus(t, 1, restoreArgs(t, dir, "--check-tiered", "sizes", "--store", t.TempDir()), "does not exist")
	expectStatus(t, 1, []string{"backup", "verify", dir, "--store", t.TempDir()}, "use --store")
	expectStatus(t, 0, restoreArgs(t, dir, "--check-tiered", "none"), "not checked")
}
