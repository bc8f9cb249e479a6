package rocketcompat

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/scram"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// AUTH_CREATE_USER and related requests (class AuthenticationMetadataManagerImpl) manage the same users that
// authenticate over the Kafka protocol. Passwords arrive in plaintext and are stored encrypted, because signature
// verification needs the password itself.

// Types of users, and their statuses.
const (
	superUser  = "Super"
	normalUser = "Normal"
	enabled    = "enable"
	disabled   = "disable"
)

// saltBytes is the usual length of a salt.
const saltBytes = 24

func userPrincipal(name string) string { return "User:" + name }

// accessUser decodes the user in a request.
func accessUser(r *request) (remoting.AccessUser, error) {
	var u remoting.AccessUser
	name, _ := r.Fields.Get("username")
	if name == "" {
		return u, reject(remoting.InvalidParameter, "the user name is missing")
	}
	if len(r.Body) > 0 {
		if err := remoting.DecodeBody(r.Body, &u); err != nil {
			return u, err
		}
	}
	u.Name = name
	if u.Status != "" && !strings.EqualFold(u.Status, enabled) && !strings.EqualFold(u.Status, disabled) {
		return u, reject(remoting.NoPermission, "invalid status for user %q: %q; use %s or %s", clip(name),
			clip(u.Status), enabled, disabled)
	}
	return u, nil
}

func createUser(ctx context.Context, r *request) *remoting.Command {
	u, err := accessUser(r)
	if err != nil {
		return r.failure(err)
	}
	if user, exists := r.front.cluster.Image().User(u.Name); exists {
		if password, kept := r.front.passwords.Open(user.Name, user.Password); kept &&
			subtle.ConstantTimeCompare([]byte(password), []byte(u.Password)) == 1 {
			return r.ok() // tools create the user on every broker of a cluster
		}
		return r.failure(reject(remoting.NoPermission, "user %q already exists", clip(u.Name)))
	}
	if u.Password == "" {
		return r.failure(reject(remoting.NoPermission, "user %q has no password", clip(u.Name)))
	}
	return r.done(r.front.setUser(ctx, u))
}

func updateUser(ctx context.Context, r *request) *remoting.Command {
	u, err := accessUser(r)
	if err != nil {
		return r.failure(err)
	}
	if _, exists := r.front.cluster.Image().User(u.Name); !exists {
		return r.failure(reject(remoting.NoPermission, "user %q does not exist", clip(u.Name)))
	}
	return r.done(r.front.setUser(ctx, u))
}

// setUser updates the user attributes that are set in u.
func (f *Front) setUser(ctx context.Context, u remoting.AccessUser) error {
	if u.Password != "" {
		if err := f.setPassword(ctx, u.Name, u.Password); err != nil {
			return err
		}
	}
	if u.Status != "" && !strings.EqualFold(u.Status, f.userStatus(u.Name)) {
		if err := f.alter(ctx,
			&controller.DisableUser{User: u.Name, Disabled: strings.EqualFold(u.Status, disabled)}); err != nil {
			return err
		}
	}
	switch {
	case u.Type == "":
		return nil
	case strings.EqualFold(u.Type, superUser):
		return f.setRules(ctx, userPrincipal(u.Name), allPatterns, superUserACLs(userPrincipal(u.Name)))
	case strings.EqualFold(u.Type, normalUser):
		if f.userType(u.Name) == normalUser {
			return nil
		}
		return f.setRules(ctx, userPrincipal(u.Name), allPatterns, nil)
	}
	return reject(remoting.NoPermission, "invalid type for user %q: %q; use %s or %s", clip(u.Name), clip(u.Type),
		superUser, normalUser)
}

