package cluster

import (
	"time"

	"github.com/duolog/duolog/rocketcore/message"
)

// Will is the will message of a session.
type Will struct {
	Name  string `json:"name"`
	Delay int64  `json:"delay,omitzero"` // ms
	// Lifetime is the message expiry interval in seconds, which begins when the will is published.
	Lifetime *uint32 `json:"lifetime,omitzero"`
	Retain   bool    `json:"retain,omitzero"`
	Batch    []byte  `json:"batch"` // of one record
}

// SetRecord sets the will's payload and headers.
func (w *Will) SetRecord(r message.Record) {
	w.Batch = message.Build([]message.Record{r}, message.BuildOptions{})
}

// Record returns the record that SetRecord has stored.
func (w *Will) Record() (message.Record, error) {
	records, err := decodeBatch(w.Batch, 1)
	if err != nil {
		return message.Record{}, err
	}
	return records[0], nil
}

// maxPublishingWills paces the wills of a failed node.
const maxPublishingWills = 256

// willQueue holds the sessions whose will is due.
type willQueue struct {
	waiting    []*entry
	publishing int
}

// startWills runs after a round has stored that the connections have ended.
func (l *shardLeader) startWills() {
	for q := &l.wills; len(q.waiting) > 0 && q.publishing < maxPublishingWills; q.waiting = q.waiting[1:] {
		e, session := q.waiting[0], q.waiting[0].Session
		if l.sessions[e.Client] != e { // the table was reloaded
			continue
		}
		q.publishing++
		l.helpers.Go(func() {
			for l.PublishWill(l.ctx, &session) != nil && Sleep(l.ctx, time.Second) {
			}
			if l.ctx.Err() != nil {
				return
			}
			l.post(func(r *round) {
				r.wills.publishing--
				if r.sessions[e.Client] == e {
					e.Will, e.publishing = nil, false
					r.disconnect(e)
				}
			})
		})
	}
}
