package mqttcompat

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/groups"
	"github.com/duolog/duolog/service/rpc"
)

// shareGroups is the groups.Kind of shared subscriptions. Their members are the connected subscribers, which only
// the nodes of the connections know, so the group's coordinator asks those nodes.
type shareGroups struct {
	front *Front
	calls *rpc.Method[sharesRequest, map[string]localShare]
}

// sharesRequest asks a node for its members of shared subscriptions.
type sharesRequest struct {
	Groups []string `json:"groups"`
	Count  bool     `json:"count,omitzero"` // the response omits the list of members
}

// localShare holds one node's members of a shared subscription.
type localShare struct {
	Size    int           `json:"size"`
	Members []shareMember `json:"members,omitzero"`
}

type shareMember struct {
	Client string `json:"client"`
	Host   string `json:"host"`
}

// sharesTimeout limits the wait for a node's members. It is shorter than the time that a scrape may take.
const sharesTimeout = time.Second

func newShareGroups(f *Front) *shareGroups {
	k := &shareGroups{front: f}
	k.calls = rpc.Provide(f.svc.Calls, "mqtt shares", k.serve).Bulk()
	return k
}

func isShare(group string) bool { return strings.HasPrefix(group, mqtt.SharePrefix) }

func (k *shareGroups) serve(_ context.Context, _ rpc.Origin, r *sharesRequest) (map[string]localShare, error) {
	f := k.front
	f.mu.Lock()
	defer f.mu.Unlock()
	shares := map[string]localShare{}
	for _, name := range r.Groups {
		g := f.shares[name]
		if g == nil {
			continue
		}
		local := localShare{Size: len(g.members)}
		if !r.Count {
			for sub := range g.members {
				local.Members = append(local.Members, shareMember{sub.session.id, sub.session.host()})
			}
		}
		shares[name] = local
	}
	return shares, nil
}

// gather merges the responses of the nodes that can have MQTT clients. A fenced node disconnects its clients. silent is
// the lowest id of a node that is down or runs release 0.2.0, or image.NoNode if all responded.
func (k *shareGroups) gather(ctx context.Context, r *sharesRequest) (all map[string]localShare, silent image.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, sharesTimeout)
	defer cancel()
	all, silent = map[string]localShare{}, image.NoNode
	var mu sync.Mutex // guards the results
	var calls sync.WaitGroup
	for node := range k.front.svc.Image().Nodes() {
		if node.Fenced || !slices.ContainsFunc(node.Listeners, isMQTTListener) {
			continue
		}
		calls.Go(func() {
			shares, err := k.calls.CallNode(ctx, node.ID, r)
			mu.Lock()
			defer mu.Unlock()
			if lowest := silent == image.NoNode || node.ID < silent; err != nil && lowest {
				silent = node.ID
			}
			for name, local := range shares {
				sum := all[name]
				all[name] = localShare{sum.Size + local.Size, append(sum.Members, local.Members...)}
			}
		})
	}
	calls.Wait()
	return all, silent
}

func isMQTTListener(l image.Listener) bool { return l.Protocol == cluster.ListenerProtocol }

func (k *shareGroups) Traits(l *group.Listed) (groups.Traits, bool) {
	return groups.Traits{Type: "mqtt", ProtocolType: "mqtt", Protocol: groups.Classic, Label: "mqtt"}, isShare(l.Group)
}

func (k *shareGroups) Count(ctx context.Context, listing []groups.Entry) {
	request := &sharesRequest{Count: true}
	for i := range listing {
		if name := listing[i].Group; isShare(name) {
			request.Groups = append(request.Groups, name)
		}
	}
	if len(request.Groups) == 0 {
		return
	}
	shares, _ := k.gather(ctx, request) // a listing has the members that are known
	for i := range listing {
		listing[i].Size += shares[listing[i].Group].Size
	}
}

func (k *shareGroups) Describe(ctx context.Context, s *groups.State, g *groups.Group) {
	if !isShare(s.Group) {
		return
	}
	shares, silent := k.gather(ctx, &sharesRequest{Groups: []string{s.Group}})
	if silent != image.NoNode {
		g.Incomplete = true
		// The members on a node of release 0.2.0 would keep receiving messages.
		g.Unpausable = cmp.Or(g.Unpausable, unknownMembers(silent))
	}
	members, topics := shares[s.Group].Members, k.topicsOf(s.Group)
	slices.SortFunc(members, func(a, b shareMember) int { return cmp.Compare(a.Client, b.Client) })
	for _, m := range members {
		g.Members = append(g.Members, groups.Member{ID: m.Client, Client: m.Client, Host: "/" + m.Host, Topics: topics})
	}
}

func unknownMembers(node image.NodeID) string {
	return fmt.Sprintf("node %d, which may have members of the shared subscription, is unreachable or not upgraded yet",
		node)
}

// topicsOf returns the topics that the filter of a shared subscription maps to.
func (k *shareGroups) topicsOf(group string) []string {
	_, filter, valid := mqtt.SplitShared(group)
	if !valid {
		return nil
	}
	return k.front.options().Mapping.Topics(filter)
}

// Subscriptions reports nothing, because a shared subscription commits an offset in each partition when it first
// asks for messages.
func (k *shareGroups) Subscriptions(*groups.State, func([]string, message.Offset)) {}

// PrepareDelete also moves the start of the subscription to the ends of its partitions. Offline sessions stay
// subscribed, and without offsets they would receive everything since the subscription began.
func (k *shareGroups) PrepareDelete(ctx context.Context, s *groups.State) error {
	if !isShare(s.Group) {
		return nil
	}
	shares, silent := k.gather(ctx, &sharesRequest{Groups: []string{s.Group}, Count: true})
	switch size := shares[s.Group].Size; {
	case size > 0:
		return fmt.Errorf("%w: %d MQTT clients", group.ErrNonEmptyGroup, size)
	case silent != image.NoNode:
		return fmt.Errorf("%w: %s", group.ErrNonEmptyGroup, unknownMembers(silent))
	case s.State != group.Empty || k.front.checkLevel() != nil:
		return nil // the deletion fails, or the group cannot be a subscription
	}
	return k.front.cluster.Restart(ctx, s.Group, k.front.layout().partitions(k.topicsOf(s.Group)))
}
