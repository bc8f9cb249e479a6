package broker

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// A gRPC client on the HTTP port gets an error that names the right port, and other clients can use HTTP/2.
func TestGRPCOnTheHTTPListener(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	address := ""
	for _, a := range b.Addresses() {
		if a.Protocol == config.HTTP {
			address = "http://" + a.Bound
		}
	}
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols}
	defer transport.CloseIdleConnections()
	for kind, want := range map[string]string{"application/grpc": "gRPC clients must use port", "": ""} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address+"/healthz", nil)
		must.OK(t, err)
		request.Header.Set("Content-Type", kind)
		response, err := transport.RoundTrip(request)
		must.OK(t, err)
		_ = response.Body.Close()
		if got := response.Header.Get("Grpc-Message"); response.StatusCode != http.StatusOK ||
			!strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q returned %d, %q", kind, response.StatusCode, got)
		}
	}
}

// get requests a path from a node's HTTP listener.
func get(t *testing.T, b *Broker, path string) (status int, text string) {
	t.Helper()
	all := b.Addresses()
	i := slices.IndexFunc(all, func(a listeners.Address) bool { return a.Protocol == config.HTTP })
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + all[i].Bound + path)
	must.OK(t, err)
	body, err := io.ReadAll(response.Body)
	must.OK(t, errors.Join(err, response.Body.Close()))
	return response.StatusCode, string(body)
}
