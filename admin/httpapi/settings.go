package httpapi

import (
	"fmt"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/kraft/image"
)

// changes holds config changes for a node, a topic or a group.
type changes struct {
	Set   map[string]string `json:"set,omitempty"`
	Unset []string          `json:"unset,omitempty"`
}

func (c changes) list() []admin.ConfigChange { return admin.Changes(c.Set, c.Unset) }

type settingsQuery struct {
	Node *int32 `query:"node"`
}

type setting struct {
	admin.Config
	Section string `json:"section"`
}

func getSettings(c *call, k *admin.Client, in settingsQuery) ([]setting, error) {
	id := valueOr(in.Node, c.node.NodeID())
	if err := c.checkServes(id); err != nil {
		return nil, err
	}
	sections := map[string]string{}
	for _, section := range config.Settings() {
		for i := range section.Settings {
			sections[section.Settings[i].Name] = section.Title
		}
	}
	configs, err := k.AtNode(id).NodeConfigs(c.ctx)
	all := []setting{}
	for _, s := range configs {
		if _, alias, _ := config.FindSetting(s.Name); alias == nil { // an alias is also listed under its canonical name
			all = append(all, setting{s, sections[s.Name]})
		}
	}
	return all, err
}

type settingsChange struct {
	settingsQuery
	AllNodes bool `query:"allNodes"`
	Body     changes
}

func changeSettings(c *call, k *admin.Client, in settingsChange) (none, error) {
	if in.AllNodes && in.Node != nil {
		return none{}, invalid("specify node or allNodes, not both")
	}
	id := valueOr(in.Node, c.node.NodeID())
	if err := c.checkServes(id); err != nil {
		return none{}, err
	}
	return none{}, k.AtNode(id).AlterNode(c.ctx, in.AllNodes, in.Body.list()...)
}

// checkServes rejects a node that cannot serve config requests.
func (c *call) checkServes(id int32) error {
	if n, ok := c.node.Image().Node(image.NodeID(id)); ok && (n.Fenced || n.Role == image.ControllerRole) {
		return fmt.Errorf("%w: node %d is down or is a controller-only node", admin.ErrUnavailable, id)
	}
	return c.checkNode(id)
}
