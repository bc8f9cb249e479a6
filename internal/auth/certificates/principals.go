package certificates

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// PrincipalRules map a certificate's distinguished name to a user name, as configured by ssl.principal.mapping.rules.
// The first matching rule wins.
type PrincipalRules []principalRule

type principalRule struct {
	pattern     *regexp.Regexp // matches the whole name; nil matches every name and leaves it unchanged
	replacement string         // a regexp.Expand template
	changeCase  func(string) string
}

// ruleText matches one rule in the syntax of Kafka's SslPrincipalMapper, including the trailing comma.
var ruleText = regexp.MustCompile(`^(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)

// ParsePrincipalRules parses the value of ssl.principal.mapping.rules.
func ParsePrincipalRules(text string) (rules PrincipalRules, err error) {
	for rest := strings.Trim(text, ", \t"); rest != ""; rest = strings.TrimLeft(rest, ", \t") {
		found := ruleText.FindStringSubmatch(rest)
		if found == nil {
			return nil, fmt.Errorf("%q does not start with a rule of the form RULE:pattern/replacement/ or DEFAULT",
				rest)
		}
		rest = rest[len(found[0]):]
		rule := principalRule{
			changeCase: map[string]func(string) string{"L": strings.ToLower, "U": strings.ToUpper}[found[4]],
		}
		if found[1] == "" {
			if rule.pattern, err = regexp.Compile(`^(?:` + found[2] + `)$`); err != nil {
				return nil, fmt.Errorf("rule %q: %w", found[2], err)
			}
			rule.replacement = template(found[3], rule.pattern.NumSubexp())
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// Principal returns the principal of a client certificate.
func (r PrincipalRules) Principal(cert *x509.Certificate) (string, error) {
	name, err := distinguishedName(cert.RawSubject)
	if err == nil {
		name, err = r.apply(name)
	}
	return "User:" + name, err
}

// apply returns the user name. Without rules, the name is unchanged.
func (r PrincipalRules) apply(name string) (string, error) {
	for _, rule := range r {
		if rule.pattern == nil {
			return name, nil
		}
		match := rule.pattern.FindStringSubmatchIndex(name)
		if match == nil {
			continue
		}
		user := string(rule.pattern.ExpandString(nil, rule.replacement, name, match))
		if rule.changeCase != nil {
			user = rule.changeCase(user)
		}
		return user, nil
	}
	if len(r) > 0 {
		return "", fmt.Errorf("no rule in ssl.principal.mapping.rules matches the client certificate's subject %s",
			name)
	}
	return name, nil
}

// template translates a Java replacement string: $12 is group 12 if that exists, otherwise group 1 followed by "2". A
// backslash escapes the next character.
func template(replacement string, groups int) string {
	var out strings.Builder
	for i := 0; i < len(replacement); i++ {
		c := replacement[i]
		switch {
		case c == '\\' && i+1 < len(replacement):
			i++
			out.WriteString(strings.ReplaceAll(replacement[i:i+1], "$", "$$"))
		case c != '$':
			out.WriteByte(c)
		default:
			group, digits := 0, 0
			for next := i + 1; next < len(replacement) && replacement[next] >= '0' && replacement[next] <= '9'; next++ {
				if n := 10*group + int(replacement[next]-'0'); n <= groups {
					group, digits = n, digits+1
					continue
				}
				break
			}
			if digits == 0 {
				out.WriteString("$$")
				continue
			}
			fmt.Fprintf(&out, "${%d}", group)
			i += digits
		}
	}
	return out.String()
}

// namePart is one attribute of a distinguished name, and namePartsSET is one relative distinguished name.
type namePart struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

type namePartsSET []namePart

// attributeKeywords are the attribute keywords of RFC 2253.
var attributeKeywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O",
	"2.5.4.11":                  "OU",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

// distinguishedName formats a certificate's subject as Java does (X500Principal.getName, RFC 2253), because existing
// Kafka mapping rules and ACLs depend on that format.
func distinguishedName(der []byte) (string, error) {
	var parts []namePartsSET
	if _, err := asn1.Unmarshal(der, &parts); err != nil {
		return "", fmt.Errorf("cannot parse the client certificate's subject: %w", err)
	}
	slices.Reverse(parts)
	var name []string
	for _, together := range parts {
		var one []string
		for _, p := range together {
			one = append(one, p.String())
		}
		name = append(name, strings.Join(one, "+"))
	}
	return strings.Join(name, ","), nil
}

func (p namePart) String() string {
	word, known := attributeKeywords[p.Type.String()]
	var value string
	if _, err := asn1.Unmarshal(p.Value.FullBytes, &value); !known || err != nil {
		if !known {
			word = p.Type.String()
		}
		return word + "=#" + hex.EncodeToString(p.Value.FullBytes)
	}
	return word + "=" + escapeName(value)
}

// escapeName escapes special characters, and leading and trailing spaces.
func escapeName(value string) string {
	var out strings.Builder
	first, last := len(value)-len(strings.TrimLeft(value, " \r")), len(strings.TrimRight(value, " \r"))
	for i, c := range value {
		switch {
		case c == 0:
			out.WriteString(`\00`)
			continue
		case strings.ContainsRune(`,=+<>#;"\`, c), i < first, i >= last:
			out.WriteByte('\\')
		}
		out.WriteRune(c)
	}
	return out.String()
}
