package lag

import "github.com/duolog/duolog/rocketcore/message"

// addBounds estimates the offsets that nodes of release 0.2.0 do not report. The estimate is too low by the number of
// skipped records.
func addBounds(lags []*Lag) {
	for _, l := range lags {
		if l != nil && !l.Bounded {
			l.Next = max(l.Offset, 0)
			l.End = l.Next + message.Offset(l.Behind)
		}
	}
}
