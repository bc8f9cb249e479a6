package differential

import "github.com/twmb/franz-go/pkg/kmsg"

// featureProbes cover features that neither broker is configured for: authentication, ACLs, quotas, transactions and a
// second log directory.
func featureProbes() []probe {
	ask := func(name string, min int16, request kmsg.Request) probe {
		return probe{name, func(*broker, int16) kmsg.Request { return request }, min}
	}
	v := kmsg.StringPtr
	creation := kmsg.NewCreateACLsRequestCreation()
	creation.ResourceType, creation.ResourceName, creation.ResourcePatternType = kmsg.ACLResourceTypeTopic, orders, kmsg.ACLResourcePatternTypeLiteral
	creation.Principal, creation.Host, creation.Operation, creation.PermissionType = "User:alice", "*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
	filter := kmsg.NewDeleteACLsRequestFilter()
	filter.ResourceType, filter.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	filter.Operation, filter.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	quota := func(remove bool) *kmsg.AlterClientQuotasRequest {
		return &kmsg.AlterClientQuotasRequest{ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: v("billing")}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e6, Remove: remove}},
		}}}
	}
	users := func(names ...string) *kmsg.DescribeUserSCRAMCredentialsRequest {
		req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
		for _, n := range names {
			req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: n})
		}
		return req
	}
	return []probe{
		ask("permissions", 0, &kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}),
		ask("two new permissions", 0, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{creation, creation}}),
		ask("permissions that match", 0, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{filter}}),
		ask("a login", 0, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}),
		ask("a login without a handshake", 0, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00alice\x00secret")}),
		ask("a token", 0, &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: -1}),
		ask("token renewal", 0, &kmsg.RenewDelegationTokenRequest{HMAC: []byte("hmac"), RenewTimeMillis: -1}),
		ask("token expiry", 0, &kmsg.ExpireDelegationTokenRequest{HMAC: []byte("hmac"), ExpiryPeriodMillis: -1}),
		ask("all tokens", 0, &kmsg.DescribeDelegationTokenRequest{}),
		ask("all quotas", 0, kmsg.NewPtrDescribeClientQuotasRequest()),
		ask("quota removal", 0, quota(true)),
		ask("a new quota", 0, quota(false)),
		ask("all users", 0, users()),
		ask("a user", 0, users("alice")),
		ask("one user twice", 0, users("alice", "alice")),
		ask("credential removal", 0, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "alice", Mechanism: 1}}}),
		ask("all transactions", 0, kmsg.NewPtrListTransactionsRequest()),
		ask("transactions in some states", 0, &kmsg.ListTransactionsRequest{StateFilters: []string{"Ongoing", "Nonsense"}, DurationFilterMillis: -1}),
		ask("some transactions", 0, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"tx", ""}}),
		ask("to another directory", 0, &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{Dir: "/no/such",
			Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: orders, Partitions: []int32{0, 99}}}}}}),
	}
}
