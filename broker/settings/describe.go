package settings

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/kraft/controller"
)

// SetBy precedes the source of the value in the documentation string of a running node's setting.
const SetBy = " Set by "

// NodeClientAuth is listed with a node's settings if its controller listener uses TLS but requires no certificate.
const NodeClientAuth = "listener.name.controller.ssl.client.auth"

// sanitizeUTF8 replaces invalid UTF-8 in a value that was stored before values were validated.
func sanitizeUTF8(value string) string { return strings.ToValidUTF8(value, "\ufffd") }

// describeSettings returns every setting under the names that tools use, with the value from each source.
func (s *Live) describeSettings(h *snapshot) map[string]kafkacompat.NodeConfig {
	all := map[string]kafkacompat.NodeConfig{}
	started := &s.started
	shown := s.effectiveOptions(started)
	unset := config.Options{}.WithDefaults()
	for s := range config.AllSettings {
		c := kafkacompat.NodeConfig{Name: s.Name, Type: s.Type(), Live: !s.Static}
		by := "default"
		give := func(value string, origin kafkacompat.Origin, source string) {
			c.Values = append([]kafkacompat.NodeValue{{Value: text.RedactURL(value), Origin: origin}}, c.Values...)
			by = source
		}
		if where := started.Given[s.Name]; where != "" || s.Of(started) != s.Of(&unset) {
			give(s.Of(&unset), kafkacompat.ByDefault, "")
			give(s.Of(&shown), kafkacompat.AtStart, cmp.Or(where, "the embedding program"))
		} else {
			give(s.Of(&shown), kafkacompat.ByDefault, by)
		}
		if value, set := h.onAll[s.Name]; set {
			give(sanitizeUTF8(value), kafkacompat.OnAllNodes, "an administrator, dynamically for all nodes")
		}
		if value, set := h.onNode[s.Name]; set {
			give(sanitizeUTF8(value), kafkacompat.OnThisNode, "an administrator, dynamically for this node")
		}
		c.Doc = fmt.Sprintf("%s Allowed: %s. A change takes effect %s."+SetBy+"%s.", s.Doc, s.Range(), s.TakesEffect(),
			by)
		all[s.Name] = c
		for _, name := range kafkaNames[s.Name] {
			c.Name = name
			all[name] = c
		}
	}
	if dirs := all["log.dirs"]; len(s.dirs) > 1 {
		dirs.Values = slices.Clone(dirs.Values)
		dirs.Values[0].Value = strings.Join(shown.LogDirs(), ",")
		all[dirs.Name] = dirs
	}
	voters := kafkacompat.NodeConfig{
		Name: "controller.quorum.voters", Type: controller.TypeList, Doc: "The voters of the metadata quorum.",
	}
	voters.Values = []kafkacompat.NodeValue{{Value: s.voters(&h.Options), Origin: kafkacompat.ByDefault}}
	if started.Given[voters.Name] != "" {
		voters.Values = []kafkacompat.NodeValue{
			{Value: s.voters(&h.Options), Origin: kafkacompat.AtStart}, {Origin: kafkacompat.ByDefault},
		}
	}
	all[voters.Name] = voters
	for _, l := range started.Listeners {
		if auth := started.TLSOf(l).ClientAuth; l.Protocol == config.Controller && l.TLS && auth != "" &&
			auth != config.ClientAuthRequired {
			all[NodeClientAuth] = kafkacompat.NodeConfig{
				Name: NodeClientAuth, Type: controller.TypeString, Doc: "Whether nodes must present a certificate.",
				Values: []kafkacompat.NodeValue{{Value: auth, Origin: kafkacompat.AtStart}},
			}
		}
	}
	return all
}

// kafkaNames are the names that Kafka's tools use for settings that duolog names differently.
var kafkaNames = map[string][]string{
	"data.dir": {"log.dirs"}, "node.id": {"broker.id"},
	"follower.replication.throttled.rate": {"leader.replication.throttled.rate"},
}

// effectiveOptions returns o with resolved values: the bound ports, the advertised addresses and the absolute paths of
// the log directories.
func (s *Live) effectiveOptions(o *config.Options) config.Options {
	shown := *o
	shown.DataDir = s.dirs[0]
	shown.ExtraDirs = slices.Clone(s.dirs[1:])
	shown.Listeners = nil
	ports := s.listeners.BoundPorts()
	for i, advertised := range s.listeners.Advertised(o) {
		l := o.Listeners[i]
		l.Port = ports[i]
		l.AdvertisedHost = advertised.Host
		l.AdvertisedPort = advertised.Port
		shown.Listeners = append(shown.Listeners, l)
	}
	return shown
}

// voters returns the effective value of controller.quorum.voters.
func (s *Live) voters(o *config.Options) string {
	if len(o.Cluster.Voters) > 0 {
		return o.Get("controller.quorum.voters")
	}
	for _, l := range s.listeners.Advertised(o) {
		if l.Protocol == string(config.Kafka) {
			return fmt.Sprintf("%d@%s", s.id, net.JoinHostPort(l.Host, strconv.Itoa(l.Port)))
		}
	}
	return ""
}
