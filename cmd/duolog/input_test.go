package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/plainacl"
	"github.com/duolog/duolog/cmd/duolog/profile"
	"github.com/duolog/duolog/cmd/duolog/schemacmd"
	"github.com/duolog/duolog/cmd/duolog/settings"
	"github.com/duolog/duolog/internal/auth/certificates"
	"github.com/duolog/duolog/internal/testing/must"
)

// savedForms returns a text as editors and shells save it.
func savedForms(clean string) map[string]string {
	wide := func(order binary.AppendByteOrder, text string) string {
		var b []byte
		for _, unit := range utf16.Encode([]rune(text)) {
			b = order.AppendUint16(b, unit)
		}
		return string(b)
	}
	crlf := strings.ReplaceAll(clean, "\n", "\r\n")
	return map[string]string{
		"BOM": "\ufeff" + clean, "CRLF": crlf, "no final newline": strings.TrimSuffix(clean, "\n"),
		"PowerShell":           wide(binary.LittleEndian, "\ufeff"+crlf),
		"UTF-16BE":             wide(binary.BigEndian, "\ufeff"+clean),
		"UTF-16LE without BOM": wide(binary.LittleEndian, strings.TrimSuffix(clean, "\n")),
		"UTF-16BE without BOM": wide(binary.BigEndian, crlf),
	}
}

// produced returns the messages that duolog produce makes of an input.
func produced(p produceFlags, stdin string) (string, error) {
	var all []string
	err := p.source(strings.NewReader(stdin), io.Discard, nil).read(func(*admin.Input) error { return nil },
		func(in *admin.Input) error {
			shown := fmt.Sprintf("%s=%s", orNull(in.Key), orNull(in.Value))
			for _, h := range in.Headers {
				shown += fmt.Sprintf(" %s:%s", h.Key, orNull(h.Value))
			}
			if time.Since(time.UnixMilli(in.Timestamp)) > time.Hour {
				shown += fmt.Sprint(" at ", in.Timestamp)
			}
			if in.Source >= 0 {
				shown += fmt.Sprint(" in ", in.Source)
			}
			all = append(all, shown)
			return nil
		})
	return strings.Join(all, ", "), err
}

func orNull(b []byte) string {
	if b == nil {
		return "null"
	}
	return string(b)
}

var goTerms = regexp.MustCompile(`\bGo\b|unmarshal|main\.|admin\.|\bstruct\b|interface|\bEOF\b`)

