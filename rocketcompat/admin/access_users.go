package admin

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/fault"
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
func accessUser(r *handler.Request) (remoting.AccessUser, error) {
	var u remoting.AccessUser
	name, _ := r.Fields.Get("username")
	if name == "" {
		return u, fault.New(fault.Invalid, "the user name is missing")
	}
	if len(r.Body) > 0 {
		if err := remoting.DecodeBody(r.Body, &u); err != nil {
			return u, err
		}
	}
	u.Name = name
	if u.Status != "" && !strings.EqualFold(u.Status, enabled) && !strings.EqualFold(u.Status, disabled) {
		return u, fault.New(fault.Forbidden, "invalid status for user %q: %q; use %s or %s", fault.Clip(name),
			fault.Clip(u.Status), enabled, disabled)
	}
	return u, nil
}

// CreateUser serves AUTH_CREATE_USER.
func CreateUser(ctx context.Context, r *handler.Request) *remoting.Command {
	u, err := accessUser(r)
	if err != nil {
		return r.Fail(err)
	}
	if user, exists := r.Node.Image().User(u.Name); exists {
		if password, kept := r.Node.Guard.Passwords.Open(user.Name, user.Password); kept &&
			subtle.ConstantTimeCompare([]byte(password), []byte(u.Password)) == 1 {
			return r.OK() // tools create the user on every broker of a cluster
		}
		return r.Fail(fault.New(fault.Forbidden, "user %q already exists", fault.Clip(u.Name)))
	}
	if u.Password == "" {
		return r.Fail(fault.New(fault.Forbidden, "user %q has no password", fault.Clip(u.Name)))
	}
	return r.Done(setUser(ctx, r.Node, u))
}

// UpdateUser serves AUTH_UPDATE_USER.
func UpdateUser(ctx context.Context, r *handler.Request) error {
	u, err := accessUser(r)
	if err != nil {
		return err
	}
	if _, exists := r.Node.Image().User(u.Name); !exists {
		return fault.New(fault.Forbidden, "user %q does not exist", fault.Clip(u.Name))
	}
	return setUser(ctx, r.Node, u)
}

// setUser updates the user attributes that are set in u.
func setUser(ctx context.Context, f *handler.Node, u remoting.AccessUser) error {
	if u.Password != "" {
		if err := setPassword(ctx, f, u.Name, u.Password); err != nil {
			return err
		}
	}
	if u.Status != "" && !strings.EqualFold(u.Status, userStatus(f, u.Name)) {
		if err := alter(ctx, f,
			&controller.DisableUser{User: u.Name, Disabled: strings.EqualFold(u.Status, disabled)}); err != nil {
			return err
		}
	}
	switch {
	case u.Type == "":
		return nil
	case strings.EqualFold(u.Type, superUser):
		return setRules(ctx, f, userPrincipal(u.Name), allPatterns, superUserACLs(userPrincipal(u.Name)))
	case strings.EqualFold(u.Type, normalUser):
		if userType(f, u.Name) == normalUser {
			return nil
		}
		return setRules(ctx, f, userPrincipal(u.Name), allPatterns, nil)
	}
	return fault.New(fault.Forbidden, "invalid type for user %q: %q; use %s or %s", fault.Clip(u.Name),
		fault.Clip(u.Type),
		superUser, normalUser)
}

// setPassword stores a user's credentials for every authentication mechanism of both protocols.
func setPassword(ctx context.Context, f *handler.Node, user, password string) error {
	if f.Guard.Passwords == nil {
		return fault.New(fault.Internal, "cannot store the password needed to verify signatures: no encryption "+
			"key is configured (rocketmq.password.key.file)")
	}
	if limit := image.MaxPasswordBytes / 2; len(password) > limit {
		return fault.New(fault.Invalid, "the password has %d bytes; the limit is %d", len(password), limit)
	}
	cmd := &controller.AlterUsers{
		Passwords: []controller.EncryptedPassword{{User: user, Password: f.Guard.Passwords.Seal(user, password)}},
	}
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		salt := make([]byte, saltBytes)
		_, _ = rand.Read(salt) // it never fails
		salted, err := scram.Salted(m, password, salt, scram.MinIterations)
		if err != nil {
			return fault.New(fault.Invalid, "%v", err)
		}
		cmd.Changes = append(cmd.Changes,
			controller.CredentialChange{User: user, Credential: scram.New(m, salt, salted, scram.MinIterations)})
	}
	return alter(ctx, f, cmd)
}

// alter proposes a change and returns an error if any part of it is rejected.
func alter(
	ctx context.Context, f *handler.Node, cmd controller.CommandWithResult[controller.AlterConfigsResult],
) error {
	ctx, cancel := f.WithMetadataWait(ctx)
	defer cancel()
	result, err := controller.Propose(ctx, f.Node, cmd)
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

// DeleteUser also deletes the user's ACLs. Deleting an unknown user is not an error.
func DeleteUser(ctx context.Context, r *handler.Request) error {
	name, _ := r.Fields.Get("username")
	return deleteUser(ctx, r.Node, name)
}

func deleteUser(ctx context.Context, f *handler.Node, name string) error {
	ctx = context.WithoutCancel(ctx) // users who delete themselves lose their connection
	if _, err := f.Guard.RemoveUser(ctx, name); err != nil {
		return err
	}
	return setRules(ctx, f, userPrincipal(name), func(image.Pattern) bool { return true }, nil)
}

// GetUser serves AUTH_GET_USER.
func GetUser(r *handler.Request) *remoting.Command {
	u, err := accessUser(r)
	if err != nil {
		return r.Fail(err)
	}
	if _, exists := r.Node.Image().User(u.Name); !exists {
		return r.OK()
	}
	return r.WithBody(remoting.EncodeBody(shownUser(r.Node, u.Name)), nil)
}

// ListUsers serves AUTH_LIST_USER.
func ListUsers(r *handler.Request) *remoting.Command {
	filter, _ := r.Fields.Get("filter")
	all := []remoting.AccessUser{} // RocketMQ Dashboard fails if the list is null
	for u := range r.Node.Image().Users() {
		if strings.Contains(u.Name, filter) {
			all = append(all, shownUser(r.Node, u.Name))
		}
	}
	return r.WithBody(remoting.EncodeBody(all), nil)
}

// shownUser returns a user without the password.
func shownUser(f *handler.Node, name string) remoting.AccessUser {
	return remoting.AccessUser{Name: name, Type: userType(f, name), Status: userStatus(f, name)}
}

func userStatus(f *handler.Node, name string) string {
	if u, ok := f.Image().User(name); ok && u.Disabled {
		return disabled
	}
	return enabled
}

// userType returns Super if super.users or the user's ACLs allow every operation, and Normal otherwise.
func userType(f *handler.Node, name string) string {
	if f.Guard.Authorizer != nil && slices.Contains(f.Guard.Authorizer.Settings().SuperUsers, userPrincipal(name)) ||
		hasSuperUserACLs(f.Image(), userPrincipal(name)) {
		return superUser
	}
	return normalUser
}

func hasSuperUserACLs(img *image.Image, principal string) bool {
	for _, a := range superUserACLs(principal) {
		if rules, ok := img.Rules(a.Pattern); !ok || !slices.Contains(rules.Rules, a.Rule) {
			return false
		}
	}
	return true
}
