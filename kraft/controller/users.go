package controller

import (
	"cmp"
	"slices"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// AlterUsers sets and removes user credentials, each independently. A user is created with the first credential and
// deleted with the last. A disabled user leaves a tombstone, so that its certificates and tokens stay rejected until
// the user is created again. Its result is *AlterConfigsResult, with one outcome per change.
type AlterUsers struct {
	Changes []CredentialChange
	// Passwords are stored for the users whose changes were accepted. Any other change to a user discards the stored
	// password, because the old password would otherwise remain valid.
	Passwords []EncryptedPassword
}

// EncryptedPassword is a user's password, encrypted with a key that is not in the metadata.
type EncryptedPassword struct {
	User     string
	Password scram.Secret
}

// CredentialChange sets a credential of a user, or removes the one of the same mechanism.
type CredentialChange struct {
	User       string
	Remove     bool
	Credential scram.Credential
}

// MaxUsersPerCommand limits the changes in one command.
const MaxUsersPerCommand = 10_000

// Kind implements Command.
func (*AlterUsers) Kind() Kind { return KindAlterUsers }

func (c *AlterUsers) version() uint8 {
	if len(c.Passwords) > 0 {
		return 2
	}
	return 1
}

func (c *AlterUsers) fields(e *enc.Codec) {
	enc.List(e, &c.Changes, MaxUsersPerCommand, func(change *CredentialChange) {
		enc.String(e, &change.User, maxTextBytes)
		enc.Bool(e, &change.Remove)
		enc.Uint(e, &change.Credential.Mechanism)
		enc.Int(e, &change.Credential.Iterations)
		enc.String(e, &change.Credential.Salt, maxTextBytes)
		enc.String(e, &change.Credential.StoredKey, maxTextBytes)
		enc.String(e, &change.Credential.ServerKey, maxTextBytes)
	})
	if e.Version > 1 {
		enc.List(e, &c.Passwords, MaxUsersPerCommand, func(p *EncryptedPassword) {
			enc.String(e, &p.User, maxTextBytes)
			enc.String(e, &p.Password, maxTextBytes)
		})
	}
}

func (c *AlterUsers) decide(d *draft) any {
	result, rejected := &AlterConfigsResult{Outcomes: make([]Outcome, len(c.Changes))}, map[string]bool{}
	for i := range c.Changes {
		change := &c.Changes[i]
		record, err := change.plan(d.img)
		result.Outcomes[i] = (Outcome{Name: change.User, Err: err})
		if err == nil {
			d.put(record)
		} else {
			rejected[change.User] = true
		}
	}
	for _, p := range c.Passwords {
		u, ok := d.img.User(p.User)
		if !ok || rejected[p.User] || len(p.Password) > image.MaxPasswordBytes {
			continue
		}
		next := *u
		next.Password = p.Password
		d.put(&next)
	}
	return result
}

// plan returns the changed user's record, or its removal.
func (c *CredentialChange) plan(img *image.Image) (image.Record, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	next := &image.User{Name: c.User}
	if u, ok := img.User(c.User); ok {
		next.Credentials, next.Disabled = slices.Clone(u.Credentials), u.Disabled
	}
	i, found := slices.BinarySearchFunc(next.Credentials, c.Credential.Mechanism,
		func(have scram.Credential, want scram.Mechanism) int {
			return cmp.Compare(have.Mechanism, want)
		})
	switch {
	case !c.Remove && found:
		next.Credentials[i] = c.Credential
	case !c.Remove:
		next.Credentials = slices.Insert(next.Credentials, i, c.Credential)
	case !found:
		return nil, reject(ErrUnknownCredential, "user %s has no credential for %v", quoted(c.User),
			c.Credential.Mechanism)
	case len(next.Credentials) == 1 && (!next.Disabled || !UserTombstones(img)):
		return image.RemoveUser(c.User), nil
	default:
		next.Credentials = slices.Delete(next.Credentials, i, i+1)
	}
	return next, nil
}

// check validates the user name and the credential.
func (c *CredentialChange) check() error {
	secrets := &c.Credential
	switch {
	case c.User == "" || len(c.User) > image.MaxNameBytes:
		return reject(ErrInvalidCredential, "user name must be 1 to %d bytes, got %d", image.MaxNameBytes, len(c.User))
	case secrets.Mechanism.Hash() == nil:
		return reject(ErrUnknownMechanism, "unknown mechanism %v; supported mechanisms are %v and %v",
			secrets.Mechanism, scram.SHA256, scram.SHA512)
	case c.Remove:
		return nil
	case secrets.Iterations < scram.MinIterations || secrets.Iterations > scram.MaxIterations:
		return reject(ErrInvalidCredential, "%d iterations, must be from %d to %d", secrets.Iterations,
			scram.MinIterations, scram.MaxIterations)
	case len(secrets.Salt) > image.MaxSaltBytes:
		return reject(ErrInvalidCredential, "the salt has %d bytes, the limit is %d", len(secrets.Salt),
			image.MaxSaltBytes)
	case len(secrets.StoredKey) != secrets.Mechanism.KeyBytes() ||
		len(secrets.ServerKey) != secrets.Mechanism.KeyBytes():
		return reject(ErrInvalidCredential, "%v keys must be %d bytes", secrets.Mechanism, secrets.Mechanism.KeyBytes())
	}
	return nil
}
