package differential

import (
	"cmp"
	"context"
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Authorization failures are compared too: every probe is sent again by a client with no access, and then by clients
// with partial access. Clients do not authenticate, so both brokers allow access to resources without ACLs, and the
// ACLs are added after the fixture is created.

const standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// permissionSettings are Kafka properties that duolog also accepts as flags.
var permissionSettings = []string{"authorizer.class.name=" + standardAuthorizer, "allow.everyone.if.no.acl.found=true"}

// An allowACL is an ACL that allows an operation.
type allowACL struct {
	principal string
	operation kmsg.ACLOperation
	kind      kmsg.ACLResourceType
	name      string
	host      string // "" for any
}

const anonymous = "User:ANONYMOUS"

// administrator is the source address for creating ACLs; the probes use a different one.
const administrator = "127.0.0.2"

// rounds are cumulative: each adds ACLs to those of the previous round.
var rounds = []struct {
	as     string
	rights []allowACL
}{
	{"has no access", []allowACL{
		{"User:other", kmsg.ACLOperationAll, kmsg.ACLResourceTypeTopic, "*", ""},
		{"User:other", kmsg.ACLOperationAll, kmsg.ACLResourceTypeGroup, "*", ""},
		{"User:other", kmsg.ACLOperationAll, kmsg.ACLResourceTypeTransactionalId, "*", ""},
		// Apache Kafka's nodes are anonymous, too
		{anonymous, kmsg.ACLOperationClusterAction, kmsg.ACLResourceTypeCluster, "kafka-cluster", ""},
		// for adding the ACLs of later rounds
		{anonymous, kmsg.ACLOperationAlter, kmsg.ACLResourceTypeCluster, "kafka-cluster", administrator},
	}},
	{"may read a topic", []allowACL{
		{anonymous, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, orders, ""},
		{anonymous, kmsg.ACLOperationRead, kmsg.ACLResourceTypeGroup, group, ""},
	}},
	{"may write and see", []allowACL{
		{anonymous, kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTopic, orders, ""},
		{anonymous, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, empty, ""},
		{anonymous, kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTransactionalId, "tx", ""},
		{anonymous, kmsg.ACLOperationDescribeConfigs, kmsg.ACLResourceTypeCluster, "kafka-cluster", ""},
	}},
}

// createACLs adds ACLs.
func (b *broker) createACLs(ctx context.Context, acls []allowACL) error {
	req := kmsg.NewPtrCreateACLsRequest()
	req.Version = 2
	for _, r := range acls {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: r.kind, ResourceName: r.name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: r.principal, Host: cmp.Or(r.host, "*"), Operation: r.operation,
			PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	admin := *b
	admin.from = &net.TCPAddr{IP: net.ParseIP(administrator)}
	response, err := admin.request(ctx, req)
	if err != nil {
		return err
	}
	for i, result := range response.(*kmsg.CreateACLsResponse).Results {
		if result.ErrorCode != 0 {
			return fmt.Errorf("%s rejected the ACL for %s: %s", b.name, acls[i].name, errorName(result.ErrorCode))
		}
	}
	return nil
}

// ComparePermissions is Compare for brokers with permissionSettings.
func ComparePermissions(ctx context.Context, kafka, ours, only string) ([]*Finding, int, error) {
	c, err := newComparison(ctx, kafka, ours)
	if err != nil {
		return nil, 0, err
	}
	for _, round := range rounds {
		for _, b := range []*broker{c.kafka, c.ours} {
			if err := b.createACLs(ctx, round.rights); err != nil {
				return nil, 0, err
			}
		}
		c.as = round.as
		if err := c.probes(ctx, only); err != nil {
			return nil, 0, err
		}
	}
	return c.sortedFindings(), c.pairs, nil
}
