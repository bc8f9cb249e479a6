package admin

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/fault"
)

// DescribeMirrors serves DUOLOG_DESCRIBE_MIRRORS: the status or verification of a mirror, or the list of all.
func DescribeMirrors(ctx context.Context, r *handler.Request) *remoting.Command {
	return withMirrorBody(r, func(name string, q *mirrorapi.Query) (any, error) {
		if name == "" {
			return r.Node.Mirrors.List(ctx)
		}
		if q.Verify != nil {
			return r.Node.Mirrors.Verify(ctx, name, q)
		}
		return r.Node.Mirrors.Status(ctx, name, q)
	})
}

// CreateMirror serves DUOLOG_CREATE_MIRROR.
func CreateMirror(ctx context.Context, r *handler.Request) *remoting.Command {
	return withMirrorBody(r, func(name string, c *mirrorapi.Create) (any, error) {
		c.Name = name
		return r.Node.Mirrors.Create(ctx, c)
	})
}

// AlterMirror serves DUOLOG_ALTER_MIRROR.
func AlterMirror(ctx context.Context, r *handler.Request) *remoting.Command {
	return withMirrorBody(r, func(name string, a *mirrorapi.Alter) (any, error) {
		if a.Action == mirrorapi.ReverseAction {
			return r.Node.Mirrors.Reverse(ctx, name, a)
		}
		return nil, r.Node.Mirrors.Alter(ctx, name, a)
	})
}

// withMirrorBody decodes the mirror's name and the body. It rejects unknown fields, because a newer client must not
// turn a restricted change into one of the whole mirror.
func withMirrorBody[T any](r *handler.Request, serve func(name string, body *T) (any, error)) *remoting.Command {
	h := r.Reader()
	name := h.OptionalString("mirror")
	return withJSON(r, h, func() (any, error) {
		if len(r.Body) > remoting.MaxJSONBody {
			return nil, fault.New(fault.Invalid, "the request has %d bytes, the limit is %d", len(r.Body),
				remoting.MaxJSONBody)
		}
		var body T
		d := json.NewDecoder(bytes.NewReader(r.Body))
		d.DisallowUnknownFields()
		if err := d.Decode(&body); err != nil && len(r.Body) > 0 {
			return nil, fault.New(fault.Invalid, "invalid request body: %v", err)
		}
		return serve(name, &body)
	})
}
