package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/peer"
)

// A node without a cluster sends its security profile with every request to the join service, and is rejected if it is
// weaker than every broker that responds. The weakest broker is the reference because settings differ during a rolling
// restart, and a node that matches one broker grants no access that the cluster does not already grant.
//
// A member that restarts with weaker settings only logs a warning, so that a change can be rolled back.
//
// The comparison detects misconfiguration. The profile is self-reported, so only mutual TLS excludes an attacker.

// joinMarker precedes a joinRequest. As the start of a bare admission request it would be the invalid node id -1.
const joinMarker = 0x01

// joinRequest wraps a request of package kraft.
type joinRequest struct {
	Security config.SecurityProfile `json:"security"`
	Body     []byte                 `json:"body"`
}

// joinResponse has at most one field set.
type joinResponse struct {
	Weaknesses []string `json:"weaknesses,omitempty"`
	Error      string   `json:"error,omitempty"`
	Body       []byte   `json:"body,omitempty"`
}

// ErrWeakerSecurity means that the cluster has rejected this node.
var ErrWeakerSecurity = errors.New("its security settings are weaker than the cluster's")

// requestJoin sends a request to the join service on behalf of a node without a cluster. A rejection stops the node.
func (p *Network) requestJoin(ctx context.Context, to int32, body []byte) ([]byte, error) {
	request, err := json.Marshal(joinRequest{p.now().SecurityProfile(), body})
	if err != nil {
		return nil, err
	}
	encoded, err := p.mesh.Call(ctx, to, peer.JoinService, false, append([]byte{joinMarker}, request...))
	if isLegacyJoinService(err) {
		return p.mesh.Call(ctx, to, peer.JoinService, false, body)
	} else if err != nil {
		return nil, err
	}
	var response joinResponse
	switch err := json.Unmarshal(encoded, &response); {
	case err != nil:
		return nil, fmt.Errorf("invalid join response from node %d: %w", to, err)
	case len(response.Weaknesses) > 0:
		err := fmt.Errorf("node %d rejected this node because %w: %s; start it with the security settings of the "+
			"other nodes", to, ErrWeakerSecurity, text.Message(strings.Join(response.Weaknesses, "; ")))
		p.fail(err)
		return nil, err
	case response.Error != "":
		return nil, &peer.RemoteError{Node: to, Message: response.Error}
	}
	return response.Body, nil
}

// guardJoin returns the handler of the join service, which passes acceptable requests to serve.
func (p *Network) guardJoin(serve func(context.Context, []byte) ([]byte, error)) peer.Handler {
	return func(ctx context.Context, from peer.Identity, body []byte) ([]byte, error) {
		if len(body) == 0 || body[0] != joinMarker {
			if err := p.checkLegacyJoin(ctx, from, body); err != nil {
				p.joinRejections.Inc()
				return nil, err
			}
			return serve(ctx, body)
		}
		var request joinRequest
		if err := json.Unmarshal(body[1:], &request); err != nil {
			return json.Marshal(joinResponse{Error: "invalid join request"})
		}
		if weaknesses := p.weaknesses(ctx, from.Node, &request.Security); len(weaknesses) > 0 {
			p.joinRejections.Inc()
			if skipped, ok := p.joinWarnings.Allow(time.Now()); ok {
				p.logger.Warn("join rejected: the node's security settings are weaker than the cluster's", "node",
					from.Node, "weaknesses", strings.Join(weaknesses, "; "), "rejected_since_last_line", skipped)
			}
			return json.Marshal(joinResponse{Weaknesses: weaknesses})
		}
		response, err := serve(ctx, request.Body)
		if err != nil {
			return json.Marshal(joinResponse{Error: err.Error()})
		}
		return json.Marshal(joinResponse{Body: response})
	}
}

// weaknesses compares a node's profile with the other nodes. It returns nil if the node is as strict as any of them.
func (p *Network) weaknesses(ctx context.Context, node int32, profile *config.SecurityProfile) (fewest []string) {
	if own := p.now().SecurityProfile(); node != p.opts.NodeID && own.Broker && profile.Weaknesses(&own) == nil {
		return nil // no other node needs to be queried
	}
	for _, member := range p.referenceProfiles(ctx, node) {
		found := profile.Weaknesses(&member)
		if found == nil {
			return nil
		}
		if fewest == nil || len(found) < len(fewest) {
			fewest = found
		}
	}
	return fewest
}

// securityQueryTimeout limits the query of a profile. It is well below the timeout of a join request.
const securityQueryTimeout = time.Second

// referenceProfiles returns the profiles of the responding brokers except one node, or those of the dedicated
// controllers if no broker responds.
func (p *Network) referenceProfiles(ctx context.Context, except int32) (profiles []config.SecurityProfile) {
	ctx, cancel := context.WithTimeout(ctx, securityQueryTimeout)
	defer cancel()
	var others []int32
	if p.metadata() != nil {
		others = slices.DeleteFunc(p.Others(), func(node int32) bool { return node == except })
	}
	responses := make([][]byte, len(others))
	var wg sync.WaitGroup
	for i, node := range others {
		wg.Go(func() { responses[i], _ = p.mesh.Call(ctx, node, ServiceSecurity, false, nil) }) // nil on failure
	}
	wg.Wait()
	if except != p.opts.NodeID {
		profiles = append(profiles, p.now().SecurityProfile())
	}
	for _, response := range responses {
		var profile config.SecurityProfile
		if json.Unmarshal(response, &profile) == nil {
			profiles = append(profiles, profile)
		}
	}
	if slices.ContainsFunc(profiles, func(p config.SecurityProfile) bool { return p.Broker }) {
		profiles = slices.DeleteFunc(profiles, func(p config.SecurityProfile) bool { return !p.Broker })
	}
	return profiles
}

// handleSecurity returns this node's profile.
func (p *Network) handleSecurity(context.Context, peer.Identity, []byte) ([]byte, error) {
	return json.Marshal(p.now().SecurityProfile())
}

// WarnIfWeaker logs a warning if this member has started with weaker settings than all other nodes.
func (p *Network) WarnIfWeaker(ctx context.Context) {
	own := p.now().SecurityProfile()
	if weaknesses := p.weaknesses(ctx, p.opts.NodeID, &own); len(weaknesses) > 0 {
		p.logger.Warn("security settings are weaker than those of all other nodes, so clients can bypass them through "+
			"this node", "weaknesses", strings.Join(weaknesses, "; "))
	}
}
