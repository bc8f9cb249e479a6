package config

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

func TestAdvertisedAddress(t *testing.T) {
	const bound = 4711
	tests := []struct {
		l    Listener
		host string
		port int
	}{
		{Listener{Host: "127.0.0.1"}, "127.0.0.1", bound},
		{Listener{Host: "localhost", AdvertisedPort: 19092}, "localhost", 19092},
		{Listener{Host: "127.0.0.1", AdvertisedHost: "broker.example", AdvertisedPort: 9}, "broker.example", 9},
		{Listener{AdvertisedHost: "broker.example"}, "broker.example", bound},
		{Listener{}, ownAddress(), bound},
		{Listener{Host: "::"}, ownAddress(), bound},
		{Listener{Host: "127.0.0.1", Protocol: RocketMQ}, "rocket.example", bound},
		{Listener{Host: "127.0.0.1", Protocol: NameServer, AdvertisedHost: "broker.example"}, "broker.example", bound},
	}
	o := Options{RocketMQ: RocketMQOptions{Host: "rocket.example"}}
	for _, test := range tests {
		if host, port := o.Advertised(test.l, bound); host != test.host || port != test.port {
			t.Errorf("%+v advertises %s:%s", test.l, host, strconv.Itoa(port))
		}
	}
	if net.ParseIP(ownAddress()) == nil {
		t.Errorf("own address is %q", ownAddress())
	}
}

func TestOwnAddress(t *testing.T) {
	for want, all := range map[string][]string{
		"10.0.0.1":    {"127.0.0.1/8", "fe80::1/64", "2001:db8::1/64", "10.0.0.1/8", "10.0.0.2/8"},
		"2001:db8::1": {"127.0.0.1/8", "::1/128", "fe80::1/64", "2001:db8::1/64", "2001:db8::2/64"},
		"127.0.0.1":   {"::1/128", "fe80::1/64"},
	} {
		var addresses []net.Addr
		for _, text := range all {
			ip, network, err := net.ParseCIDR(text)
			must.OK(t, err)
			addresses = append(addresses, &net.IPNet{IP: ip, Mask: network.Mask})
		}
		if got := bestAddress(addresses); got != want {
			t.Errorf("of %q it is %s, want %s", all, got, want)
		}
	}
}

// An address bootstraps a single-node cluster only if it cannot resolve to another node.
func TestIsOwnAddress(t *testing.T) {
	o := Options{
		Listeners: []Listener{
			{Host: "10.9.8.7"}, {AdvertisedHost: "Broker.example"}, {AdvertisedHost: "duolog-0.duolog.shop.svc"},
		},
	}
	var owned []string
	for _, host := range []string{"localhost", "127.0.0.1", "::1", "10.9.8.7", "broker.example", "broker", "duolog-0",
		"duolog-0.duolog",
		"duolog", "duolog.shop.svc", "203.0.113.9", "bro", "example"} {
		if o.IsOwnAddress(net.JoinHostPort(host, "9093")) {
			owned = append(owned, host)
		}
	}
	if want := strings.Fields(
		"localhost 127.0.0.1 ::1 10.9.8.7 broker.example broker duolog-0 duolog-0.duolog"); !slices.Equal(owned, want) {
		t.Error(fmt.Sprint(owned))
	}
}