// setPassword stores a user's credentials for every authentication mechanism of both protocols.
func (f *Front) setPassword(ctx context.Context, user, password string) error {
	if f.passwords == nil {
		return reject(remoting.SystemError, "cannot store the password needed to verify signatures: no encryption "+
			"key is configured (rocketmq.password.key.file)")
	}
	if limit := image.MaxPasswordBytes / 2; len(password) > limit {
		return reject(remoting.InvalidParameter, "the password has %d bytes; the limit is %d", len(password), limit)
	}
	cmd := &controller.AlterUsers{
		Passwords: []controller.EncryptedPassword{{User: user, Password: f.passwords.Seal(user, password)}},
	}
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		salt := make([]byte, saltBytes)
		_, _ = rand.Read(salt) // it never fails
		salted, err := scram.Salted(m, password, salt, scram.MinIterations)
		if err != nil {
			return reject(remoting.InvalidParameter, "%v", err)
		}
		cmd.Changes = append(cmd.Changes,
			controller.CredentialChange{User: user, Credential: scram.New(m, salt, salted, scram.MinIterations)})
	}
	return f.alter(ctx, cmd)
}

// alter proposes a change and returns an error if any part of it is rejected.
func (f *Front) alter(ctx context.Context, cmd controller.CommandWithResult[controller.AlterConfigsResult]) error {
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	result, err := controller.Propose(ctx, f.cluster, cmd)
	if err != nil {
		return err
	}
	for _, outcome := range result.Outcomes {
		if outcome.Err != nil {
			return outcome.Err
		}
	}
	return nil
}

// deleteUser also deletes the user's ACLs. Deleting an unknown user is not an error.
func deleteUser(ctx context.Context, r *request) *remoting.Command {
	name, _ := r.Fields.Get("username")
	return r.done(r.front.deleteUser(ctx, name))
}

func (f *Front) deleteUser(ctx context.Context, name string) error {
	if user, ok := f.cluster.Image().User(name); ok {
		cmd := &controller.AlterUsers{}
		for _, c := range user.Credentials {
			cmd.Changes = append(cmd.Changes, controller.CredentialChange{
				User: name, Remove: true, Credential: scram.Credential{Mechanism: c.Mechanism},
			})
		}
		if err := f.alter(ctx, cmd); err != nil {
			return err
		}
	}
	return f.setRules(ctx, userPrincipal(name), func(image.Pattern) bool { return true }, nil)
}

func getUser(r *request) *remoting.Command {
	u, err := accessUser(r)
	if err != nil {
		return r.failure(err)
	}
	if _, exists := r.front.cluster.Image().User(u.Name); !exists {
		return r.ok()
	}
	return r.body(remoting.EncodeBody(r.front.shownUser(u.Name)), nil)
}

func listUsers(r *request) *remoting.Command {
	filter, _ := r.Fields.Get("filter")
	all := []remoting.AccessUser{} // RocketMQ Dashboard fails if the list is null
	for u := range r.front.cluster.Image().Users() {
		if strings.Contains(u.Name, filter) {
			all = append(all, r.front.shownUser(u.Name))
		}
	}
	return r.body(remoting.EncodeBody(all), nil)
}

// shownUser returns a user without the password.
func (f *Front) shownUser(name string) remoting.AccessUser {
	return remoting.AccessUser{Name: name, Type: f.userType(name), Status: f.userStatus(name)}
}

func (f *Front) userStatus(name string) string {
	if u, ok := f.cluster.Image().User(name); ok && u.Disabled {
		return disabled
	}
	return enabled
}

// userType returns Super if super.users or the user's ACLs allow every operation, and Normal otherwise.
func (f *Front) userType(name string) string {
	if f.authorizer != nil && slices.Contains(f.authorizer.Settings().SuperUsers, userPrincipal(name)) {
		return superUser
	}
	img := f.cluster.Image()
	for _, a := range superUserACLs(userPrincipal(name)) {
		if rules, ok := img.Rules(a.Pattern); !ok || !slices.Contains(rules.Rules, a.Rule) {
			return normalUser
		}
	}
	return superUser
}