// TestReaders has a row for each kind of file that commands read.
func TestReaders(t *testing.T) {
	profiles := useProfiles(t)
	must.OK(t, os.MkdirAll(filepath.Dir(profiles), 0o700))
	certificate, _, err := certificates.NewCA(time.Now())
	must.OK(t, err)
	piped := func(p produceFlags) func(string) (any, error) {
		return func(name string) (any, error) {
			content, err := os.ReadFile(name)
			must.OK(t, err)
			return produced(p, string(content))
		}
	}
	settings := func(name string) (any, error) {
		file, err := settings.Open(name, nil)
		if err != nil {
			return nil, err
		}
		o, err := settings.Load(name, file.Text, new(cobra.Command).Flags(), nil)
		return o.Rack, err
	}
	const keystore, yaml = "\xfe\xed\xfe\xed\x00\x00\x00\x02", "spring:\n  kafka:\n    security.protocol: SSL\n"
	for _, reader := range []struct {
		file, clean, want string
		read              func(name string) (any, error)
		stream, optional  bool
		wrong             map[string]string // the error for each content
	}{
		{
			file: "client.properties", want: "bootstrap:a:1 login:zoë", read: func(name string) (any, error) {
				return profile.FromProperties(name)
			},
			clean: "bootstrap.servers=a:1\nacks=all\nsecurity.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n" +
				"ssl.crl.location=x\nschema.registry.ssl.truststore.location=y\nsasl.username=zoë\n",
			wrong: map[string]string{
				"# a comment\nacks=all": "has no effect", yaml: "is YAML", `{"bootstrap.servers":"a:1"}`: "is JSON",
				string(certificate): "is a PEM", "bootstrap.servers=\n": "(line 1): bootstrap.servers has no value",
				"security.protocol=SSL\nspring.kafka.bootstrap-servers=a:1": "(line 2): unknown setting",
				"bootstrap.servers=a:1\nsecurity.protocl=SSL":               "did you mean security.protocol?",
				"bootstrap.servers=a:1\nmetadata.broker.list=b:1":           "(line 2): bootstrap.servers is set twice",
				"bootstrap.servers=a:1\nsasl.password=CANARY\xe9":           "(line 2): sasl.password is not valid UTF-8",
			},
		},
		{
			file: profiles, clean: "current: a\nprofiles:\n  a: {login: zoë}\n", want: "login:zoë", optional: true,
			read: func(string) (any, error) { return profile.FromFile("") },
			wrong: map[string]string{
				"curent: a":                     `line 1: unknown field "curent"`,
				"profiles:\n  a: {}\n  a: {}":   `line 3: duplicate field "a"`,
				"profiles: {}\n---\ncurrent: b": "multiple YAML documents",
			},
		},
		{
			file: "server.properties", clean: "broker.rack=züri\n", want: "züri", read: settings,
			wrong: map[string]string{"# a comment": "contains no settings", yaml: "is YAML", "broker.rak=a": "line 1"},
		},
		{
			file: "node.yaml", clean: "broker:\n  rack: züri\n", want: "züri", read: settings,
			wrong: map[string]string{"a: 1\na: 2": "line 2", "broker.rak: a": "line 1"},
		},
		{file: "node.toml", clean: "[broker]\nrack = 'züri'\n", want: "züri", read: settings},
		{
			file: "node.json", clean: "{\"broker.rack\":\n\"züri\"}\n", want: "züri", read: settings,
			wrong: map[string]string{
				"{}": "contains no settings", "{}\n}": "line 2: unexpected data", `{"a":1,"a":2}`: `duplicate field "a"`,
			},
		},
		{
			file: "password", clean: "pässword 1\n", want: "pässword 1",
			read:  func(name string) (any, error) { return input.ReadPassword(nil, "--password-file", name) },
			wrong: map[string]string{string(certificate): "is a PEM", "{\n}": "is JSON", "\nCANARY": "first line"},
		},
		{
			file: "ca.pem", clean: string(certificate), want: "1", read: func(name string) (any, error) {
				config, err := profile.Options{"tls-ca": name}.TLSConfig()
				if err != nil {
					return nil, err
				}
				return len(config.RootCAs.Subjects()), nil //lint:ignore SA1019 the pool is not the system's
			},
			wrong: map[string]string{yaml: "no PEM certificate"},
		},
		{
			file: "plain_acl.yml", clean: plainACLFile, want: "密码-12345678", read: func(name string) (any, error) {
				var parsed plainacl.Parser
				in, err := input.Read(nil, name, maxACLBytes)
				if err == nil {
					err = parsed.Parse(in)
				}
				return parsed.Accounts, err
			},
			wrong: map[string]string{yaml: `unknown field "spring"`},
		},
		{
			file: "order.avsc", clean: "{\"type\":\"string\",\n\"doc\":\"é\"}\n", want: "é",
			read: func(name string) (any, error) {
				s, err := new(schemacmd.File).Read(new(cobra.Command), name)
				return strings.TrimSpace(s.Schema), err
			},
			wrong: map[string]string{"{\n\"doc\":\"\xe9\"}": "(line 2) is not valid UTF-8"},
		},
		{
			file: "value.json", clean: "{\"a\":\n\"é\"}\n", want: "é", read: func(name string) (any, error) {
				value, err := produced(produceFlags{files: []string{name}, valueSchema: "s"}, "")
				return strings.TrimSpace(value), err
			},
		},
		{file: "lines", clean: "a\né\n", want: "null=a, null=é", stream: true, read: piped(produceFlags{})},
		{
			file: "records", clean: `{"key":"k","value":"é"}` + "\n", want: "k=é", stream: true,
			read: piped(produceFlags{input: "json"}),
		},
	} {
		t.Run(filepath.Base(reader.file), func(t *testing.T) {
			t.Chdir(t.TempDir())
			read := func(content string) (string, error) {
				writeFile(t, reader.file, content)
				result, err := reader.read(reader.file)
				return fmt.Sprint(result), err
			}
			clean, err := read(reader.clean)
			if err != nil || !strings.Contains(clean, reader.want) {
				t.Fatalf("%s, %v; want %s", clean, err, reader.want)
			}
			for form, content := range savedForms(reader.clean) {
				if got, err := read(content); got != clean || err != nil {
					t.Errorf("%s: %q, %v; want %q", form, got, err, clean)
				}
			}
			if reader.stream {
				return
			}
			check := func(err error, want string) {
				t.Helper()
				message := fmt.Sprint(err)
				if !strings.Contains(message, want) || !strings.Contains(message, reader.file) ||
					goTerms.MatchString(message) || strings.Contains(message, "CANARY") {
					t.Errorf("the error is %s, want %q", message, want)
				}
			}
			for content, want := range reader.wrong {
				_, err := read(content)
				check(err, want)
			}
			_, err = read(keystore)
			check(err, "Java keystore")
			if _, err = read(""); !reader.optional {
				check(err, "")
			}
			must.OK(t, os.Remove(reader.file))
			must.OK(t, os.Mkdir(reader.file, 0o700))
			_, err = reader.read(reader.file)
			check(err, "is a directory")
		})
	}
}

