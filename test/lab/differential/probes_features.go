package differential

import "github.com/twmb/franz-go/pkg/kmsg"

// featureProbes cover features that neither broker is configured for: authentication, ACLs, quotas, transactions and a
// second log directory.
func featureProbes() []probe {
	newProbe := func(name string, min int16, request kmsg.Request) probe {
		return probe{name, func(*broker, int16) kmsg.Request { return request }, min}
	}
	v := kmsg.StringPtr
	creation := kmsg.NewCreateACLsRequestCreation()
	creation.ResourceType = kmsg.ACLResourceTypeTopic
	creation.ResourceName = orders
	creation.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
	creation.Principal = "User:alice"
	creation.Host = "*"
	creation.Operation = kmsg.ACLOperationRead
	creation.PermissionType = kmsg.ACLPermissionTypeAllow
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
		newProbe("permissions", 0, &kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny,
			ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
			Operation:           kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}),
		newProbe("two new permissions", 0,
			&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{creation, creation}}),
		newProbe("permissions that match", 0, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{filter}}),
		newProbe("a login", 0, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}),
		newProbe("a login without a handshake", 0,
			&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00alice\x00secret")}),
		newProbe("a token", 0, &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: -1}),
		newProbe("token renewal", 0, &kmsg.RenewDelegationTokenRequest{HMAC: []byte("hmac"), RenewTimeMillis: -1}),
		newProbe("token expiry", 0, &kmsg.ExpireDelegationTokenRequest{HMAC: []byte("hmac"), ExpiryPeriodMillis: -1}),
		newProbe("all tokens", 0, &kmsg.DescribeDelegationTokenRequest{}),
		newProbe("all quotas", 0, kmsg.NewPtrDescribeClientQuotasRequest()),
		newProbe("quota removal", 0, quota(true)),
		newProbe("a new quota", 0, quota(false)),
		newProbe("all users", 0, users()),
		newProbe("a user", 0, users("alice")),
		newProbe("one user twice", 0, users("alice", "alice")),
		newProbe("credential removal", 0, &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "alice", Mechanism: 1}},
		}),
		newProbe("all transactions", 0, kmsg.NewPtrListTransactionsRequest()),
		newProbe("transactions in some states", 0,
			&kmsg.ListTransactionsRequest{StateFilters: []string{"Ongoing", "Nonsense"}, DurationFilterMillis: -1}),
		newProbe("some transactions", 0, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"tx", ""}}),
		newProbe("to another directory", 0,
			&kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{Dir: "/no/such",
				Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: orders, Partitions: []int32{0, 99}}}}}}),
	}
}
