package httpapi

import (
	"cmp"
	"crypto/rand"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/kraft/image"
)

type user struct {
	admin.User
	CanSign bool `json:"canSign"`
}

func listUsers(c *call, k *admin.Client, _ none) ([]user, error) {
	users, err := k.Users(c.ctx)
	if err != nil {
		return nil, err
	}
	err = admin.MarkDisabled(c.ctx, c.dialRocketMQ, users)
	all := make([]user, len(users))
	for i := range users {
		all[i].User = users[i]
		if u, ok := c.node.Image().User(users[i].Name); ok {
			_, all[i].CanSign = c.node.Service().Guard.Passwords.Open(u.Name, u.Password)
		}
	}
	return all, err
}

type userPassword struct {
	User     string `json:"user"`
	Password string `json:"password,omitempty"`
}

type newUser struct {
	userPassword
	RocketMQ bool `json:"rocketmq,omitempty"`
}

func setUser(c *call, k *admin.Client, in struct{ Body newUser }) (userPassword, error) {
	out, password := userPassword{User: in.Body.User}, in.Body.Password
	if password == "" {
		password = rand.Text()
		out.Password = password
	}
	if in.Body.RocketMQ {
		return out, admin.StoreSigningPassword(c.ctx, c.dialRocketMQ, out.User, password)
	}
	return out, k.SetPassword(c.ctx, out.User, password, scram.MinIterations)
}

type ofUser struct {
	User string `query:"user,required"`
}

func removeUser(c *call, k *admin.Client, in ofUser) (none, error) {
	return none{}, k.RemoveUser(c.ctx, in.User)
}

type aclsQuery struct {
	User     string `query:"user"`
	Resource string `query:"resource"`
}

func listACLs(c *call, k *admin.Client, in aclsQuery) ([]admin.Rule, error) {
	return k.Rules(c.ctx, in.User, in.Resource)
}

type newACL struct {
	User     string `json:"user"`
	Action   string `json:"action"`
	Resource string `json:"resource"`
	Host     string `json:"host,omitempty"`
	Deny     bool   `json:"deny,omitempty"`
}

func addACL(c *call, k *admin.Client, in struct{ Body newACL }) ([]admin.Rule, error) {
	a := in.Body
	return k.AddRules(c.ctx, a.User, a.Action, a.Resource, cmp.Or(a.Host, image.Wildcard), a.Deny)
}

type aclFilter struct {
	ofUser
	Action     string `query:"action"`
	Resource   string `query:"resource"`
	Host       string `query:"host"`
	Permission string `query:"permission"`
}

func removeACLs(c *call, k *admin.Client, in aclFilter) ([]admin.Rule, error) {
	return k.RemoveRules(c.ctx, admin.Rule{
		Principal: in.User, Operation: in.Action, Resource: in.Resource, Host: in.Host, Permission: in.Permission,
	})
}

type explainQuery struct {
	ofUser
	Action   string `query:"action,required"`
	Resource string `query:"resource,required"`
	From     string `query:"from"`
}

func explainACL(c *call, k *admin.Client, in explainQuery) (admin.Decision, error) {
	return k.Explain(c.ctx, in.User, in.Action, in.Resource, in.From)
}

func listQuotas(c *call, k *admin.Client, _ none) ([]admin.Quota, error) { return k.Quotas(c.ctx) }

type quotaChange struct {
	Entity map[string]string  `json:"entity"`
	Set    map[string]float64 `json:"set,omitempty"`
	Unset  []string           `json:"unset,omitempty"`
}

func changeQuota(c *call, k *admin.Client, in struct{ Body quotaChange }) (none, error) {
	return none{}, k.SetQuota(c.ctx, admin.Quota{Entity: in.Body.Entity, Limits: in.Body.Set}, in.Body.Unset...)
}
