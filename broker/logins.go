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

// Logins are how Kafka's clients log in at listeners that ask for it (Listener.SASL). Who can are the users of the cluster.
type Logins struct {
	Mechanisms string        // comma separated. Default those by which no password is sent
	Session    time.Duration // after which a client has to log in again; 0: never
	Delay      time.Duration // of the answer to a login that has failed. Default 100 ms; negative: none
	Tokens     Tokens        // for OAUTHBEARER
}

// Tokens say whose tokens are good.
type Tokens struct {
	Keys, Issuer, Audience, Subject string // see package tokens; several audiences are separated by commas
	Skew, Refresh                   time.Duration
}

// checker is what checks them, the same for all listeners with the same settings: it keeps the keys.
func (b *Broker) checker(t Tokens) sasl.Tokens {
	c, _ := b.tokens.LoadOrStore(t, tokens.New(tokens.Options{
		Keys: t.Keys, Issuer: t.Issuer, Audience: split(t.Audience), Subject: t.Subject, Skew: t.Skew, Refresh: t.Refresh, FS: b.opts.FS,
	}))
	return c.(*tokens.Checker).Check
}

// defaultMechanisms send no password. Apache Kafka's default is GSSAPI, so those who have logins name theirs.
var defaultMechanisms = scram.SHA256.String() + "," + scram.SHA512.String()

const loginDelay = 100 * time.Millisecond

// loginsOf are how clients of a listener log in.
func (o *Options) loginsOf(l Listener) Logins {
	if l.OwnLogins != nil {
		return *l.OwnLogins
	}
	return o.Logins
}

// logins are those of all listeners that ask for them.
func (o *Options) logins() map[string]kafkacompat.Login {
	all := map[string]kafkacompat.Login{}
	for _, l := range o.Listeners {
		if l.SASL {
			with := o.loginsOf(l)
			all[l.Name] = kafkacompat.Login{Mechanisms: split(with.Mechanisms), Session: with.Session, Delay: max(with.Delay, 0)}
		}
	}
	return all
}

// validateLogins refuses to name ways to log in where nobody would have to.
func (o *Options) validateLogins() error {
	const setting = "sasl.enabled.mechanisms"
	for _, l := range o.Listeners {
		if with := o.loginsOf(l); l.SASL && slices.Contains(split(with.Mechanisms), sasl.OAuthBearer) && with.Tokens.Keys == "" {
			return fmt.Errorf("listener %s takes tokens (%s), and no key says whose are good: sasl.oauthbearer.jwks.endpoint.url", l.Name, sasl.OAuthBearer)
		}
		if l.OwnLogins != nil && !l.SASL {
			return fmt.Errorf("listener %s asks for no logins, and would let everybody in, though listener.name.%s.… says how to log in: listener.security.protocol.map=%[1]s:%[3]s",
				l.Name, strings.ToLower(l.Name), saslTLSWord)
		}
	}
	if place, given := o.Given[setting]; given && !slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.SASL }) {
		return fmt.Errorf("%s, %s: no listener asks for logins, and everybody would be let in; one does as listeners=%s://:9094", setting, place, saslTLSWord)
	}
	return nil
}

// clearPasswords warns of listeners to which passwords are sent in clear.
func (o *Options) clearPasswords() (notes []Note) {
	for _, l := range o.Listeners {
		if l.Protocol == HTTP && !l.TLS && o.APIAccess == accessLogin && !isThisMachine(l.Host) {
			notes = append(notes, Note{slog.LevelWarn, fmt.Sprintf("users of the console send passwords in clear to listener %s: let it speak HTTPS", l.Name)})
		}
		if l.SASL && !l.TLS && slices.Contains(split(o.loginsOf(l).Mechanisms), sasl.Plain) {
			notes = append(notes, Note{slog.LevelWarn, fmt.Sprintf("clients of listener %s send passwords in clear, by %s without TLS: let it speak %s", l.Name, sasl.Plain, saslTLSWord)})
		}
	}
	return notes
}

// mechanismsField are the ways to log in, of those that are served.
type mechanismsField struct{}

func (mechanismsField) kind() controller.ConfigType { return controller.TypeList }
func (mechanismsField) get(o *Options) string       { return o.Logins.Mechanisms }

func (mechanismsField) set(o *Options, text string) error {
	named := split(strings.ToUpper(text))
	for _, m := range named {
		if !slices.Contains(sasl.Mechanisms(), m) {
			return fmt.Errorf("%s is not served; served are %s", m, strings.Join(sasl.Mechanisms(), ", "))
		}
	}
	if len(named) == 0 {
		return fmt.Errorf("the list is empty, so nobody could log in")
	}
	o.Logins.Mechanisms = strings.Join(named, ",")
	return nil
}
