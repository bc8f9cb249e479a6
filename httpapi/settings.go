package httpapi

import (
	"slices"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker"
)

// changes are those of the configs of a node, a topic or a group.
type changes struct {
	Set   map[string]string `json:"set,omitempty"`
	Unset []string          `json:"unset,omitempty"`
}

func (c changes) list() []admin.ConfigChange { return admin.Changes(c.Set, c.Unset) }

type settingsQuery struct {
	Node *int32 `query:"node"`
}

func getSettings(c *call, k *admin.Client, in settingsQuery) ([]admin.Config, error) {
	id := valueOr(in.Node, c.node.NodeID())
	if err := c.checkNode(id); err != nil {
		return nil, err
	}
	all, err := k.AtNode(id).NodeConfigs(c.ctx)
	return slices.DeleteFunc(all, func(s admin.Config) bool {
		_, alias, _ := broker.FindSetting(s.Name)
		return alias != nil // it is there under its own name, too
	}), err
}

type settingsChange struct {
	settingsQuery
	AllNodes bool `query:"allNodes"`
	Body     changes
}

func changeSettings(c *call, k *admin.Client, in settingsChange) (none, error) {
	if in.AllNodes && in.Node != nil {
		return none{}, invalid("give node or allNodes, not both")
	}
	id := valueOr(in.Node, c.node.NodeID())
	if err := c.checkNode(id); err != nil {
		return none{}, err
	}
	return none{}, k.AtNode(id).AlterNode(c.ctx, in.AllNodes, in.Body.list()...)
}
