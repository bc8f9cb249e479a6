package config

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// assembleListeners applies the three listener settings.
func assembleListeners(listeners, advertised, protocols string) ([]Listener, error) {
	o, err := MergeSettings([]GivenSetting{{Name: "advertised.listeners", Value: advertised},
		{Name: "listeners", Value: listeners},
		{Name: "listener.security.protocol.map", Value: protocols}})
	return o.Listeners, err
}

func TestListeners(t *testing.T) {
	got, err := assembleListeners(
		"PLAINTEXT://127.0.0.1:9092, "+
			"outside://:0,NAMESRV://[::1]:9876,SSL://:9093,INSIDE://:9094,SASL_PLAINTEXT://:9095,HTTPS://:8443",
		"OUTSIDE://broker.example:19092",
		"OUTSIDE:PLAINTEXT,INSIDE:SASL_SSL")
	want := []Listener{
		{Name: "PLAINTEXT", Protocol: Kafka, Host: "127.0.0.1", Port: 9092},
		{Name: "OUTSIDE", Protocol: Kafka, AdvertisedHost: "broker.example", AdvertisedPort: 19092},
		{Name: "NAMESRV", Protocol: NameServer, Host: "::1", Port: 9876},
		{Name: "SSL", Protocol: Kafka, TLS: true, Port: 9093},
		{Name: "INSIDE", Protocol: Kafka, TLS: true, SASL: true, Port: 9094},
		{Name: "SASL_PLAINTEXT", Protocol: Kafka, SASL: true, Port: 9095},
		{Name: "HTTPS", Protocol: HTTP, TLS: true, Port: 8443},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if got := protocolsField.get(&Options{Listeners: got}); got != "OUTSIDE:PLAINTEXT,INSIDE:SASL_SSL" {
		t.Errorf("their protocols are shown as %s", got)
	}
}

// An advertised listener without a host uses the default host with the given port.
func TestAdvertisedWithoutAHost(t *testing.T) {
	o, err := MergeSettings([]GivenSetting{
		{Name: "listeners", Value: "PLAINTEXT://127.0.0.1:1"},
		{Name: "advertised.listeners", Value: "PLAINTEXT://:9092"},
	})
	must.OK(t, err)
	if host, port := o.Advertised(o.Listeners[0], 1); host != "127.0.0.1" || port != 9092 {
		t.Errorf("advertised address is %s:%d", host, port)
	}
	if got := advertisedField.get(&o); got != "PLAINTEXT://:9092" {
		t.Errorf("it is shown as %q", got)
	}
}

// As in Kafka configs, a controller listener can have any name, and a node with only advertised addresses listens on
// their ports.
func TestListenersFromKafkaConfigs(t *testing.T) {
	const protocols = "KRAFT:PLAINTEXT,PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT"
	for name, test := range map[string]struct {
		given []GivenSetting
		want  string
	}{
		"a controller by another name": {[]GivenSetting{
			{Name: "listeners", Value: "PLAINTEXT://:1,KRAFT://:2"},
			{Name: "controller.listener.names", Value: "KRAFT"},
		},
			"PLAINTEXT=PLAINTEXT:1 KRAFT=CONTROLLER:2 HTTP=HTTP:8080"},
		"HTTP as an image has it": {[]GivenSetting{
			{Name: "listeners", Value: "PLAINTEXT://:9092,HTTP://:80", Fallback: true},
			{Name: "listeners", Value: "PLAINTEXT://:1"},
		},
			"PLAINTEXT=PLAINTEXT:1 HTTP=HTTP:80"},
		"HTTP by another name": {[]GivenSetting{
			{Name: "listeners", Value: "PLAINTEXT://:1,HOST://:2"},
			{Name: "listener.security.protocol.map", Value: "HOST:HTTP"},
		},
			"PLAINTEXT=PLAINTEXT:1 HOST=HTTP:2"},
		"no HTTP": {
			[]GivenSetting{{Name: "listeners", Value: "PLAINTEXT://:1"}, {Name: "http.enable", Value: "false"}},
			"PLAINTEXT=PLAINTEXT:1",
		},
		"no HTTP in an image": {[]GivenSetting{
			{Name: "listeners", Value: "PLAINTEXT://:9092,HTTP://:80", Fallback: true},
			{Name: "http.enable", Value: "false"},
		},
			"PLAINTEXT=PLAINTEXT:9092 MQTT=MQTT:1883"},
		"a broker that follows controllers": {[]GivenSetting{{Name: "listeners", Value: "PLAINTEXT://:1"},
			{Name: "process.roles", Value: "broker"},
			{Name: "node.id", Value: "4"}, {Name: "controller.quorum.voters", Value: "1@a:1"},
			{Name: "controller.listener.names", Value: "KRAFT"}},
			"PLAINTEXT=PLAINTEXT:1 HTTP=HTTP:8080 KRAFT=CONTROLLER:9093"},
		"advertised alone": {[]GivenSetting{
			{Name: "advertised.listeners", Value: "PLAINTEXT://broker:29092,HOST://localhost:9092"},
		},
			"PLAINTEXT=PLAINTEXT:29092 HOST=PLAINTEXT:9092 ROCKETMQ=ROCKETMQ:10911 NAMESRV=NAMESRV:9876 " +
				"HTTP=HTTP:8080"},
		"advertised beside an image's default": {[]GivenSetting{{
			Name: "listeners", Value: "PLAINTEXT://:9092,HTTP://:80", Fallback: true,
		},
			{Name: "advertised.listeners", Value: "HOST://localhost:5"}}, "HOST=PLAINTEXT:5 HTTP=HTTP:80"},
		"advertised as it is": {[]GivenSetting{{Name: "advertised.listeners", Value: "PLAINTEXT://localhost:5"}},
			"PLAINTEXT=PLAINTEXT:9092 ROCKETMQ=ROCKETMQ:10911 NAMESRV=NAMESRV:9876 GRPC=GRPC:8081 HTTP=HTTP:8080"},
	} {
		if !slices.ContainsFunc(test.given, func(a GivenSetting) bool {
			return a.Name == "listener.security.protocol.map"
		}) {
			test.given = append(test.given, GivenSetting{Name: "listener.security.protocol.map", Value: protocols})
		}
		o, err := MergeSettings(test.given)
		var got []string
		for _, l := range o.Listeners {
			got = append(got, fmt.Sprintf("%s=%s:%d", l.Name, l.Protocol, l.Port))
		}
		if err != nil || strings.Join(got, " ") != test.want {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}

// An explicit HTTP listener conflicts with http.enable=false.
func TestHTTPListenerConflictsWithDisable(t *testing.T) {
	_, err := MergeSettings([]GivenSetting{
		{Name: "listeners", Value: "PLAINTEXT://:1,HTTP://:2", Source: "a file"},
		{Name: "http.enable", Value: "false", Source: "a flag"},
	})
	if err == nil || !strings.Contains(err.Error(), "a file") || !strings.Contains(err.Error(), "a flag") {
		t.Error(err)
	}
}

// Brackets around an IPv6 address are optional where it is unambiguous.
func TestIPv6Addresses(t *testing.T) {
	for _, written := range []string{"[2001:db8::1]", "2001:db8::1"} {
		o, err := MergeSettings([]GivenSetting{
			{
				Name:  "listeners",
				Value: "PLAINTEXT://" + written + ":9092,ROCKETMQ://" + written + ":10911,CONTROLLER://:9093",
			},
			{Name: "advertised.listeners", Value: "PLAINTEXT://" + written + ":19092"},
			{Name: "brokerIP1", Value: written},
			{Name: "controller.quorum.voters", Value: "1@" + written + ":9093"},
			{Name: "controller.quorum.bootstrap.servers", Value: written + ":9093"},
		})
		if err != nil {
			t.Error(err)
			continue
		}
		got := fmt.Sprint(o.Listeners[0].Host, o.Listeners[0].AdvertisedHost, o.RocketMQ.Host,
			o.Cluster.Voters[0].Address,
			o.Cluster.Bootstrap)
		if want := "2001:db8::12001:db8::12001:db8::1[2001:db8::1]:9093[[2001:db8::1]:9093]"; got != want {
			t.Errorf("%s: %s, want %s", written, got, want)
		}
		if o, err = MergeSettings([]GivenSetting{{Name: "bindAddress", Value: written}}); err != nil ||
			o.Listeners[1].Host != "2001:db8::1" {
			t.Errorf("%s: %+v, %v", written, o.Listeners, err)
		}
	}
}

func TestInvalidListeners(t *testing.T) {
	tests := []struct{ listeners, advertised, protocols, want string }{
		{"", "", "", "empty"},
		{"127.0.0.1:9092", "", "", "NAME://host:port"},
		{"PLAINTEXT://127.0.0.1", "", "", "NAME://host:port"},
		{"PLAINTEXT://127.0.0.1:70000", "", "", "port"},
		{"PLAINTEXT://127.0.0.1 # mine:9092", "", "", "host"},
		{"PLAINTXT://:9092", "", "", "nearest PLAINTEXT"},
		{"INSIDE://:9092", "", "", "listener.security.protocol.map"},
		{"INSIDE://:9092", "", "INSIDE:SASL", "not supported"},
		{"INSIDE://:9092", "", "INSIDE", "NAME:PROTOCOL"},
		{"PLAINTEXT://:1,PLAINTEXT://:2", "", "", "twice"},
		{"PLAINTEXT://:1", "OTHER://a:2", "", "unknown listener OTHER"},
		{"PLAINTEXT://:1", "PLAINTEXT://0.0.0.0:2", "", "wildcard address"},
		{"PLAINTEXT://:1", "PLAINTEXT", "", "NAME://host:port"},
	}
	for _, test := range tests {
		_, err := assembleListeners(test.listeners, test.advertised, test.protocols)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v gives %v", test, err)
		}
	}
}

func TestParseConnectionOverrides(t *testing.T) {
	got, err := ParseConnectionOverrides("10.0.0.1:5, [::1]:9,::ffff:10.0.0.2:0")
	want := map[netip.Addr]int{
		netip.MustParseAddr("10.0.0.1"): 5, netip.MustParseAddr("::1"): 9, netip.MustParseAddr("10.0.0.2"): 0,
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, %v", got, err)
	}
	for list, says := range map[string]string{"10.0.0.1": "address:number", ":5": "address:number",
		"10.0.0.1:-1": "address:number", "host:5": "not resolved"} {
		if _, err := ParseConnectionOverrides(list); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", list, err)
		}
	}
}
