package schemasync

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// scripted is a registry with fixed responses. It responds to other requests with status 404.
type scripted struct {
	responses map[string]string // "METHOD host/path?query" to "STATUS body"

	mu       sync.Mutex
	received []string
}

func (s *scripted) RoundTrip(r *http.Request) (*http.Response, error) {
	request := r.Method + " " + r.URL.Host + r.URL.RequestURI()
	sent, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.received = append(s.received, strings.TrimSpace(request+" "+string(sent)))
	code, body, _ := strings.Cut(cmp.Or(s.responses[request], "404 {}"), " ")
	status, err := strconv.Atoi(code)
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, err
}

func newClient(responses map[string]string) (*Client, *scripted) {
	s := &scripted{responses: responses}
	return &Client{URLs: []string{"http://r"}, Transport: s}, s
}

func TestParseURL(t *testing.T) {
	for address, want := range map[string]string{
		" https://app:secret@r:8081/base/ ": "https://r:8081/base app:secret",
		"r:8081":                            "", "ftp://app:secret@r": "", "http://r?a=b": "", "http://": "",
	} {
		plain, credentials, err := ParseURL(address)
		got := strings.TrimSpace(plain + " " + credentials.String())
		if got != want || (err != nil) != (want == "") || strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%s: got %q and %v", address, got, err)
		}
	}
}

func TestClientFailsOverOnlyOnServerErrors(t *testing.T) {
	for _, c := range []struct {
		first, err string
		requests   int // for two pings
	}{
		{"200 []", "<nil>", 2},
		{"503 down", "<nil>", 3},
		{"200 <html>", "<nil>", 3},
		{`401 {"message":"Unauthorized"}`, "Unauthorized", 2},
		{"403 <html>", "GET /subjects: HTTP status 403", 2},
	} {
		client, s := newClient(map[string]string{"GET r/subjects?limit=1": c.first, "GET s/subjects?limit=1": "200 []"})
		client.URLs = append(client.URLs, "http://s")
		for range 2 {
			if err := client.Ping(t.Context()); fmt.Sprint(err) != c.err {
				t.Errorf("%s: got %v", c.first, err)
			}
		}
		if len(s.received) != c.requests {
			t.Errorf("%s: sent %q", c.first, s.received)
		}
	}
}

func TestReadThroughConfluentAPI(t *testing.T) {
	client, s := newClient(map[string]string{
		"GET r/subjects?deleted=true":                  `200 ["","a","alias"]`,
		"GET r/subjects/a/versions?deleted=true":       `200 [2,1]`,
		"GET r/subjects/a/versions":                    `200 [2]`,
		"GET r/subjects/a/versions/1?deleted=true":     `200 {"id":1,"schema":"\"int\""}`,
		"GET r/subjects/a/versions/2?deleted=true":     `200 {"id":2,"references":[{"subject":"z","version":-1}]}`,
		"GET r/subjects/z/versions?deleted=true":       `200 [4]`,
		"GET r/subjects/z/versions/4?deleted=true":     `200 {"id":3}`,
		"GET r/subjects/alias/versions?deleted=true":   `200 [1]`,
		"GET r/subjects/alias/versions/1?deleted=true": `200 {"subject":"a","id":1}`,

		"GET r/config/a": `200 {"compatibilityLevel":"FULL","colour":"red","extra":false}`,
		"GET r/mode/a":   `403 {}`,
	})
	got, err := client.Read(t.Context(), nil, nil)
	must.OK(t, err)
	first, second := got.versions[key{"a", 1}], got.versions[key{"a", 2}]
	if subjects, versions := got.Count(); subjects != 2 || versions != 3 {
		t.Fatalf("read %d subjects and %d versions", subjects, versions)
	}
	if !first.Deleted || second.Deleted || first.Type != "AVRO" || second.References[0].Version != 4 {
		t.Errorf("read %+v and %+v", first, second)
	}
	ignored := []string{
		`mode of subject "a", which the user may not read`, `setting colour of subject "a"`,
		"the subject without a name",
	}
	if !maps.Equal(got.settings["a"], Settings{Level: "FULL"}) || !slices.Equal(got.Ignored, ignored) {
		t.Errorf("read %v, and ignored %q", got.settings, got.Ignored)
	}

	s.received = nil
	_, err = client.Read(t.Context(), got, nil)
	must.OK(t, err)
	if slices.Contains(s.received, "GET r/subjects/a/versions/1?deleted=true") {
		t.Error("a version below an unchanged one is read again")
	}
}

func TestReadFallsBackOnlyWithoutSyncRoute(t *testing.T) {
	for response, want := range map[string]string{
		`200 [{"state":"7","writable":true}]`: "sync", "404 {}": "confluent", "501 {}": "confluent",
		"200 <html>": "confluent", `200 [{"state":"7"},`: "error", "500 {}": "error",
	} {
		client, _ := newClient(map[string]string{
			"GET r/sync?state=": response, "GET r/subjects?deleted=true": "200 []",
		})
		got := "error"
		if s, err := client.Read(t.Context(), nil, nil); err == nil {
			got = map[bool]string{true: "sync", false: "confluent"}[s.writable]
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", response, got, want)
		}
	}
}

func TestImportRestoresTheMode(t *testing.T) {
	for _, c := range []struct {
		mode, registered, last string
		missing                int
	}{
		{"404 {}", `200 {"id":1}`, "DELETE r/mode/a?force=true", 0},
		{`200 {"mode":"READONLY"}`, `200 {"id":1}`, `PUT r/mode/a?force=true {"mode":"READONLY"}`, 0},
		{"404 {}", `200 {"id":9}`, "DELETE r/mode/a?force=true", 1},
		{"404 {}", `422 {}`, "DELETE r/mode/a?force=true", 1},
	} {
		client, s := newClient(map[string]string{
			"GET r/mode/a": c.mode, "POST r/subjects/a/versions": c.registered,
			"PUT r/mode/a?force=true": "200 {}", "DELETE r/mode/a?force=true": "200 {}",
		})
		target := snapshot(false)
		copying := Copy{Source: snapshot(true, version("a", 1, 1, `"int"`)), Target: target, To: client.Target(target)}
		result, err := copying.Run(t.Context())
		must.OK(t, err)
		if result.Missing != c.missing || result.Changes != 1-c.missing || s.received[len(s.received)-1] != c.last {
			t.Errorf("%+v: got %+v after %q", c, result, s.received)
		}
	}
}

func TestRemovalIsConfirmedAtTheSource(t *testing.T) {
	for response, removed := range map[string]int{"404 {}": 1, "200 []": 1, "200 [1]": 0, "403 {}": 0} {
		client, _ := newClient(map[string]string{
			"GET r/subjects/a/versions?deleted=true": response, "POST r/sync": "200 {}",
		})
		target := snapshot(true, version("a", 1, 1, `"int"`).from(client.Origin()))
		copying := Copy{Source: snapshot(true), Target: target, From: client, To: client.Target(target)}
		result, err := copying.Run(t.Context())
		must.OK(t, err)
		if len(result.Removed) != removed || len(result.Left) != 1-removed {
			t.Errorf("%s: got %+v", response, result)
		}
	}
}
