package doctor

import (
	"context"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/summary"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
)

// checkMirrors reports the problems of mirrors, which include their open findings.
func (d *doctor) checkMirrors(ctx context.Context) {
	if !d.hasRocketMQ {
		return
	}
	c, err := d.Dialer.ConnectRocketMQ(ctx)
	if err != nil {
		return // the checks of the listeners report it
	}
	defer func() { _ = c.Close() }() // all responses have been read
	mirrors, err := admin.Mirrors(ctx, c)
	if err != nil {
		return // only administrators may list mirrors, and earlier releases have none
	}
	for _, m := range mirrors {
		if len(m.Problems) == 0 {
			d.note(OK, "mirror "+m.Name, "", "%s, with lag %s", m.State, summary.MirrorLag(m.Lag))
		} else {
			d.note(Warning, "mirror "+m.Name, "list them: duolog mirror status "+shell.Operands(m.Name),
				"%s, such as: %s",
				text.Count(len(m.Problems), "problem"), m.Problems[0])
		}
	}
}
