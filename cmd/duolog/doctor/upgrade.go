package doctor

import (
	"context"
	"errors"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/summary"
	"github.com/duolog/duolog/kraft/upgrade"
)

// checkUpgrade reports an upgrade that is not finalized. It is a warning if the cluster will not finalize it by itself.
func (d *doctor) checkUpgrade(ctx context.Context, c *admin.Client) {
	const check = "upgrade"
	s, err := c.UpgradeStatus(ctx)
	switch {
	case errors.Is(err, admin.ErrNoUpgradeStatus):
	case err != nil:
		d.note(Warning, check, "", "cannot check the feature level: %v", err)
	case s.State == upgrade.Finalized:
	case s.State == upgrade.Ready && s.Automatic:
		d.note(OK, check, "", "%s; %s", summary.Upgrade(s), summary.NextUpgradeStep(s))
	default:
		d.note(Warning, check, summary.NextUpgradeStep(s), "%s", summary.Upgrade(s))
	}
}
