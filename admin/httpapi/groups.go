package httpapi

import (
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/lag"
)

type groupRow struct {
	Group   string `json:"group"`
	Type    string `json:"type"`
	State   string `json:"state"`
	Members int    `json:"members"`
	Topics  int    `json:"topics"`
	Lag     int64  `json:"lag"`
	LagMs   int64  `json:"lagMs"`
	Skipped int64  `json:"skipped"`
	Paused  bool   `json:"paused"`
	Clash   bool   `json:"clash,omitempty"`
}

type groupsQuery struct {
	paging
	Topic string `query:"topic"`
}

func listGroups(c *call, in groupsQuery) (page[groupRow], error) {
	groups, unreachable := c.node.Groups(c.caller)
	img, now := c.node.Image(), time.Now().UnixMilli()
	if t, ok := img.Resolve(in.Topic); ok {
		in.Topic = t.Name
	}
	rows := make([]groupRow, 0, len(groups))
	for _, g := range groups {
		row := groupRow{Group: g.Name, Type: g.Type, State: g.State, Members: g.Members, Clash: g.Clash}
		for _, l := range g.Lags {
			if in.Topic != "" && l.Topic != in.Topic {
				continue
			}
			row.Topics++
			row.Lag += l.Records
			row.Skipped += l.Skipped
			row.LagMs = max(row.LagMs, lag.Age(l.Since, now))
		}
		row.Paused = isPaused(img, g.Name)
		if in.Topic == "" || row.Topics > 0 {
			rows = append(rows, row)
		}
	}
	return pageOf(in.paging, rows, unreachable, func(r groupRow) string { return r.Group }, orders[groupRow]{
		"members": by(func(r groupRow) int { return r.Members }),
		"lag":     by(func(r groupRow) int64 { return r.Lag }),
		"lagMs":   by(func(r groupRow) int64 { return r.LagMs }),
	})
}

func isPaused(img *image.Image, group string) bool {
	g, ok := img.Group(group)
	return ok && g.Configs[controller.ConsumeEnable] == "false"
}

type ofGroup struct {
	Group string `query:"group,required"`
}

// toGroup is a request with a group parameter and a body.
type toGroup[Body any] struct {
	ofGroup
	Body Body
}

func deleteGroup(c *call, k *admin.Client, in ofGroup) (none, error) {
	return none{}, k.DeleteGroup(c.ctx, in.Group)
}

func getGroupConfigs(c *call, k *admin.Client, in ofGroup) ([]admin.Config, error) {
	return k.GroupConfigs(c.ctx, in.Group)
}

func alterGroup(c *call, k *admin.Client, in toGroup[changes]) (none, error) {
	return none{}, k.AlterGroup(c.ctx, in.Group, in.Body.list()...)
}

func pauseGroup(c *call, k *admin.Client, in ofGroup) (none, error) {
	return none{}, k.PauseGroup(c.ctx, in.Group)
}

func resumeGroup(c *call, k *admin.Client, in ofGroup) (none, error) {
	return none{}, k.ResumeGroup(c.ctx, in.Group)
}

func resetGroup(c *call, k *admin.Client, in toGroup[admin.Reset]) ([]admin.Move, error) {
	topics := map[string][]int32{}
	for name, partitions := range in.Body.Topics {
		topics[c.kafkaName(name)] = partitions
	}
	in.Body.Topics = topics
	return k.ResetGroup(c.ctx, c.dialRocketMQ, in.Group, in.Body)
}

type position struct {
	Topic  string `json:"topic"`
	Cursor string `json:"cursor"`
}

func commit(c *call, k *admin.Client, in toGroup[position]) (none, error) {
	at, err := parseCursor(in.Body.Cursor)
	if err != nil {
		return none{}, err
	}
	return none{}, k.Commit(c.ctx, in.Group, c.kafkaName(in.Body.Topic), at)
}
