package remoting

// AccessUser is a user that signs requests (class UserInfo).
type AccessUser struct {
	Name     string `json:"username"`
	Password string `json:"password,omitempty"` // only in requests
	Type     string `json:"userType,omitempty"`
	Status   string `json:"userStatus,omitempty"`
}

// AccessRules is the ACL of a subject (class AclInfo).
type AccessRules struct {
	Subject  string         `json:"subject"` // User:alice
	Policies []AccessPolicy `json:"policies"`
}

// AccessPolicy is one policy of an ACL (class AclInfo.PolicyInfo).
type AccessPolicy struct {
	Type    string        `json:"policyType"`
	Entries []AccessEntry `json:"entries"`
}

// AccessEntry is a policy's rule for one resource (class AclInfo.PolicyEntryInfo).
type AccessEntry struct {
	Resource string   `json:"resource"` // Topic:orders, Group:billing*, Cluster:*
	Actions  []string `json:"actions"`
	Sources  []string `json:"sourceIps"` // RocketMQ Dashboard fails if this is null
	Decision string   `json:"decision"`
}
