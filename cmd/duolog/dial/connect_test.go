package dial

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
)

func TestSplitScheme(t *testing.T) {
	for entry, want := range map[string][2]string{
		"host:9092":                     {"", "host:9092"},
		"PLAINTEXT://host:9092":         {"plaintext", "host:9092"},
		"http://host:8080/#/topics":     {"http", "host:8080"},
		"http://host":                   {"http", "host:80"},
		"https://alice:p@ss@host/a/b@c": {"https", "host:443"},
	} {
		if scheme, address := SplitScheme(entry); [2]string{scheme, address} != want {
			t.Errorf("%s: %q and %q, want %q", entry, scheme, address, want)
		}
	}
}

func TestMatchingListenerPrefersTheClientsNetwork(t *testing.T) {
	listeners := []config.Listener{
		{Protocol: config.Kafka, AdvertisedHost: "inside", AdvertisedPort: 1},
		{Protocol: config.Kafka, AdvertisedHost: "outside", AdvertisedPort: 2},
		{Protocol: config.RocketMQ, AdvertisedHost: "inside", AdvertisedPort: 3},
		{Protocol: config.RocketMQ, AdvertisedHost: "outside", AdvertisedPort: 4},
		{Protocol: config.HTTP, AdvertisedHost: "inside", AdvertisedPort: 5},
	}
	for _, test := range []struct {
		broker   string
		protocol config.Protocol
		want     int // the port, or 0 for no listener
	}{
		{"inside:1", config.RocketMQ, 3},
		{"outside:2", config.RocketMQ, 4},
		{"outside:2", config.HTTP, 5},
		{"outside:2", config.MQTT, 0},
	} {
		l, ok := MatchingListener(listeners, []admin.Broker{{Address: test.broker}}, test.protocol)
		if l.AdvertisedPort != test.want || ok != (test.want != 0) {
			t.Errorf("%+v: %+v, %v", test, l, ok)
		}
	}
}

func TestReady(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("clients") {
			fmt.Fprintln(w, "serving")
			return
		}
		http.Error(w, "not ready: catching up", http.StatusServiceUnavailable)
	}))
	defer node.Close()
	address := node.Listener.Addr().String()
	for clients, want := range map[bool]string{
		true: "serving <nil>", false: " the node at " + address + " is not ready: catching up",
	} {
		status, err := Ready(t.Context(), node.Client(), address, clients)
		if got := fmt.Sprintf("%s %v", status, err); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
