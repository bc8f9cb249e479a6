package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// callMirror sends a request about mirrors, which any broker serves for the whole cluster.
func callMirror[T any](
	ctx context.Context, c *client.Client, code remoting.RequestCode, name string, body any,
) (result T, err error) {
	request := remoting.NewRequest(code).Field("mirror", name)
	if request.Body, err = json.Marshal(body); err != nil {
		return result, err
	}
	response, err := c.Call(ctx, request)
	switch {
	case hasResponseCode(err, remoting.QueryNotFound):
		return result, notFound("%v", err)
	case hasResponseCode(err, remoting.IllegalOperation):
		return result, conflict("%v", err)
	case hasResponseCode(err, remoting.RequestCodeNotSupported):
		return result, errors.New("the broker does not support mirrors; upgrade it")
	case err != nil:
		return result, err
	}
	if err := json.Unmarshal(response.Body, &result); err != nil {
		return result, fmt.Errorf("decoding the response to %v: %w", code, err)
	}
	return result, nil
}

// CreateMirror checks a source, and creates the mirror unless the result has errors or the request is a dry run.
func CreateMirror(ctx context.Context, c *client.Client, r *mirrorapi.Create) (mirrorapi.Preflight, error) {
	return callMirror[mirrorapi.Preflight](ctx, c, remoting.CreateMirror, r.Name, r)
}

// Mirrors lists all mirrors.
func Mirrors(ctx context.Context, c *client.Client) ([]mirrorapi.Summary, error) {
	return callMirror[[]mirrorapi.Summary](ctx, c, remoting.DescribeMirrors, "", nil)
}

var errNoMirror = fmt.Errorf("%w: the mirror's name is empty", ErrUsage)

// MirrorStatus describes a mirror and its selected topics.
func MirrorStatus(ctx context.Context, c *client.Client, name string, q mirrorapi.Query) (mirrorapi.Status, error) {
	if name == "" {
		return mirrorapi.Status{}, errNoMirror
	}
	return callMirror[mirrorapi.Status](ctx, c, remoting.DescribeMirrors, name, q)
}

// VerifyMirror compares the selected topics of a mirror with the source. If the result has a Next, it is only a part.
func VerifyMirror(
	ctx context.Context, c *client.Client, name string, s mirrorapi.Selection, r mirrorapi.Verify,
) (mirrorapi.Verification, error) {
	if name == "" {
		return mirrorapi.Verification{}, errNoMirror
	}
	return callMirror[mirrorapi.Verification](ctx, c, remoting.DescribeMirrors, name,
		mirrorapi.Query{Selection: s, Verify: &r})
}

// AlterMirror changes a mirror or its selected topics. A promotion or failover continues after it returns.
func AlterMirror(ctx context.Context, c *client.Client, name string, r mirrorapi.Alter) error {
	_, err := callMirror[any](ctx, c, remoting.AlterMirror, name, r)
	return err
}

// ReverseMirror sends promoted topics back to a mirror's source, unless the plan has errors or the request is a dry
// run.
func ReverseMirror(
	ctx context.Context, c *client.Client, name string, topics mirrorapi.Selection, r mirrorapi.Reverse,
) (mirrorapi.ReversePlan, error) {
	return callMirror[mirrorapi.ReversePlan](ctx, c, remoting.AlterMirror, name,
		mirrorapi.Alter{Action: mirrorapi.ReverseAction, Selection: topics, Reverse: &r})
}
