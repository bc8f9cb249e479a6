package kafkasource

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// Kafka omits from its listings what a user may not describe, without an error. Requests by name reveal that.

// probeTopic is a name that only an ACL for all topics covers.
const probeTopic = "0-duolog-mirror-probe"

// addHidden records in a catalog which topics and groups the source may be hiding.
func (s *Source) addHidden(ctx context.Context, selection *source.Selection, c *source.Catalog) error {
	listed := map[string]bool{}
	for _, t := range c.Topics {
		listed[t.Name] = true
	}
	absent := slices.DeleteFunc(slices.Clone(selection.Named), func(name string) bool { return listed[name] })
	if selection.Open {
		absent = append(absent, probeTopic)
	}
	if len(absent) > 0 {
		named, err := s.metadata(ctx, absent...)
		if err != nil {
			return err
		}
		for _, t := range named.Topics {
			switch {
			case t.ErrorCode != kerr.TopicAuthorizationFailed.Code:
			case *t.Topic == probeTopic:
				c.Gaps = append(c.Gaps, mirrorapi.Finding{
					Name: "topics", Topics: []string{source.Unlisted},
					Text: "the source lists only some topics, because the mirror's user lacks Describe on all topics",
				})
			default:
				c.Hidden = append(c.Hidden, *t.Topic)
			}
		}
	}
	allowed, err := s.describesCluster(ctx)
	if err != nil {
		return fmt.Errorf("check the rights on the cluster: %w", err)
	}
	if !allowed {
		c.Gaps = append(c.Gaps, mirrorapi.Finding{
			Name: "groups",
			Text: "the source lists only the groups on which the mirror's user has Describe, because it lacks " +
				"Describe on the cluster; the offsets of any others are not copied",
		})
	}
	return nil
}

// describesCluster reports whether the user has Describe on the cluster, which DescribeAcls requires in all versions.
func (s *Source) describesCluster(ctx context.Context) (bool, error) {
	r := kmsg.NewPtrDescribeACLsRequest()
	r.ResourceType, r.ResourcePatternType = kmsg.ACLResourceTypeTopic, kmsg.ACLResourcePatternTypeLiteral
	r.ResourceName = new(probeTopic)
	r.Operation, r.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	response, err := r.RequestWith(ctx, s.client)
	switch {
	case err == nil:
		return response.ErrorCode != kerr.ClusterAuthorizationFailed.Code, nil
	case undisclosed(err):
		return true, nil // a source without this request has no ACLs
	}
	return false, err
}

// readError names the right that a failed read lacks.
func readError(code int16) error {
	err := kerr.ErrorForCode(code)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return source.ErrDenied
	}
	return err
}
