package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/fault"
)

// UPDATE_AND_CREATE_ACL_CONFIG and related requests are the ACL API of RocketMQ 4 tools (class PlainAccessConfig). An
// account maps to a user, and its permissions map to ACLs.

// configFields are the request fields that hold permissions: the account's default for all topics or groups, and a
// comma-separated list of NAME=PERMISSION.
var configFields = []struct {
	kind, all, some string
}{
	{"Topic", "defaultTopicPerm", "topicPerms"}, {"Group", "defaultGroupPerm", "groupPerms"},
}

// SetAccessConfig serves UPDATE_AND_CREATE_ACL_CONFIG.
func SetAccessConfig(ctx context.Context, r *handler.Request) error {
	fields := r.Reader()
	name := fields.String("accessKey")
	secret := fields.OptionalString("secretKey")
	admin := fields.OptionalBool("admin", false)
	from := fields.OptionalString("whiteRemoteAddress")
	_, exists := r.Node.Image().User(name)
	switch {
	case fields.Err() != nil:
		return fields.Err()
	case from != "":
		return fault.New(fault.Forbidden, "whiteRemoteAddress is not supported: an address cannot replace a "+
			"signature; ACLs can restrict the address of a signed request")
	case secret == "" && !exists:
		return fault.New(fault.Forbidden, "user %q does not exist, and creating a user requires a secretKey",
			fault.Clip(name))
	}
	principal := userPrincipal(name)
	rules, about := []image.ACL{}, map[image.Pattern]bool{}
	if admin {
		rules = superUserACLs(principal)
	} else if fields.OptionalString("admin") != "" && hasSuperUserACLs(r.Node.Image(), principal) {
		for _, p := range everyPattern() {
			about[p] = true
		}
	}
	for _, kind := range configFields {
		entries := splitNames(fields.OptionalString(kind.some), ",")
		if all := fields.OptionalString(kind.all); all != "" {
			entries = slices.Insert(entries, 0, image.Wildcard+"="+all)
		}
		for _, entry := range entries {
			resource, permission, _ := strings.Cut(entry, "=")
			e, err := entryOf(kind.kind+":"+strings.TrimSpace(resource), strings.TrimSpace(permission))
			if err != nil {
				return err
			}
			of, err := rulesOf(principal, &e)
			if err != nil {
				return err
			}
			about[of[0].Pattern] = true
			if resource != image.Wildcard || e.Decision == image.Allow.String() { // access is denied by default
				rules = append(rules, of...)
			}
			if len(rules) > controller.MaxACLsPerCommand {
				return errTooManyRules
			}
		}
	}
	if len(about)+len(rules) > 0 && !r.Node.Guard.Enabled() {
		return errAuthorizationDisabled
	}
	if err := checkPrecedence(r.Node.Image(), principal, about, rules); err != nil {
		return err
	}
	rules = append(rules, narrowDefaults(r.Node.Image(), principal, about, rules)...)
	if secret != "" {
		if err := setPassword(ctx, r.Node, name, secret); err != nil {
			return err
		}
	}
	return setRules(ctx, r.Node, principal, func(p image.Pattern) bool { return about[p] }, rules)
}

// entryOf parses a permission: DENY, PUB, SUB, or PUB|SUB.
func entryOf(resource, permission string) (remoting.AccessEntry, error) {
	e := remoting.AccessEntry{Resource: resource, Decision: image.Allow.String()}
	for word := range strings.SplitSeq(permission, "|") {
		switch strings.ToUpper(strings.TrimSpace(word)) {
		case "DENY":
			return remoting.AccessEntry{Resource: resource, Decision: image.Deny.String(), Actions: []string{"All"}},
				nil
		case "PUB":
			e.Actions = append(e.Actions, "Pub")
		case "SUB":
			e.Actions = append(e.Actions, "Sub")
		case "ANY":
			e.Actions = append(e.Actions, "Pub", "Sub")
		default:
			return e, fault.New(fault.Forbidden, "invalid permission for %s: %q; use DENY, PUB, SUB or PUB|SUB",
				fault.Clip(resource), fault.Clip(permission))
		}
	}
	return e, nil
}

// DeleteAccessConfig serves DELETE_ACL_CONFIG.
func DeleteAccessConfig(ctx context.Context, r *handler.Request) error {
	name, _ := r.Fields.Get("accessKey")
	if _, exists := r.Node.Image().User(name); !exists {
		return fault.New(fault.Internal, "user %q does not exist", fault.Clip(name))
	}
	return deleteUser(ctx, r.Node, name)
}

// AccessConfigVersion returns the ACL version, which tools use to check that all brokers have the same ACLs. They
// always do.
func AccessConfigVersion(r *handler.Request) *remoting.Command {
	endpoint, img := r.Caller.Endpoint, r.Node.Image()
	shard, err := r.Node.Router.Shard(img, endpoint, "")
	if err != nil {
		return r.Fail(err)
	}
	return r.OK().Field("version", string(remoting.EncodeBody(dataVersion(r.Node, img)))).
		Field("allAclFileVersion", "{}").Field("brokerName", shard.Name).
		Field("brokerAddr", endpoint.Local.String()).Field("clusterName", r.Node.Options().ClusterName)
}
