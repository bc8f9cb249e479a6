package broker

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/sasl"
	"github.com/duolog/duolog/internal/scram"
	"github.com/duolog/duolog/internal/tokens"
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

// checker returns the token validator. Listeners with the same settings share one, because it caches the keys.
func (b *Broker) checker(t TokenOptions) sasl.Tokens {
	c, _ := b.tokens.LoadOrStore(t, tokens.New(tokens.Options{
		Keys: t.Keys, Issuer: t.Issuer, Audience: split(t.Audience), Subject: t.Subject, Skew: t.Skew,
		Refresh: t.Refresh, FS: b.opts.FS,
	}))
	return c.(*tokens.Checker).Check
}

// defaultMechanisms send no password. Apache Kafka's default is GSSAPI, so migrated configurations that use SASL list
// their mechanisms explicitly.
var defaultMechanisms = scram.SHA256.String() + "," + scram.SHA512.String()

const loginDelay = 100 * time.Millisecond

// loginsOf returns a listener's SASL options.
func (o *Options) loginsOf(l Listener) SASLOptions {
	if l.OwnLogins != nil {
		return *l.OwnLogins
	}
	return o.Logins
}

// logins returns the SASL options of every listener that requires authentication.
func (o *Options) logins() map[string]kafkacompat.Login {
	all := map[string]kafkacompat.Login{}
	for _, l := range o.Listeners {
		if l.SASL {
			with := o.loginsOf(l)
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
		if with := o.loginsOf(l); l.SASL && slices.Contains(split(with.Mechanisms), sasl.OAuthBearer) &&
			with.Tokens.Keys == "" {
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

// cleartextPasswordNotes returns warnings for listeners that receive passwords in cleartext.
func (o *Options) cleartextPasswordNotes() (notes []Note) {
	for _, l := range o.Listeners {
		if l.Protocol == HTTP && !l.TLS && o.APIAccess == accessLogin && !isLoopback(l.Host) {
			notes = append(notes, Note{
				slog.LevelWarn,
				fmt.Sprintf("console users send passwords in cleartext to listener %s: use HTTPS", l.Name),
			})
		}
		if l.SASL && !l.TLS && slices.Contains(split(o.loginsOf(l).Mechanisms), sasl.Plain) {
			notes = append(notes, Note{
				slog.LevelWarn,
				fmt.Sprintf("clients of listener %s send passwords in cleartext (%s without TLS): use %s", l.Name,
					sasl.Plain, protocolSASLSSL),
			})
		}
	}
	return notes
}

// mechanismsField holds the enabled SASL mechanisms.
type mechanismsField struct{}

func (mechanismsField) kind() controller.ConfigType { return controller.TypeList }
func (mechanismsField) get(o *Options) string       { return o.Logins.Mechanisms }

func (mechanismsField) set(o *Options, text string) error {
	named := split(strings.ToUpper(text))
	for _, m := range named {
		if !slices.Contains(sasl.Mechanisms(), m) {
			return fmt.Errorf("%s is not supported; supported mechanisms: %s", m, strings.Join(sasl.Mechanisms(), ", "))
		}
	}
	if len(named) == 0 {
		return fmt.Errorf("the list is empty, so no client could authenticate")
	}
	o.Logins.Mechanisms = strings.Join(named, ",")
	return nil
}
