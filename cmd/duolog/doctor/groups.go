package doctor

import (
	"context"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
)

// checkLag reports consumer lag, and warns about lagging groups that have no members or no committed offsets.
func (d *doctor) checkLag(ctx context.Context, c *admin.Client) {
	const maxGroups = 200
	groups, err := c.Groups(ctx)
	if err != nil {
		d.note(Warning, "consumers", "", "cannot list groups: %v", err)
		return
	}
	behind := int64(0)
	worst := ""
	total := int64(0)
	for _, g := range groups[:min(len(groups), maxGroups)] {
		described, err := c.GroupLag(ctx, g.Name)
		if err != nil {
			continue // the group may have been deleted
		}
		lag, hasCommitted := int64(0), false
		for _, p := range described.Offsets {
			lag, hasCommitted = lag+p.Lag, hasCommitted || p.Committed >= 0
		}
		total += lag
		if lag > behind {
			behind, worst = lag, g.Name
		}
		abandoned := len(described.Members) == 0 && !described.Incomplete
		if lag > 0 && abandoned {
			d.note(Warning, "group "+g.Name,
				"start its consumers, or delete it: duolog group delete "+shell.Operands(g.Name),
				"%s behind, with no members", text.Count(int(lag), "record"))
		} else if lag > 0 && !hasCommitted {
			d.note(Warning, "group "+g.Name,
				"unless its consumers have just started, check their logs: they may be failing on the first record",
				"%s behind, with %s and no committed offsets", text.Count(int(lag), "record"),
				text.Count(len(described.Members),
					"member"))
		}
	}
	if worst == "" {
		d.note(OK, "consumers", "", "%s, no lag", text.Count(len(groups), "group"))
		return
	}
	d.note(OK, "consumers", "", "%s, total lag %s, highest in group %s", text.Count(len(groups), "group"),
		text.Count(int(total), "record"), worst)
}
