package kafka

// GroupListQuery extends a ListGroups request. A node that knows it also counts the members that Kafka's requests do not
// show, and gives each group a GroupLabel.
type GroupListQuery struct {
	AllKinds bool `json:"allKinds"`
}

// GroupLabel extends a group of a ListGroups response; see GroupListQuery.
type GroupLabel struct {
	Label string `json:"label"`
}

// GroupReport extends the group of an OffsetFetch response; see LagQuery. It describes a group of any kind. The types
// Group, Traits and Member of package service/groups explain the fields.
type GroupReport struct {
	GroupTraits
	State      string         `json:"state"` // Dead if the group does not exist
	Epoch      int32          `json:"epoch,omitempty"`
	Assignor   string         `json:"assignor,omitempty"`
	Members    []MemberReport `json:"members,omitempty"`
	Incomplete bool           `json:"incomplete,omitempty"`
}

// GroupTraits are the properties of a group that depend on its kind.
type GroupTraits struct {
	Type           string `json:"type"`
	ProtocolType   string `json:"protocolType,omitempty"`
	Protocol       string `json:"protocol"`
	Label          string `json:"label,omitempty"`
	Unpausable     string `json:"unpausable,omitempty"`
	ClientAssigned bool   `json:"clientAssigned,omitempty"`
	RedirectAbsent bool   `json:"redirectAbsent,omitempty"`
	AllOrNothing   bool   `json:"allOrNothing,omitempty"`
}

// MemberReport is a member in a GroupReport.
type MemberReport struct {
	ID            string             `json:"id"`
	Instance      string             `json:"instance,omitempty"`
	Client        string             `json:"client"`
	Host          string             `json:"host"`
	Epoch         int32              `json:"epoch,omitempty"`
	Topics        []string           `json:"topics,omitempty"`
	Pattern       string             `json:"pattern,omitempty"`
	Assigned      map[string][]int32 `json:"assigned,omitzero"`
	Target        map[string][]int32 `json:"target,omitzero"` // nil unless it differs from Assigned
	BlocksReset   bool               `json:"blocksReset,omitempty"`
	NeedsRedirect bool               `json:"needsRedirect,omitempty"`
}
