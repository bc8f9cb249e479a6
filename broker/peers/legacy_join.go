package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/peer"
)

// isLegacyJoinService reports whether a joinRequest failed because the other node accepts only bare requests. Current
// nodes return their errors in a joinResponse.
func isLegacyJoinService(err error) bool {
	_, remote := errors.AsType[*peer.RemoteError](err)
	return remote && !peer.NotServed(err, peer.JoinService)
}

// checkLegacyJoin handles the admission of an older node, which sends no security profile. A secured cluster admits it
// only until all its nodes are upgraded, so that a disk can be replaced during a rolling upgrade.
func (p *Network) checkLegacyJoin(ctx context.Context, from peer.Identity, body []byte) error {
	meta := p.metadata()
	if len(body) == 0 || from.Cluster != "" || meta == nil { // not the admission of a new node
		return nil
	}
	open := func(member config.SecurityProfile) bool { return !member.Secured() }
	if slices.ContainsFunc(p.referenceProfiles(ctx, from.Node), open) {
		return nil
	}
	rejected := controller.ComparesSecurity(meta.Image())
	if _, ok := p.joinWarnings.Allow(time.Now()); ok {
		p.logger.Warn("joining node runs an older version and does not report its security settings", "node", from.Node,
			"rejected", rejected)
	}
	if rejected {
		return fmt.Errorf("node %d does not report its security settings, which this cluster requires; upgrade it",
			from.Node)
	}
	return nil
}
