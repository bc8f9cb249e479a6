package certificates

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"regexp"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// The expected names are those that Apache Kafka's SslPrincipalMapper returns.
func TestPrincipalsOfCertificates(t *testing.T) {
	const alice = "CN=Alice,OU=Service Users,O=Shop,C=DE"
	for _, test := range []struct{ rules, want string }{
		{"", alice},
		{"DEFAULT", alice},
		{"RULE:^CN=(.*?),OU=Service Users.*$/$1/", "Alice"},
		{"RULE:^CN=(.*?),OU=Service Users.*$/$1/L, DEFAULT", "alice"},
		{"RULE:^CN=([^,]+),OU=([^,]+),.*$/$2@$1/U", "SERVICE USERS@ALICE"},
		{"RULE:^CN=nobody$/x/,RULE:^.*O=Shop.*$/shop/", "shop"},
		{"RULE:^CN=nobody$/x/ , DEFAULT", alice},
		{`RULE:^CN=(.*?),.*$/a\$1$12\/$3/`, "a$1Alice2/$3"},
		{"RULE:^CN=nobody$/x/", "error"},
	} {
		rules, err := ParsePrincipalRules(test.rules)
		must.OK(t, err)
		got, err := rules.apply(alice)
		if err != nil {
			got = "error"
		}
		if got != test.want {
			t.Errorf("%s makes %s of it, want %s", test.rules, got, test.want)
		}
	}
	for _, wrong := range []string{"RULE:a", "RULE:a/b", "alice", "RULE:(/x/", "DEFAULT RULE:a/b/", "RULE:a/b/X"} {
		if rules, err := ParsePrincipalRules(wrong); err == nil {
			t.Errorf("%s is taken as %+v", wrong, rules)
		}
	}
}

// Distinguished names are formatted as by Java's X500Principal.getName.
func TestNamesInCertificates(t *testing.T) {
	email := pkix.AttributeTypeAndValue{
		Type:  asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1},
		Value: asn1.RawValue{Tag: asn1.TagIA5String, Bytes: []byte("a@b")},
	}
	name := func(parts ...pkix.RelativeDistinguishedNameSET) []byte {
		der, err := asn1.Marshal(pkix.RDNSequence(parts))
		must.OK(t, err)
		return der
	}
	one := func(last int, value any) pkix.AttributeTypeAndValue {
		return pkix.AttributeTypeAndValue{Type: asn1.ObjectIdentifier{2, 5, 4, last}, Value: value}
	}
	for want, der := range map[string][]byte{
		"CN=Alice,OU=Shop,C=DE": name(pkix.RelativeDistinguishedNameSET{one(6, "DE")},
			pkix.RelativeDistinguishedNameSET{one(11, "Shop")}, pkix.RelativeDistinguishedNameSET{one(3, "Alice")}),
		`CN=a\,b\+c\"d\\e\<f\>g\;h\=i\#j`: name(pkix.RelativeDistinguishedNameSET{one(3, `a,b+c"d\e<f>g;h=i#j`)}),
		`CN=\ Zoë\ \ `:                    name(pkix.RelativeDistinguishedNameSET{one(3, " Zoë  ")}),
		"1.2.840.113549.1.9.1=#1603614062,C=X": name(pkix.RelativeDistinguishedNameSET{one(6, "X")},
			pkix.RelativeDistinguishedNameSET{email}),
		"2.5.4.5=#130137": name(pkix.RelativeDistinguishedNameSET{one(5, "7")}),
		"CN=a+OU=b":       name(pkix.RelativeDistinguishedNameSET{one(3, "a"), one(11, "b")}),
		"":                name(),
	} {
		if got, err := distinguishedName(der); err != nil || got != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
	if got, err := distinguishedName([]byte("no name")); err == nil {
		t.Errorf("no name is read as %s", got)
	}
}

// No rule or certificate causes a panic, and a common name cannot impersonate several attributes.
func FuzzPrincipals(f *testing.F) {
	f.Add(`RULE:^CN=(.*?),.*$/a\$1$12\/$3/L, DEFAULT`, "alice,OU=ops",
		[]byte("0\x0c1\x0a0\x08\x06\x03U\x04\x03\x13\x01a"))
	f.Add("RULE:(a)|(b)/$2$/U", `a\`, []byte{})
	escaped := regexp.MustCompile(`(?s)\\.`)
	f.Fuzz(func(t *testing.T, text, common string, subject []byte) {
		rules, _ := ParsePrincipalRules(text)
		if name, err := distinguishedName(subject); err == nil {
			_, _ = rules.apply(name)
		}
		der, err := asn1.Marshal(pkix.Name{CommonName: common, Organization: []string{"Shop"}}.ToRDNSequence())
		if err != nil || common == "" {
			return
		}
		name, err := distinguishedName(der)
		must.OK(t, err)
		if bare := escaped.ReplaceAllString(name, ""); strings.Count(bare, ",") != 1 || strings.Count(bare, "=") != 2 ||
			strings.Contains(bare, "+") {
			t.Errorf("common name %q makes %s", common, name)
		}
		_, _ = rules.apply(name)
	})
}
