package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/internal/auth/tokens"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/kraft/controller"
)

// SASLOptions configures SASL authentication of Kafka clients on listeners that require it (Listener.SASL). Clients
// authenticate as users of the cluster.
type SASLOptions struct {
	Mechanisms string        // comma-separated. Default: the mechanisms that send no password
	Session    time.Duration // time until a client must re-authenticate; 0: never
	Delay      time.Duration // delay of the response to a failed authentication. Default 100 ms; negative: none
	Tokens     TokenOptions  // for OAUTHBEARER
}

// TokenOptions configures the validation of OAuth tokens.
type TokenOptions struct {
	Keys, Issuer, Audience, Subject string // see package tokens; several audiences are separated by commas
	Skew, Refresh                   time.Duration
}

// Checker returns the options of the token validator.
func (t TokenOptions) Checker(fs vfs.FS) tokens.Options {
	return tokens.Options{
		Keys: t.Keys, Issuer: t.Issuer, Audience: split(t.Audience), Subject: t.Subject, Skew: t.Skew,
		Refresh: t.Refresh, FS: fs,
	}
}

// defaultMechanisms send no password. Apache Kafka's default is GSSAPI, so migrated configurations that use SASL list
// their mechanisms explicitly.
var defaultMechanisms = scram.SHA256.String() + "," + scram.SHA512.String()

// LoginsOf returns a listener's SASL options.
func (o *Options) LoginsOf(l Listener) SASLOptions {
	if l.OwnLogins != nil {
		return *l.OwnLogins
	}
	return o.Security.Logins
}

// Offers reports whether the clients of a listener can authenticate with a SASL mechanism.
func (o *Options) Offers(l Listener, mechanism string) bool {
	return l.SASL && slices.Contains(split(o.LoginsOf(l).Mechanisms), mechanism)
}

// KafkaLogins returns the SASL options of every listener that requires authentication.
func (o *Options) KafkaLogins() map[string]kafkacompat.Login {
	all := map[string]kafkacompat.Login{}
	for _, l := range o.Listeners {
		if l.SASL && l.Protocol == Kafka {
			with := o.LoginsOf(l)
			all[l.Name] = kafkacompat.Login{
				Mechanisms: split(with.Mechanisms), Session: with.Session, Delay: max(with.Delay, 0),
			}
		}
	}
	return all
}

// validateLogins rejects SASL settings that no listener would enforce.
func (o *Options) validateLogins() error {
	const setting = "sasl.enabled.mechanisms"
	for _, l := range o.Listeners {
		if o.Offers(l, sasl.OAuthBearer) && o.LoginsOf(l).Tokens.Keys == "" {
			return fmt.Errorf(
				"listener %s enables %s, but has no keys to verify tokens: set sasl.oauthbearer.jwks.endpoint.url",
				l.Name, sasl.OAuthBearer)
		}
		if l.OwnLogins != nil && !l.SASL {
			return fmt.Errorf("listener %s has SASL settings (listener.name.%s.…) but does not require "+
				"authentication: set listener.security.protocol.map=%[1]s:%[3]s",
				l.Name, strings.ToLower(l.Name), protocolSASLSSL)
		}
	}
	if source, given := o.Given[setting]; given &&
		!slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.SASL }) {
		return fmt.Errorf("%s, %s: no listener requires authentication, so all clients would be accepted; add a "+
			"listener such as listeners=%s://:9094", setting, source, protocolSASLSSL)
	}
	return nil
}

// warnCleartextPasswords warns of listeners that receive passwords in cleartext.
func (o *Options) warnCleartextPasswords() {
	for _, l := range o.Listeners {
		if l.Protocol == HTTP && !l.TLS && o.HTTP.APIAccess == AccessLogin && !hostport.IsLoopback(l.Host) {
			o.warn("console users send passwords in cleartext to listener %s: use HTTPS", l.Name)
		}
		if l.Protocol == MQTT && l.SASL && !l.TLS && !hostport.IsLoopback(l.Host) {
			o.warn("clients of listener %s send passwords in cleartext: use SASL_MQTT_SSL or SASL_MQTT_WSS", l.Name)
		} else if !l.TLS && o.Offers(l, sasl.Plain) {
			o.warn("clients of listener %s send passwords in cleartext (%s without TLS): use %s", l.Name,
				sasl.Plain, protocolSASLSSL)
		}
	}
}

// mechanismsField holds the enabled SASL mechanisms.
var mechanismsField = parsedText(controller.TypeList, func(o *Options) *string { return &o.Security.Logins.Mechanisms },
	parseMechanisms)

func parseMechanisms(text string) (string, error) {
	named := split(strings.ToUpper(text))
	supported := sasl.Mechanisms()
	for _, m := range named {
		if !slices.Contains(supported, m) {
			return "", fmt.Errorf("%s is not supported; supported mechanisms: %s", m, strings.Join(supported, ", "))
		}
	}
	if len(named) == 0 {
		return "", errors.New("the list is empty, so no client could authenticate")
	}
	return strings.Join(named, ","), nil
}
