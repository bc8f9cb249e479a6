package broker

import (
	"net"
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
	o := Options{RocketMQHost: "rocket.example"}
	for _, test := range tests {
		if host, port := o.advertised(test.l, bound); host != test.host || port != test.port {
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

func TestInvalidOptions(t *testing.T) {
	tests := []struct {
		change func(*Options)
		want   string
	}{
		{func(o *Options) { o.NodeID = -1 }, "node.id"},
		{func(o *Options) { o.MaxMessageBytes = 200 << 20 }, "message.max.bytes"},
		{func(o *Options) { o.DiskWatermark = 101 }, "log.disk.high.watermark"},
		{func(o *Options) { o.Listeners[1].Name = o.Listeners[0].Name }, "twice"},
		{func(o *Options) { o.Listeners[0].Protocol = "SSL" }, `"SSL" is not supported`},
		{func(o *Options) { o.Listeners = o.Listeners[4:] }, "at least one Kafka or RocketMQ listener"},
	}
	if err := (Options{}).withDefaults().validate(); err != nil {
		t.Errorf("the defaults: %v", err)
	}
	for _, test := range tests {
		o := Options{}.withDefaults()
		test.change(&o)
		if err := o.validate(); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
}