func TestJSONMessages(t *testing.T) {
	for object, want := range map[string]string{
		// kcat 1.7.1, which does not escape binary data
		`{"topic":"t","partition":2,"offset":7,"tstype":"create","ts":1700000000000,"broker":1,` +
			`"headers":["a","1","a",null],"key":null,` +
			`"payload":"` + "\xff" + `\u0000"}`: "null=\xff\x00 a:1 a:null at 1700000000000 in 2",
		`{"topic":"t","key":"k","payload":null,"headers":{"a":["1","2"]}}`: "k=null a:1 a:2",
		// rpk
		`{"topic":"t","key":"k","value":"v","headers":[{"key":"a","value":"1"}],"timestamp":5,"partition":0,` +
			`"offset":3}`: "k=v a:1 at 5 in 0",
		`{"Key":9007199254740993,"Value":"v","headers":{"b":1.50}}`: "9007199254740993=v b:1.50",
		`{"value":"v","timestamp":"2023-11-14T23:13:20.5+01:00"}`:   "null=v at 1700000000500",
		`{"value":"v","timestamp":"2023-11-14 22:13:20Z"}`:          "null=v at 1700000000000",
		`{"body":"b","keys":"k","tag":"t"}`:                         "k=b TAGS:t",

		`{"body":"b","record":{"key":"/w==","keyEncoding":"base64","value":"v"},"queueId":1}`: "\xff=v",

		`{"sensor":"boiler-7","value":"12.5"}`:               `line 1: unknown field "sensor"`,
		"{\"value\":\"v\",\n\"header\":[]}":                  `line 2: unknown field "header"`,
		`{"value":"v","tag":"paid"}`:                         `unknown field "tag"`,
		`{"value":"v","payload":"p"}`:                        `unknown field "payload"`,
		`{"body":"b","key":"k"}`:                             `unknown field "key"; a message with a body has keys`,
		`{"record":{"value":"v"},"key":"k"}`:                 `belong inside "record"`,
		`{"record":{"value":"v","heders":[]}}`:               `unknown field "heders"`,
		`{"value":"v","headers":[{"name":"a","value":"1"}]}`: `unknown field "name"`,
		`{"value":"v","headers":["a"]}`:                      "must alternate",
		`{"value":"v","Value":"w"}`:                          `duplicate field "Value"`,
		`{"value":12.5}`:                                     `"value" must be a string or null, not 12.5`,
		`{"value":"v","key":{}}`:                             `"key" must be a string, a number or null, not an object`,
		`{"value":"v","offset":0.3}`:                         `"offset" must be a whole number`,
		`{"value":"v","timestamp":"2023-11-14T22:13:20"}`:    "with its zone",
		`{"value":"?","valueEncoding":"base64"}`:             `"value" is not valid base64`,
		"{\"value\":\"\xe9\"}":                               "not valid UTF-8",
		`{"body":"b","cutFrom":9}`:                           "truncated",
	} {
		got, err := produced(produceFlags{input: "json"}, object)
		if err == nil && got != want || err != nil && (!strings.Contains(err.Error(), want) ||
			goTerms.MatchString(err.Error())) {
			t.Errorf("%s: %q, %v; want %q", object, got, err, want)
		}
	}
}
