package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
)

// Exposure is the widest bind address of a set of listeners.
type Exposure int

// Exposures, from the narrowest to the widest.
const (
	ExposedNowhere Exposure = iota
	ExposedLocally
	ExposedRemotely
)

// SecurityProfile summarizes the security settings that nodes compare. It contains no secrets. Its JSON form is part of
// the inter-node protocol: see docs/format/peer.md.
type SecurityProfile struct {
	Broker bool `json:"broker"` // the node serves clients

	Authorizer       bool     `json:"authorizer"`
	SuperUsers       []string `json:"superUsers"`
	AllowWithoutACLs bool     `json:"allowWithoutAcls"`

	Authenticates bool     `json:"authenticates"` // some client listener requires authentication
	Anonymous     Exposure `json:"anonymous"`     // of the listeners that accept unauthenticated clients

	KafkaTLS       bool     `json:"kafkaTls"`       // some Kafka listener uses TLS
	KafkaCleartext Exposure `json:"kafkaCleartext"` // of the Kafka listeners without TLS

	RocketMQ              bool `json:"rocketmq"` // the node has RocketMQ listeners
	RocketMQAuthenticates bool `json:"rocketmqAuthenticates"`
	RocketMQTLS           bool `json:"rocketmqTls"` // TLS is required

	Tokens      bool `json:"tokens"` // some listener accepts OAuth tokens
	AnyIssuer   bool `json:"anyIssuer"`
	AnyAudience bool `json:"anyAudience"`

	NodeCertificates bool `json:"nodeCertificates"` // the controller listener requires a certificate
}

// SecurityProfile returns the node's profile.
func (o *Options) SecurityProfile() SecurityProfile {
	p := SecurityProfile{
		Broker: o.Role != image.ControllerRole, Authorizer: o.Security.Permissions.On,
		SuperUsers:       authorizer.ParsePrincipals(o.Security.Permissions.SuperUsers),
		AllowWithoutACLs: o.Security.Permissions.AllowWithoutRules,
	}
	for _, l := range o.Listeners {
		exposure, anonymous := ExposedRemotely, o.acceptsAnonymous(l)
		if hostport.IsLoopback(l.Host) {
			exposure = ExposedLocally
		}
		if anonymous {
			p.Anonymous = max(p.Anonymous, exposure)
		}
		switch {
		case l.Protocol == Controller:
			p.NodeCertificates = o.AuthenticatesNodes(l)
		case l.ForRocketMQ():
			p.RocketMQ = true
			p.RocketMQAuthenticates = !anonymous
			p.RocketMQTLS = o.Security.RocketMQTLS.Mode == TLSEnforcing
			p.Authenticates = p.Authenticates || !anonymous
		case l.Protocol == MQTT:
			p.Authenticates = p.Authenticates || !anonymous
		case l.Protocol == Kafka:
			p.Authenticates, p.KafkaTLS = p.Authenticates || !anonymous, p.KafkaTLS || l.TLS
			if !l.TLS {
				p.KafkaCleartext = max(p.KafkaCleartext, exposure)
			}
		}
		if t := o.LoginsOf(l).Tokens; o.Offers(l, sasl.OAuthBearer) {
			p.Tokens = true
			p.AnyIssuer, p.AnyAudience = p.AnyIssuer || t.Issuer == "", p.AnyAudience || t.Audience == ""
		}
	}
	return p
}

// AuthenticatesNodes reports whether a controller listener accepts only nodes with a certificate.
func (o *Options) AuthenticatesNodes(l Listener) bool {
	auth := o.TLSOf(l).ClientAuth
	return l.TLS && !o.Security.PermissiveNodeTLS && auth != ClientAuthNone && auth != ClientAuthRequested
}

// Secured reports whether the node authenticates or authorizes clients.
func (p *SecurityProfile) Secured() bool { return p.Authorizer || p.Authenticates }

// Weaknesses lists the settings in which p grants access that member does not. A dedicated controller has no clients,
// so its client settings grant nothing, and it has no client listeners to compare with.
func (p *SecurityProfile) Weaknesses(member *SecurityProfile) (found []string) {
	report := func(weaker bool, description string) {
		if weaker {
			found = append(found, description)
		}
	}
	report(member.NodeCertificates && !p.NodeCertificates,
		"the CONTROLLER listener does not require certificates (controller.tls.mode, ssl.client.auth)")
	if !p.Broker {
		return found
	}
	report(member.Authorizer && !p.Authorizer, "authorizer.class.name is not set")
	if member.Authorizer && p.Authorizer {
		extra := slices.DeleteFunc(slices.Clone(p.SuperUsers), func(user string) bool {
			return slices.Contains(member.SuperUsers, user)
		})
		report(len(extra) > 0, fmt.Sprintf("super.users also contains %.200q", strings.Join(extra, ";")))
		report(p.AllowWithoutACLs && !member.AllowWithoutACLs, "allow.everyone.if.no.acl.found is true")
	}
	if !member.Broker {
		return found
	}
	report(member.Authenticates && (p.Anonymous > member.Anonymous ||
		!p.Secured() && member.Anonymous != ExposedRemotely), "a listener accepts unauthenticated clients (listeners)")
	report(member.KafkaTLS && p.KafkaCleartext > member.KafkaCleartext, "a Kafka listener does not use TLS (listeners)")
	report(member.RocketMQAuthenticates && p.RocketMQ && !p.RocketMQAuthenticates, "authenticationEnabled is false")
	report(member.RocketMQTLS && p.RocketMQ && !p.RocketMQTLS, "tls.server.mode is not enforcing")
	report(member.Tokens && p.AnyIssuer && !member.AnyIssuer, "sasl.oauthbearer.expected.issuer is not set")
	report(member.Tokens && p.AnyAudience && !member.AnyAudience, "sasl.oauthbearer.expected.audience is not set")
	return found
}
