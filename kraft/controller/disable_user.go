package controller

import "github.com/duolog/duolog/kraft/internal/enc"

// DisableUser keeps a user from logging in, or lets the user do so again. Credentials and rules stay. Its result is *AlterConfigsResult, with one outcome.
type DisableUser struct {
	User     string
	Disabled bool
}

// Kind is the command's number.
func (*DisableUser) Kind() Kind { return KindDisableUser }

func (c *DisableUser) encode(w *enc.Writer) {
	w.String(c.User)
	w.Bool(c.Disabled)
}

func (c *DisableUser) decode(r *enc.Reader) { c.User, c.Disabled = r.String(maxTextBytes), r.Bool() }

func (c *DisableUser) decide(d *draft) any {
	outcome := Outcome{Name: c.User}
	if u, ok := d.img.User(c.User); !ok {
		outcome.Err = refuse(ErrUnknownCredential, "there is no user %s", quoted(c.User))
	} else if u.Disabled != c.Disabled {
		next := *u
		next.Disabled = c.Disabled
		d.put(&next)
	}
	return &AlterConfigsResult{Outcomes: []Outcome{outcome}}
}
