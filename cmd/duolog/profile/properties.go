package profile

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/internal/charset"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/internal/properties"
	"github.com/duolog/duolog/kraft/image"
)

// tlsProperties maps the TLS settings of Kafka's Java client and of librdkafka to connection options.
var tlsProperties = map[string]string{
	"ssl.truststore.location": "tls-ca", "ssl.ca.location": "tls-ca", "ssl.truststore.password": CAPasswordOption,
	"ssl.truststore.certificates": caPEMOption, "ssl.ca.pem": caPEMOption,
	"ssl.keystore.location": "tls-cert", "ssl.certificate.location": "tls-cert",
	"ssl.keystore.certificate.chain": certPEMOption, "ssl.certificate.pem": certPEMOption,
	"ssl.keystore.password": CertPasswordOption, "ssl.key.location": "tls-key", "ssl.key.password": KeyPasswordOption,
	"ssl.keystore.key": keyPEMOption, "ssl.key.pem": keyPEMOption,
}

// propertyAliases maps librdkafka's other names to those of the Java client.
var propertyAliases = map[string]string{
	"metadata.broker.list": "bootstrap.servers", "sasl.mechanisms": "sasl.mechanism",
}

var (
	jaasOption = regexp.MustCompile(`(\w+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;]+))`)
	jaasEscape = regexp.MustCompile(`\\(.)`)
	// pemMarker finds the lines of a PEM block that line continuations have joined.
	pemMarker = regexp.MustCompile(`\s*(-----(?:BEGIN|END) [A-Z0-9 ]+-----)\s*`)
)

// connectionProperties lists the settings of a properties file that commands use.
var connectionProperties = slices.Concat([]string{
	"bootstrap.servers", "security.protocol", "sasl.mechanism", "sasl.jaas.config", "sasl.username", "sasl.password",
	"enable.ssl.certificate.verification", "ssl.endpoint.identification.algorithm",
}, slices.Sorted(maps.Keys(tlsProperties)))

// FromProperties reads the connection settings in a Kafka client's properties file. It ignores the settings of
// producers and consumers. A file without effect is an error, because the command would run on another cluster.
func FromProperties(name string) (Options, error) {
	const expected = "a properties file of a Kafka client"
	content, err := input.ReadText(nil, name, input.MaxFileBytes, expected)
	if err != nil {
		return nil, err
	}
	if kind := input.StructuredKind(content); kind != "" {
		return nil, fmt.Errorf("%s is %s, not %s", name, kind, expected)
	}
	list, err := properties.Parse(content)
	if err != nil {
		line, _, _ := strings.Cut(err.Error(), ":") // the rest may quote a password
		return nil, fmt.Errorf(`%s (%s): invalid \u escape; write a backslash as \\`, name, line)
	}
	given, err := selectProperties(name, list)
	if err != nil {
		return nil, err
	}
	o, err := optionsOf(given)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(o) == 0 {
		return nil, fmt.Errorf("%s sets neither bootstrap.servers nor security.protocol, so it has no effect", name)
	}
	return o, nil
}

// selectProperties returns the values of the connection settings in a file.
func selectProperties(file string, list []properties.Property) (map[string]string, error) {
	given := map[string]string{}
	var others []properties.Property
	for _, p := range list {
		p.Key = strings.TrimSpace(strings.Map(input.NormalizeRune, p.Key))
		key := cmp.Or(propertyAliases[p.Key], p.Key)
		if !slices.Contains(connectionProperties, key) {
			others = append(others, p)
			continue
		}
		if key == "bootstrap.servers" || key == "security.protocol" || key == "sasl.mechanism" {
			p.Value = input.Unquoted(strings.TrimSpace(strings.Map(input.NormalizeRune, p.Value)))
		}
		switch earlier, repeated := given[key]; {
		case repeated && earlier != p.Value:
			return nil, fmt.Errorf("%s%s: %s is set twice, to different values", file, input.AtLine(p.Line), key)
		case key == "bootstrap.servers" && len(hostport.List(p.Value)) == 0:
			return nil, fmt.Errorf("%s%s: %s has no value", file, input.AtLine(p.Line), p.Key)
		case strings.Contains(p.Value, charset.Replacement):
			return nil, fmt.Errorf("%s%s: %s is not valid UTF-8; use UTF-8 encoding", file, input.AtLine(p.Line), p.Key)
		}
		given[key] = p.Value
	}
	for _, p := range others {
		meant := misspelledProperty(p.Key)
		if _, isGiven := given[meant]; meant != "" && !isGiven {
			return nil,
				fmt.Errorf("%s%s: unknown setting %.80q; did you mean %s?", file, input.AtLine(p.Line), p.Key, meant)
		}
	}
	return given, nil
}

// misspelledProperty returns the connection setting that a key resembles, or "". Only the address may have a prefix,
// such as Spring's: the same file can hold the credentials of a schema registry.
func misspelledProperty(key string) string {
	key = strings.NewReplacer("-", ".", "_", ".").Replace(strings.ToLower(key))
	if strings.HasSuffix(key, "bootstrap.servers") || strings.HasSuffix(key, "bootstrap.server") {
		return "bootstrap.servers"
	}
	changes := 2
	if len(key) <= len("ssl.crl.location") { // a setting of librdkafka that resembles ssl.ca.location
		changes = 1
	}
	nearest, _ := image.NearestWithin(changes, key, slices.Values(connectionProperties))
	return nearest
}

func optionsOf(given map[string]string) (Options, error) {
	o := Options{}
	if servers := given["bootstrap.servers"]; servers != "" {
		o["bootstrap"] = servers
	}
	protocol := strings.ToUpper(given["security.protocol"])
	if !slices.Contains([]string{"", "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, protocol) {
		return nil, fmt.Errorf("security.protocol is %q; use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", protocol)
	}
	if protocol != "" {
		o["tls"], o["login"] = strconv.FormatBool(strings.HasSuffix(protocol, "SSL")), ""
	}
	if o["tls"] == "true" {
		o.addTLS(given)
	}
	if strings.HasPrefix(protocol, "SASL") {
		return o, o.addSASL(given)
	}
	return o, nil
}

func (o Options) addTLS(given map[string]string) {
	for property, option := range tlsProperties {
		if value := given[property]; value != "" {
			o[option] = pemMarker.ReplaceAllString(value, "\n$1\n")
		}
	}
	if strings.EqualFold(given["enable.ssl.certificate.verification"], "false") {
		o["tls-insecure"] = "true"
	}
	if algorithm, ok := given["ssl.endpoint.identification.algorithm"]; ok && (algorithm == "" || algorithm == "none") {
		o[AnyHostOption] = "true"
	}
}

func (o Options) addSASL(given map[string]string) error {
	mechanism := strings.ToUpper(given["sasl.mechanism"])
	if !slices.Contains(admin.Mechanisms(), mechanism) {
		return fmt.Errorf("sasl.mechanism is %q; use one of %s", mechanism, strings.Join(admin.Mechanisms(), ", "))
	}
	credentials := map[string]string{"username": given["sasl.username"], "password": given["sasl.password"]}
	for _, found := range jaasOption.FindAllStringSubmatch(given["sasl.jaas.config"], -1) {
		credentials[found[1]] = jaasEscape.ReplaceAllString(found[2]+found[3], "$1") + found[4]
	}
	o["login"], o["login-mechanism"] = credentials["username"], mechanism
	if password := credentials["password"]; password != "" {
		o[PasswordOption] = password
	}
	return nil
}
