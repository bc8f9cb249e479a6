package httpapi

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting/client"
)

type deadLetterRow struct {
	Group      string `json:"group"`
	Messages   int64  `json:"messages"`
	Last       int64  `json:"last,omitempty"`
	Retries    int64  `json:"retries"`
	Topic      string `json:"topic,omitempty"`
	RetryTopic string `json:"retryTopic,omitempty"`

	Operations operations `json:"operations"` // on Topic
}

func listDeadLetterGroups(c *call, in paging) (page[deadLetterRow], error) {
	topics, unreachable := c.node.Topics(c.caller)
	groups, _ := c.node.Groups(c.caller)
	// The group that consumes a POP retry topic reports the unread messages. It also identifies the owner of a legacy
	// one (image.LegacyPopRetryTopic), unless a group has that topic as its own.
	owners, unread := map[string]string{}, map[string]int64{}
	for _, g := range groups {
		for _, l := range g.Lags {
			owner, _ := image.GroupOf(l.Topic)
			legacy := strings.HasPrefix(owner, g.Name+"_") && !image.IsPopRetryTopic(l.Topic) && owners[l.Topic] != owner
			if strings.HasPrefix(l.Topic, image.RetryPrefix) && (owner == g.Name || legacy) {
				owners[l.Topic], unread[l.Topic] = g.Name, l.Records
			}
		}
	}
	byGroup := map[string]deadLetterRow{}
	for name, t := range topics {
		group, owned := image.GroupOf(name)
		switch {
		case !owned:
		case strings.HasPrefix(name, image.DeadLetterPrefix):
			row := byGroup[group]
			row.Group = group
			row.Topic = name
			row.Messages = t.Records
			row.Last = t.Last
			byGroup[group] = row
		default:
			if owner, ok := owners[name]; ok {
				group, t.Records = owner, unread[name]
			}
			row := byGroup[group]
			row.Group = group
			row.RetryTopic = max(row.RetryTopic, name)
			row.Retries = row.Retries + t.Delayed + t.Records
			byGroup[group] = row
		}
	}
	rows := slices.DeleteFunc(slices.Collect(maps.Values(byGroup)), func(r deadLetterRow) bool {
		return r.Messages+r.Retries == 0
	})
	p, err := pageOf(in, rows, unreachable, func(r deadLetterRow) string { return r.Group }, orders[deadLetterRow]{
		"messages": by(func(r deadLetterRow) int64 { return r.Messages }),
		"retries":  by(func(r deadLetterRow) int64 { return r.Retries }),
		"last":     by(func(r deadLetterRow) int64 { return r.Last }),
	})
	for i := range p.Items {
		p.Items[i].Operations = c.topicOperations(image.DeadLetterTopic(p.Items[i].Group))
	}
	return p, err
}

type redrive struct {
	Locations []string `json:"places,omitempty"`
	To        string   `json:"to,omitempty"`
}

type resent struct {
	Resent int `json:"resent"`
}

func resendDeadLetters(c *call, r *client.Client, in toGroup[redrive]) (resent, error) {
	if in.Body.Locations != nil && len(in.Body.Locations) == 0 {
		return resent{}, invalid("places is empty; omit it to resend all")
	}
	// A resend may take long, and an interrupted one causes duplicates, so it runs for as long as the caller waits.
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Time{}) // respond sets a new deadline
	n, _, err := admin.ResendDeadLetters(c.r.Context(), r, in.Group, c.rocketName(in.Body.To), in.Body.Locations)
	return resent{n}, err
}

type purged struct {
	Purged int64 `json:"purged"`
}

func purgeDeadLetters(c *call, r *client.Client, in ofGroup) (purged, error) {
	n, err := admin.PurgeDeadLetters(c.ctx, r, in.Group)
	return purged{n}, err
}
