package remoting

// AccessUser is somebody who signs requests (class UserInfo).
type AccessUser struct {
	Name     string `json:"username"`
	Password string `json:"password,omitempty"` // in requests alone
	Type     string `json:"userType,omitempty"`
	Status   string `json:"userStatus,omitempty"`
}

// AccessRules are what somebody may do (class AclInfo).
type AccessRules struct {
	Subject  string         `json:"subject"` // User:alice
	Policies []AccessPolicy `json:"policies"`
}

// AccessPolicy is a part of them (class AclInfo.PolicyInfo).
type AccessPolicy struct {
	Type    string        `json:"policyType"`
	Entries []AccessEntry `json:"entries"`
}

// AccessEntry is what a policy says of one resource (class AclInfo.PolicyEntryInfo).
type AccessEntry struct {
	Resource string   `json:"resource"` // Topic:orders, Group:billing*, Cluster:*
	Actions  []string `json:"actions"`
	Sources  []string `json:"sourceIps"` // the Dashboard fails without a list
	Decision string   `json:"decision"`
}
