package httpapi

import (
	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/kraft/upgrade"
)

func getUpgrade(c *call, k *admin.Client, _ none) (*upgrade.Status, error) {
	return k.UpgradeStatus(c.ctx)
}

func finalizeUpgrade(c *call, k *admin.Client, _ none) (*upgrade.Status, error) {
	_, status, err := k.FinalizeUpgrade(c.ctx)
	return status, err
}
