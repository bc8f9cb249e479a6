package access

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/fault"
)

// ErrRevoked is the cause of the errors about a removed or disabled user.
var ErrRevoked = errors.New("user was removed or disabled")

// CheckUser returns an error if a principal's user is removed or disabled. It applies to every way to authenticate.
func CheckUser(img *image.Image, principal string) error {
	if principal == sasl.Anonymous || !img.Revoked(userName(principal)) {
		return nil
	}
	return revocationError(principal)
}

func revocationError(principal string) error {
	message := fmt.Sprintf("user %q was removed or disabled", fault.Clip(userName(principal)))
	return &fault.Error{Kind: fault.Forbidden, Text: message, Cause: ErrRevoked}
}

func userName(principal string) string { return strings.TrimPrefix(principal, "User:") }

// Revocable is a connection, session or request that outlasts the authentication of its client. It must be comparable.
type Revocable interface {
	// Context is done when it has ended.
	Context() context.Context
	// Close ends it, with its waiting reads and the work that the node does on its behalf.
	Close(reason error)
}

type watch struct {
	Revocable
	principal string
}

// check also fails if the user has lost its last credential. That leaves no record, but may be how it authenticated.
func (w watch) check(img *image.Image, hadCredentials bool) error {
	if _, has := img.User(userName(w.principal)); hadCredentials && !has {
		return revocationError(w.principal)
	}
	return CheckUser(img, w.principal)
}

// CloseIfRevoked closes r as soon as the principal's user is removed or disabled. Repeated calls are cheap.
func (g *Guard) CloseIfRevoked(r Revocable, principal string) {
	if principal == sasl.Anonymous {
		return
	}
	w := watch{r, principal}
	if _, known := g.watches.Load(w); known {
		return
	}
	_, hasCredentials := g.env.Image().User(userName(principal))
	if _, known := g.watches.LoadOrStore(w, hasCredentials); known {
		return
	}
	context.AfterFunc(r.Context(), func() { g.watches.Delete(w) })
	if err := w.check(g.env.Image(), hasCredentials); err != nil { // closeRevoked may have missed the new entry
		r.Close(err)
	}
}

// closeRevoked follows the metadata until ctx is done.
func (g *Guard) closeRevoked(ctx context.Context) {
	for {
		changed := g.env.Changed(g.env.Image().Version())
		for key, hadCredentials := range g.watches.Range {
			w := key.(watch)
			// The entry may be newer than the pass, so the check takes the current image.
			if err := w.check(g.env.Image(), hadCredentials.(bool)); err != nil {
				g.watches.Delete(w)
				g.revoked.Inc()
				g.env.Go(func(context.Context) { w.Close(err) }) // it may wait for a shard
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
