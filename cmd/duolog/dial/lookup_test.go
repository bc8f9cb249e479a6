package dial

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/profile"
	"github.com/duolog/duolog/protocol/wire"
)

// TestPlaintextLookupKeepsHost checks that an unauthenticated response cannot choose the host that TLS verifies.
func TestPlaintextLookupKeepsHost(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"protocol":"HTTP","listeners":[{"protocol":"Kafka","address":"other.invalid:7","tls":true}]}`)
	}))
	defer server.Close()
	d := Dialer{Bootstrap: server.URL, Options: profile.Options{"tls": "true"}}
	e, err := d.Lookup(t.Context())
	if err != nil || e.Listeners[0].Address != "127.0.0.1:7" {
		t.Errorf("%+v, %v", e, err)
	}
}

func TestListenerChoice(t *testing.T) {
	e := EntryPoint{Address: "outside:8080", Directory: wire.Directory{Listeners: []wire.Endpoint{
		{Protocol: wire.Kafka, Address: "inside:1"}, {Protocol: wire.Kafka, Address: "outside:2"},
		{Protocol: wire.Kafka, Address: "inside:3", SASL: true}, {Protocol: wire.RocketMQ, Address: "outside:4"},
	}}}
	for user, want := range map[string]string{"": "outside:2", "alice": "inside:3"} {
		e.security = &admin.Security{User: user}
		if got, exact := e.Find(t.Context(), wire.Kafka); got != want || !exact {
			t.Errorf("user %q: %s, %v, want %s", user, got, exact, want)
		}
	}
	if got, _ := e.Find(t.Context(), wire.HTTP); got != "" {
		t.Errorf("found the HTTP listener %s", got)
	}
}
