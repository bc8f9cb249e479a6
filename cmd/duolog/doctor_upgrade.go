package main

import (
	"context"
	"errors"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/kraft/upgrade"
)

// checkUpgrade reports an upgrade that is not finalized. It is a warning if the cluster will not finalize it by itself.
func (d *doctor) checkUpgrade(ctx context.Context, c *admin.Client) {
	const check = "upgrade"
	s, err := c.UpgradeStatus(ctx)
	switch {
	case errors.Is(err, admin.ErrNoUpgradeStatus):
	case err != nil:
		d.note(verdictWarning, check, "", "cannot check the feature level: %v", err)
	case s.State == upgrade.Finalized:
	case s.State == upgrade.Ready && s.Automatic:
		d.note(verdictOK, check, "", "%s; %s", summarizeUpgrade(s), nextUpgradeStep(s))
	default:
		d.note(verdictWarning, check, nextUpgradeStep(s), "%s", summarizeUpgrade(s))
	}
}
