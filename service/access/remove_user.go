package access

import (
	"context"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/kraft/controller"
)

// RemoveUser disables a user and deletes its credentials, which leaves a tombstone. The caller must be authorized. It
// returns false if the user does not exist.
func (g *Guard) RemoveUser(ctx context.Context, name string) (found bool, err error) {
	// users who remove themselves lose their connection after the first step
	ctx, cancel := g.env.WithMetadataWait(context.WithoutCancel(ctx))
	defer cancel()
	if err := g.env.Barrier(ctx); err != nil {
		return false, err
	}
	user, found := g.env.Image().User(name)
	if !found {
		return false, nil
	}
	if controller.UserTombstones(g.env.Image()) {
		disable := &controller.DisableUser{User: name, Disabled: true}
		if _, err := controller.Propose(ctx, g.env.Node, disable); err != nil {
			return true, err
		}
	}
	cmd := &controller.AlterUsers{}
	for _, c := range user.Credentials {
		cmd.Changes = append(cmd.Changes, controller.CredentialChange{
			User: name, Remove: true, Credential: scram.Credential{Mechanism: c.Mechanism},
		})
	}
	_, err = controller.Propose(ctx, g.env.Node, cmd) // a change is rejected only if its credential is already gone
	return true, err
}
