package hostport

import (
	"slices"
	"testing"
)

func TestSplit(t *testing.T) {
	for address, want := range map[string]string{
		"broker:9092": "broker 9092", ":9092": " 9092", "10.0.0.1:9092": "10.0.0.1 9092",
		"[::1]:9092": "::1 9092", "::1:9092": "::1 9092", "2001:db8::7:1": "2001:db8::7 1",
		"fe80::1%eth0:9092": "fe80::1%eth0 9092", ":::9092": ":: 9092",
		"2001:db8:0:0:0:0:0:1:9092": "2001:db8:0:0:0:0:0:1 9092", "::ffff:10.0.0.1:9092": "::ffff:10.0.0.1 9092",
		"broker": "", "": "", "::1": "", "2001:db8::7": "", "2001:db8:0:0:0:0:0:1": "", "a:b:9092": "", "[::1]": "",
		"[::1:9092": "", "10.0.0.1:9092:1": "",
	} {
		host, port, err := Split(address)
		got := host + " " + port
		if err != nil {
			got = ""
		}
		if got != want {
			t.Errorf("%q: %q, %v; want %q", address, got, err, want)
		}
	}
}

func TestHost(t *testing.T) {
	for text, want := range map[string]string{"[::1]": "::1", "::1": "::1", "broker": "broker", "[broker]": "[broker]",
		"[::1": "[::1", "": "", "[10.0.0.1]": "[10.0.0.1]"} {
		if got := Host(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestList(t *testing.T) {
	got := List(" a:9876;::1:9876 ,[::1]:9877;; nonsense")
	if want := []string{"a:9876", "[::1]:9876", "[::1]:9877", "nonsense"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
