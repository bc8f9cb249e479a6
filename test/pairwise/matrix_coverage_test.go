package pairwise

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v3"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// exempt gives the reason for each name of the product that has no cells.
var exempt = map[string]string{
	"group offsets":                "a group of another type without members: the state stopped",
	"gRPC CLIENT_TYPE_UNSPECIFIED": "not a client",
	"gRPC PRODUCER":                "not a consumer",
	"gRPC PULL_CONSUMER":           "no released client has one",

	"duolog topic list":      readOnly,
	"duolog topic describe":  readOnly,
	"duolog topic config":    readOnly,
	"duolog partition list":  readOnly,
	"duolog partition moves": readOnly,
	"duolog group config":    readOnly,
	"duolog user list":       readOnly,
	"duolog config check":    readOnly,
	"duolog config diff":     readOnly,
	"duolog config explain":  readOnly,
	"duolog config get":      readOnly,

	"duolog partition unpin":                                    "affects only the balancer",
	"DELETE /topics/{topic}/pins":                               "affects only the balancer",
	"duolog config unset":                                       "the request of config set, with another value",
	"duolog mirror create":                                      "starts the consumers of the kind mirror",
	"POST /mirrors":                                             "starts the consumers of the kind mirror",
	"duolog mirror update":                                      "changes only how a mirror connects",
	"PATCH /mirrors/{mirror}":                                   "changes only how a mirror connects",
	"duolog mirror reverse":                                     "moves consumers to another cluster; see test/mirror",
	"POST /mirrors/{mirror}/reverse":                            "moves consumers to another cluster; see test/mirror",
	"duolog mirror verify":                                      readOnly,
	"duolog mirror accept":                                      "changes only whether a promotion is allowed",
	"POST /mirrors/{mirror}/accept":                             "changes only whether a promotion is allowed",
	"duolog mqtt session unsubscribe":                           "ends the promise of delivery",
	"DELETE /mqtt/subscription":                                 "ends the promise of delivery",
	"POST /group/commit":                                        "the commit of a consumer that reads through the HTTP API",
	"POST /topics/{topic}/messages":                             "produces",
	"POST /topics/{topic}/messages/{partition}/{offset}/resend": "produces",
}

const readOnly = "changes nothing, and does not describe a consumer"

// TestMatrixCoversProduct fails for a kind of consumer, a command or a route that has no entry in the matrix.
func TestMatrixCoversProduct(t *testing.T) {
	entries := slices.Collect(maps.Keys(exempt))
	for _, kind := range consumerKinds {
		entries = append(entries, kind.covers...)
	}
	for _, a := range actions {
		entries = append(entries, a.covers...)
	}
	names := commandNames(t)
	for _, clientType := range v2.ClientType_name {
		names = append(names, "gRPC "+clientType)
	}
	bubble.Test(t, func(t *testing.T) {
		bed := newTestbed(t, nil)
		names = slices.Concat(names, apiNames(t, bed.nodes[0]), groupProtocols(t, bed))
	})
	for _, name := range names {
		if !slices.Contains(entries, name) {
			t.Errorf("%q has no entry: add it to consumerKinds or actions, or to exempt with the reason", name)
		}
	}
	for _, name := range entries {
		if !slices.Contains(names, name) {
			t.Errorf("the product has no %q: remove its entry", name)
		}
	}
}

// commandNames returns the commands that act on topics and consumers. A test of cmd/duolog checks that the reference is
// current.
func commandNames(t *testing.T) (names []string) {
	reference, err := os.ReadFile("../../docs/commands.md")
	must.OK(t, err)
	heading := regexp.MustCompile(`(?m)^#+ (duolog (?:topic|partition|group|mirror|mqtt session|user|config) .+)$`)
	for _, match := range heading.FindAllSubmatch(reference, -1) {
		names = append(names, string(match[1]))
	}
	return names
}

// apiNames returns the routes that change topics and consumers, and the types of groups, clients and mirrors.
func apiNames(t *testing.T, n *testNode) (names []string) {
	var spec struct {
		Paths      map[string]map[string]any
		Components struct {
			Schemas map[string]struct {
				Properties map[string]struct{ Enum []string }
			}
		}
	}
	body, err := n.rawAPI("GET /openapi.yaml")
	must.OK(t, err)
	must.OK(t, yaml.Unmarshal(body, &spec))
	relevant := regexp.MustCompile(`^/(topics|group|mirrors|mqtt/s|users|settings)`)
	for path, methods := range spec.Paths {
		for method := range methods {
			if relevant.MatchString(path) && method != "get" {
				names = append(names, strings.ToUpper(method)+" "+path)
			}
		}
	}
	for _, enum := range []struct{ prefix, schema, property string }{
		{"group ", "GroupRow", "type"}, {"client ", "ClientRow", "protocol"}, {"mirror ", "MirrorSource", "protocol"},
	} {
		for _, value := range spec.Components.Schemas[enum.schema].Properties[enum.property].Enum {
			names = append(names, enum.prefix+value)
		}
	}
	return names
}

// groupProtocols returns the heartbeat APIs that a node serves. Each Kafka group protocol has its own.
func groupProtocols(t *testing.T, bed *testbed) (names []string) {
	client := newKafkaClient(&cell{bed: bed, action: &actions[0]}, &link{Network: &bed.network}, bed.nodes[0], "", "")
	defer client.link.setDown(true)
	must.OK(t, client.bootstrap.connect(bed.ctx))
	for key := range client.bootstrap.served {
		if name := kmsg.NameForKey(key); strings.HasSuffix(name, "Heartbeat") {
			names = append(names, "Kafka "+name)
		}
	}
	return names
}
