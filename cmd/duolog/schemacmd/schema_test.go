package schemacmd

import (
	"errors"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

func TestParseRef(t *testing.T) {
	for value, want := range map[string]*admin.SchemaRef{
		"":                   nil,
		"orders":             {Subject: "orders"},
		"orders@latest":      {Subject: "orders"},
		"orders@3#shop.Item": {Subject: "orders", Version: 3, Message: "shop.Item"},
		"a@b":                {Subject: "a@b"},
		"orders@0":           {Subject: "orders@0"},
	} {
		if got := ParseRef(value); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v, want %+v", value, got, want)
		}
	}
}

func TestVersionArgument(t *testing.T) {
	const invalid = 0
	for args, want := range map[string]int{
		"s": latestVersion, "s latest": latestVersion, "s 7": 7, "s 0": invalid, "s -1": invalid,
		"s 9999999999": invalid,
	} {
		if got, err := versionArgument(strings.Fields(args), 1); got != want || (err != nil) != (want == invalid) {
			t.Errorf("%s: %d, %v; want %d", args, got, err, want)
		}
	}
}

func TestRegistryFlags(t *testing.T) {
	for _, test := range []struct {
		urls, flags string
		want        *mirrorapi.Registry // nil: a usage error
	}{
		{"http://a:1,http://b:2", "", &mirrorapi.Registry{URLs: []string{"http://a:1", "http://b:2"}}},
		{"http://u:p,q@a:1", "", &mirrorapi.Registry{URLs: []string{"http://a:1"}, User: "u", Password: "p,q"}},
		{"http://a:1", "token-file=-", &mirrorapi.Registry{URLs: []string{"http://a:1"}, Token: "secret"}},
		{"http://a:1", "login=u token-file=-", nil},
		{"http://a:1", "login-password-file=-", nil},
		{"http://a:1", "tls-ca=" + filepath.Join(t.TempDir(), "missing"), nil},
	} {
		cmd := &cobra.Command{}
		cmd.SetIn(strings.NewReader("secret\n"))
		AddRegistryFlags(cmd.Flags())
		for option := range strings.FieldsSeq(test.flags) {
			must.OK(t, cmd.ParseFlags([]string{"--" + RegistryFlag + "-" + option}))
		}
		got, err := RegistryAt(cmd, test.urls)
		if !reflect.DeepEqual(got, test.want) || errors.Is(err, admin.ErrUsage) != (test.want == nil) {
			t.Errorf("%s %s: %+v, %v; want %+v", test.urls, test.flags, got, err, test.want)
		}
	}
}

func TestRegistryObjectIsRecognized(t *testing.T) {
	for content, want := range map[string]bool{
		`{"schema":"{}"}`: true, `{"subject":"a","id":1,"schema":"{}"}`: true,
		`{"schema":"{}","type":"object"}`: false, `{"schema":{}}`: false, `{}`: false, `"string"`: false,
	} {
		if got := isRegistryObject(content); got != want {
			t.Errorf("%s: %v", content, got)
		}
	}
}
