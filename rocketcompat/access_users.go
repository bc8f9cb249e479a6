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

// AUTH_CREATE_USER and its kin (class AuthenticationMetadataManagerImpl): the same users who log in by Kafka's protocol. Their passwords come in clear,
// and are kept encrypted, because signatures are checked by them.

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

// accessUser reads the user that a request is about.
func accessUser(r *request) (remoting.AccessUser, error) {
	var u remoting.AccessUser
	name, _ := r.Fields.Get("username")
	if name == "" {
		return u, refuse(remoting.InvalidParameter, "the user has no name")
	}
	if len(r.Body) > 0 {
		if err := remoting.DecodeBody(r.Body, &u); err != nil {
			return u, err
		}
	}
	u.Name = name
	if u.Status != "" && !strings.EqualFold(u.Status, enabled) && !strings.EqualFold(u.Status, disabled) {
		return u, refuse(remoting.NoPermission, "the status of user %q is %q, there are %s and %s", clip(name), clip(u.Status), enabled, disabled)
	}
	return u, nil
}

func createUser(ctx context.Context, r *request) *remoting.Command {
	u, err := accessUser(r)
	if err != nil {
		return r.failure(err)
	}
	if user, exists := r.front.cluster.Image().User(u.Name); exists {
		if password, kept := r.front.passwords.Open(user.Name, user.Password); kept && subtle.ConstantTimeCompare([]byte(password), []byte(u.Password)) == 1 {
			return r.ok() // tools make a user on each broker of a cluster
		}
		return r.failure(refuse(remoting.NoPermission, "user %q exists", clip(u.Name)))
	}
	if u.Password == "" {
		return r.failure(refuse(remoting.NoPermission, "user %q has no password", clip(u.Name)))
	}
	return r.done(r.front.setUser(ctx, u))
}

func updateUser(ctx context.Context, r *request) *remoting.Command {
	u, err := accessUser(r)
	if err != nil {
		return r.failure(err)
	}
	if _, exists := r.front.cluster.Image().User(u.Name); !exists {
		return r.failure(refuse(remoting.NoPermission, "there is no user %q", clip(u.Name)))
	}
	return r.done(r.front.setUser(ctx, u))
}

// setUser changes what a request says of a user.
func (f *Front) setUser(ctx context.Context, u remoting.AccessUser) error {
	if u.Password != "" {
		if err := f.setPassword(ctx, u.Name, u.Password); err != nil {
			return err
		}
	}
	if u.Status != "" && !strings.EqualFold(u.Status, f.userStatus(u.Name)) {
		if err := f.alter(ctx, &controller.DisableUser{User: u.Name, Disabled: strings.EqualFold(u.Status, disabled)}); err != nil {
			return err
		}
	}
	switch {
	case u.Type == "":
		return nil
	case strings.EqualFold(u.Type, superUser):
		return f.setRules(ctx, userPrincipal(u.Name), allPatterns, everything(userPrincipal(u.Name)))
	case strings.EqualFold(u.Type, normalUser):
		if f.userType(u.Name) == normalUser {
			return nil
		}
		return f.setRules(ctx, userPrincipal(u.Name), allPatterns, nil)
	}
	return refuse(remoting.NoPermission, "the type of user %q is %q, there are %s and %s", clip(u.Name), clip(u.Type), superUser, normalUser)
}

// setPassword lets a user log in by every mechanism of both protocols.
func (f *Front) setPassword(ctx context.Context, user, password string) error {
	if f.passwords == nil {
		return refuse(remoting.SystemError, "signatures are checked by the passwords themselves, and there is no key to keep them encrypted (rocketmq.password.key.file)")
	}
	if most := image.MaxPasswordBytes / 2; len(password) > most {
		return refuse(remoting.InvalidParameter, "the password has %d bytes, at most %d are kept", len(password), most)
	}
	cmd := &controller.AlterUsers{Passwords: []controller.KeptPassword{{User: user, Password: f.passwords.Seal(user, password)}}}
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		salt := make([]byte, saltBytes)
		_, _ = rand.Read(salt) // it never fails
		salted, err := scram.Salted(m, password, salt, scram.MinIterations)
		if err != nil {
			return refuse(remoting.InvalidParameter, "%v", err)
		}
		cmd.Changes = append(cmd.Changes, controller.CredentialChange{User: user, Credential: scram.New(m, salt, salted, scram.MinIterations)})
	}
	return f.alter(ctx, cmd)
}

// alter proposes a change that is refused if any part of it is.
func (f *Front) alter(ctx context.Context, cmd controller.Answered[controller.AlterConfigsResult]) error {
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

// deleteUser takes the user's rules away, too. It is no error if there is no such user.
func deleteUser(ctx context.Context, r *request) *remoting.Command {
	name, _ := r.Fields.Get("username")
	return r.done(r.front.deleteUser(ctx, name))
}

func (f *Front) deleteUser(ctx context.Context, name string) error {
	if user, ok := f.cluster.Image().User(name); ok {
		cmd := &controller.AlterUsers{}
		for _, c := range user.Credentials {
			cmd.Changes = append(cmd.Changes, controller.CredentialChange{User: name, Remove: true, Credential: scram.Credential{Mechanism: c.Mechanism}})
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
	all := []remoting.AccessUser{} // the Dashboard fails on an answer without a list
	for u := range r.front.cluster.Image().Users() {
		if strings.Contains(u.Name, filter) {
			all = append(all, r.front.shownUser(u.Name))
		}
	}
	return r.body(remoting.EncodeBody(all), nil)
}

// shownUser is a user without the password.
func (f *Front) shownUser(name string) remoting.AccessUser {
	return remoting.AccessUser{Name: name, Type: f.userType(name), Status: f.userStatus(name)}
}

func (f *Front) userStatus(name string) string {
	if u, ok := f.cluster.Image().User(name); ok && u.Disabled {
		return disabled
	}
	return enabled
}

// userType says whether a user may do everything, by super.users or by rules.
func (f *Front) userType(name string) string {
	if f.authorizer != nil && slices.Contains(f.authorizer.Settings().SuperUsers, userPrincipal(name)) {
		return superUser
	}
	img := f.cluster.Image()
	for _, a := range everything(userPrincipal(name)) {
		if rules, ok := img.Rules(a.Pattern); !ok || !slices.Contains(rules.Rules, a.Rule) {
			return normalUser
		}
	}
	return superUser
}
