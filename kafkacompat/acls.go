package kafkacompat

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// DescribeAcls, CreateAcls and DeleteAcls, v0-v3: manage ACLs.
//
// v1 prefixed patterns (KIP-290); v2 flexible; v3 users as resources. Before version 1 all patterns are literal.
//
// With authorization disabled the response is SECURITY_DISABLED, as from Apache Kafka without an authorizer.
// MirrorMaker and other tools recognize that code and continue without ACLs.

func (f *Front) checkAuthorizerEnabled() error {
	if f.svc.Guard.Enabled() {
		return nil
	}
	return faultf(securityDisabled, "authorization is disabled; set authorizer.class.name to use ACLs")
}

func (f *Front) describeACLs(r *kafka.Request) kafka.Reply {
	req, resp := r.Body.(*kmsg.DescribeACLsRequest), kmsg.NewPtrDescribeACLsResponse()
	filter, err := aclFilter(int8(req.ResourceType), int8(req.ResourcePatternType), int8(req.Operation),
		int8(req.PermissionType), req.ResourceName, req.Principal, req.Host)
	if err = cmp.Or(f.checkAuthorizerEnabled(), err); err != nil {
		resp.ErrorCode = codeOf(err)
		resp.ErrorMessage = errorMessage(err)
		return kafka.Now(resp)
	}
	img := f.svc.Image()
	// duolog's tools request the names of a topic, to evaluate and list its ACLs as the node does.
	var topic authorizer.TopicNames
	if found, err := kafka.Extension(&req.UnknownTags, &topic); found && err == nil {
		_ = kafka.SetExtension(&resp.UnknownTags, authorizer.NamesOf(img, topic.Name)) // strings always encode
	}
	for matched := range filter.Find(img) {
		out := kmsg.NewDescribeACLsResponseResource()
		out.ResourceType, out.ResourceName = kmsg.ACLResourceType(matched[0].Type), matched[0].Name
		out.ResourcePatternType = kmsg.ACLResourcePatternType(matched[0].Match)
		for _, a := range matched {
			out.ACLs = append(out.ACLs, kmsg.DescribeACLsResponseResourceACL{
				Principal: a.Principal, Host: a.Host, Operation: kmsg.ACLOperation(a.Operation),
				PermissionType: kmsg.ACLPermissionType(a.Permission),
			})
		}
		resp.Resources = append(resp.Resources, out)
	}
	return kafka.Now(resp)
}

// aclFilter builds and validates a filter. Negative enum values become 0, which means unknown.
func aclFilter(kind, match, operation, permission int8, name, principal, host *string) (controller.ACLFilter, error) {
	f := controller.ACLFilter{
		Type: image.ResourceType(max(kind, 0)), Match: image.PatternType(max(match, 0)), Name: name,
		Principal: principal, Host: host,
		Operation: image.Operation(max(operation, 0)), Permission: image.Permission(max(permission, 0)),
	}
	return f, f.Check()
}

func (f *Front) createACLs(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	requested := r.Body.(*kmsg.CreateACLsRequest).Creations
	if err := checkEntries(len(requested)); err != nil {
		return nil, err
	}
	cmd := &controller.CreateACLs{ACLs: make([]image.ACL, len(requested))}
	for i := range requested {
		a, out := &requested[i], &cmd.ACLs[i]
		out.Type = image.ResourceType(max(a.ResourceType, 0))
		out.Match = image.PatternType(max(a.ResourcePatternType, 0))
		out.Name = a.ResourceName
		out.Principal, out.Host = a.Principal, a.Host
		out.Operation, out.Permission = image.Operation(max(a.Operation, 0)), image.Permission(max(a.PermissionType, 0))
	}
	resp := kmsg.NewPtrCreateACLsResponse()
	result, err := changeACLs(ctx, f, cmd, len(requested), controller.MaxACLsPerCommand)
	for i := range requested {
		cause := outcome(result, err, i)
		resp.Results = append(resp.Results,
			kmsg.CreateACLsResponseResult{ErrorCode: codeOf(cause), ErrorMessage: errorMessage(cause)})
	}
	return resp, nil
}

// changeACLs proposes an ACL change if authorization is enabled.
func changeACLs[R any](
	ctx context.Context, f *Front, cmd controller.CommandWithResult[R], parts, limit int,
) (*R, error) {
	if err := f.checkAuthorizerEnabled(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().RequestTimeout)
	defer cancel()
	return proposeUpTo(ctx, f, cmd, parts, limit, "entries")
}

func (f *Front) deleteACLs(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	requested := r.Body.(*kmsg.DeleteACLsRequest).Filters
	if err := checkEntries(len(requested)); err != nil {
		return nil, err
	}
	cmd := &controller.DeleteACLs{}
	for i := range requested {
		a := &requested[i]
		filter, _ := aclFilter(int8(a.ResourceType), int8(a.ResourcePatternType), int8(a.Operation),
			int8(a.PermissionType), a.ResourceName, a.Principal, a.Host)
		cmd.Filters = append(cmd.Filters, filter) // the controller validates the filter
	}
	resp := kmsg.NewPtrDeleteACLsResponse()
	result, err := changeACLs(ctx, f, cmd, len(requested), controller.MaxFiltersPerCommand)
	if err != nil {
		failed := slices.Repeat([]controller.DeletedACLs{{Err: err}}, len(requested))
		result = &controller.DeleteACLsResult{Filters: failed}
	}
	for i := range requested {
		resp.Results = append(resp.Results, deletedACLs(&result.Filters[i]))
	}
	return resp, nil
}

func deletedACLs(d *controller.DeletedACLs) kmsg.DeleteACLsResponseResult {
	out := kmsg.DeleteACLsResponseResult{ErrorCode: codeOf(d.Err), ErrorMessage: errorMessage(d.Err)}
	for _, a := range d.ACLs {
		m := kmsg.NewDeleteACLsResponseResultMatchingACL()
		m.ResourceType = kmsg.ACLResourceType(a.Type)
		m.ResourceName = a.Name
		m.ResourcePatternType = kmsg.ACLResourcePatternType(a.Match)
		m.Principal = a.Principal
		m.Host = a.Host
		m.Operation = kmsg.ACLOperation(a.Operation)
		m.PermissionType = kmsg.ACLPermissionType(a.Permission)
		out.MatchingACLs = append(out.MatchingACLs, m)
	}
	return out
}

// maxRejectedEntries limits the entries of a request that may each get an error message, which can be longer than the
// entry itself. A request with more entries closes its connection.
const maxRejectedEntries = 100_000

func checkEntries(n int) error { return checkCount(n, maxRejectedEntries, "entries") }

// checkCount rejects a request that has more than limit items.
func checkCount(n, limit int, items string) error {
	if n > limit {
		return faultf(invalidRequest, "request has %d %s, the limit is %d", n, items, limit)
	}
	return nil
}

// proposeUpTo proposes a command with n items, unless they exceed the limit.
func proposeUpTo[R any](
	ctx context.Context, f *Front, cmd controller.CommandWithResult[R], n, limit int, items string,
) (*R, error) {
	if err := checkCount(n, limit, items); err != nil {
		return nil, err
	}
	return controller.Propose(ctx, f.svc, cmd)
}

// outcome returns the error of a command's ith item. err is that of the whole command.
func outcome(result *controller.AlterConfigsResult, err error, i int) error {
	if err != nil {
		return err
	}
	return result.Outcomes[i].Err
}
