package httpapi

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

func TestUpgradeRequiresClusterPermissions(t *testing.T) {
	c, err := openAtLevel(t, 13, plainListeners, withAuthorizer, "super.users=User:ANONYMOUS")
	must.OK(t, err)
	c.want(200, `POST /users {"user":"alice","password":"pencil"}`)
	alice := c.as("alice", "pencil")
	alice.want(403, "GET /upgrade")
	alice.want(403, "POST /upgrade/finalize")

	c.want(200, `POST /acls {"user":"alice","action":"describe","resource":"cluster"}`)
	alice.want(200, "GET /upgrade", `"state":"ready","featureLevel":13`, `"automatic":true,"finalizeAt":`)
	alice.want(403, "POST /upgrade/finalize")

	c.want(204, `PATCH /settings {"set":{"upgrade.finalize.delay.ms":"-1"}}`)
	c.want(200, "GET /cluster", `"upgrade":{"state":"ready"`, `"automatic":false`, `!"finalizeAt"`)
	c.want(200, "POST /upgrade/finalize", `"state":"finalized"`, `!"featureLevel":13`)
	c.want(200, "POST /upgrade/finalize", `"state":"finalized"`)
}
