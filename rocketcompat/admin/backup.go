package admin

import (
	"context"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
)

// maxHold is the upper limit of remote.backup.retention.ms.
const maxHold = 100 * 365 * 24 * time.Hour

// OfferBackup serves DUOLOG_OFFER_BACKUP.
func OfferBackup(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	holdMs := min(max(h.OptionalInt64("hold", 0), 0), maxHold.Milliseconds())
	if err := h.Err(); err != nil {
		return r.Fail(err)
	}
	return r.WithBody(r.Node.Backups.OfferBackup(ctx, time.Duration(holdMs)*time.Millisecond))
}

// ReadBackup serves DUOLOG_READ_BACKUP.
func ReadBackup(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	log := h.OptionalString("log")
	id := h.OptionalString("copy")
	file := h.OptionalString("file")
	off := h.OptionalInt64("offset", 0)
	bytes := h.OptionalInt64("bytes", 0)
	if err := h.Err(); err != nil {
		return r.Fail(err)
	}
	return r.WithBody(r.Node.Backups.ReadBackup(ctx, log, id, file, off, int(bytes)))
}
