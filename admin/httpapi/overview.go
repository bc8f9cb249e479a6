package httpapi

import (
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/kraft/image"
)

type overview struct {
	Health       string       `json:"health"`
	Problems     []problem    `json:"problems"`
	Nodes        []node       `json:"nodes"`
	Topics       int          `json:"topics"`
	Partitions   int          `json:"partitions"`
	Bytes        int64        `json:"bytes"`
	Groups       int          `json:"groups"`
	Clients      int          `json:"clients"`
	Delayed      int64        `json:"delayed"`
	HalfMessages int64        `json:"halfMessages"`
	DeadLetters  int64        `json:"deadLetters"`
	WorstLag     []groupRow   `json:"worstLag"`
	Rates        []stats.Rate `json:"rates"`
}

type problem struct {
	Code  string `json:"code"`
	Node  *int32 `json:"node,omitempty"`
	Count int    `json:"count,omitempty"`
	Dir   string `json:"dir,omitempty"`
	Peer  *int32 `json:"peer,omitempty"`
}

// worstGroups is the number of most-lagging groups in the overview.
const worstGroups = 5

func getOverview(c *call, _ none) (overview, error) {
	reports, err := c.node.Nodes(c.ctx, c.caller)
	if err != nil {
		return overview{}, err
	}
	img := c.node.Image()
	o := overview{Nodes: nodesOf(img, reports), Rates: sumRates(reports)}
	o.evaluate(c.node.HasQuorum(), shardsOf(img), reports)
	for _, n := range reports {
		o.Clients += n.Clients
		o.Delayed += n.Delayed
		o.HalfMessages += n.HalfMessages
	}
	sizes, _ := c.node.Topics(c.caller)
	for t := range img.Topics() {
		o.Bytes += sizes[t.Name].Bytes
		if strings.HasPrefix(t.Name, image.DeadLetterPrefix) {
			o.DeadLetters += sizes[t.Name].Records
		}
		if !isInternal(t) && c.node.CanDescribeTopic(c.caller, img, t.Name) {
			o.Topics, o.Partitions = o.Topics+1, o.Partitions+len(t.Queues)
		}
	}
	groups, err := listGroups(c, groupsQuery{paging: paging{limited: limited{worstGroups}, Sort: "lag", Desc: true}})
	o.Groups, o.WorstLag = groups.Total, slices.DeleteFunc(groups.Items, func(g groupRow) bool { return g.Lag == 0 })
	return o, err
}

// evaluate sets Problems and Health. Problems that block writes are critical and come first.
func (o *overview) evaluate(quorum bool, shards []shard, reports []stats.NodeStats) {
	var critical, warnings []problem
	if !quorum {
		critical = append(critical, problem{Code: "no_quorum"})
	}
	down := map[image.NodeID]bool{}
	for _, n := range o.Nodes {
		down[image.NodeID(n.ID)] = !n.Up
		if !n.Up {
			warnings = append(warnings, problem{Code: "node_down", Node: &n.ID})
		}
	}
	for _, n := range reports {
		for _, p := range n.Problems {
			unfit := problem{Code: string(p.Cause), Node: &n.ID, Dir: p.Dir}
			if p.Cause == stats.BrokenLink {
				unfit.Peer = &p.Peer
			}
			warnings = append(warnings, unfit)
		}
	}
	offline, under := 0, 0
	for _, s := range shards {
		live := len(slices.DeleteFunc(slices.Clone(s.InSync), func(n image.NodeID) bool { return down[n] }))
		if s.Leader == image.NoNode || down[s.Leader] || live <= len(s.Replicas)/2 {
			offline += s.Partitions
		} else if live < len(s.Replicas) {
			under += s.Partitions
		}
	}
	if offline > 0 {
		critical = append(critical, problem{Code: "partitions_offline", Count: offline})
	}
	if under > 0 {
		warnings = append(warnings, problem{Code: "under_replicated", Count: under})
	}
	for _, n := range reports {
		if n.DiskFull {
			critical = append(critical, problem{Code: "disk_full", Node: &n.ID})
		} else if n.DiskNearlyFull {
			warnings = append(warnings, problem{Code: "disk_nearly_full", Node: &n.ID})
		}
	}
	o.Problems = array(append(critical, warnings...))
	switch {
	case len(critical) > 0:
		o.Health = "critical"
	case len(warnings) > 0:
		o.Health = "warning"
	default:
		o.Health = "ok"
	}
}

func sumRates(reports []stats.NodeStats) []stats.Rate {
	sums := map[int64]stats.Rate{}
	for _, n := range reports {
		for _, r := range n.Rates {
			s := sums[r.Time]
			r.KafkaIn, r.KafkaOut = r.KafkaIn+s.KafkaIn, r.KafkaOut+s.KafkaOut
			r.RocketMQIn, r.RocketMQOut = r.RocketMQIn+s.RocketMQIn, r.RocketMQOut+s.RocketMQOut
			r.MQTTIn, r.MQTTOut = r.MQTTIn+s.MQTTIn, r.MQTTOut+s.MQTTOut
			sums[r.Time] = r
		}
	}
	return array(slices.SortedFunc(maps.Values(sums), by(func(r stats.Rate) int64 { return r.Time })))
}
