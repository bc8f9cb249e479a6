package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// ACLs lists the ACLs that match a filter.
func (c *Client) ACLs(ctx context.Context, f controller.ACLFilter) ([]image.ACL, error) {
	r := kmsg.NewPtrDescribeACLsRequest()
	r.ResourceType = kmsg.ACLResourceType(f.Type)
	r.ResourcePatternType = kmsg.ACLResourcePatternType(f.Match)
	r.ResourceName = f.Name
	r.Principal = f.Principal
	r.Host = f.Host
	r.Operation = kmsg.ACLOperation(f.Operation)
	r.PermissionType = kmsg.ACLPermissionType(f.Permission)
	response, err := r.RequestWith(ctx, c.kafka)
	if err == nil {
		err = responseCodeError(response.ErrorCode, response.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	acls := []image.ACL{}
	for _, about := range response.Resources {
		for _, a := range about.ACLs {
			acls = append(acls, aclOf(about.ResourceType, about.ResourcePatternType, about.ResourceName, a.Principal,
				a.Host, a.Operation, a.PermissionType))
		}
	}
	return acls, nil
}

// topicNames returns all names of a topic. A node of an older release reports none, and applies ACLs to one name.
func (c *Client) topicNames(ctx context.Context, name string) (authorizer.TopicNames, error) {
	names, r := authorizer.TopicNames{Name: name}, kmsg.NewPtrDescribeACLsRequest()
	r.ResourceType = kmsg.ACLResourceTypeTopic
	r.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
	r.ResourceName = &name
	r.Operation, r.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	if err := kafka.SetExtension(&r.UnknownTags, names); err != nil {
		return names, err
	}
	response, err := r.RequestWith(ctx, c.kafka)
	if err == nil {
		err = responseCodeError(response.ErrorCode, response.ErrorMessage)
	}
	if err == nil {
		_, err = kafka.Extension(&response.UnknownTags, &names)
	}
	return names, err
}

func aclOf(
	kind kmsg.ACLResourceType, match kmsg.ACLResourcePatternType, name, principal, host string, o kmsg.ACLOperation,
	p kmsg.ACLPermissionType,
) image.ACL {
	return image.ACL{
		Pattern: image.Pattern{Type: image.ResourceType(kind), Match: image.PatternType(match), Name: name},
		Rule: image.Rule{
			Principal: principal, Host: host, Operation: image.Operation(o), Permission: image.Permission(p),
		},
	}
}

// CreateACLs creates ACLs. It returns the error of the first rejected one.
func (c *Client) CreateACLs(ctx context.Context, acls []image.ACL) error {
	r := kmsg.NewPtrCreateACLsRequest()
	for _, a := range acls {
		r.Creations = append(r.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(a.Type), ResourcePatternType: kmsg.ACLResourcePatternType(a.Match),
			ResourceName: a.Name,
			Principal:    a.Principal, Host: a.Host, Operation: kmsg.ACLOperation(a.Operation),
			PermissionType: kmsg.ACLPermissionType(a.Permission),
		})
	}
	response, err := r.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	for _, result := range response.Results {
		if err := responseCodeError(result.ErrorCode, result.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// DeleteACLs deletes the ACLs that match a filter and returns them.
func (c *Client) DeleteACLs(ctx context.Context, f controller.ACLFilter) ([]image.ACL, error) {
	r := kmsg.NewPtrDeleteACLsRequest()
	r.Filters = []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceType(f.Type), ResourcePatternType: kmsg.ACLResourcePatternType(f.Match),
		ResourceName: f.Name,
		Principal:    f.Principal, Host: f.Host, Operation: kmsg.ACLOperation(f.Operation),
		PermissionType: kmsg.ACLPermissionType(f.Permission),
	}}
	response, err := r.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	acls := []image.ACL{}
	for _, result := range response.Results {
		if err := responseCodeError(result.ErrorCode, result.ErrorMessage); err != nil {
			return nil, err
		}
		for _, a := range result.MatchingACLs {
			acls = append(acls, aclOf(a.ResourceType, a.ResourcePatternType, a.ResourceName, a.Principal, a.Host,
				a.Operation, a.PermissionType))
		}
	}
	return acls, nil
}
