package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// readTimeout limits one read from a node.
const readTimeout = 30 * time.Second

// RequestOffer requests copies of a node's logs, whose tiered data the cluster then keeps for at least hold. It takes
// over the client: closing the Connection closes it, and so does a failure.
func RequestOffer(ctx context.Context, client *rocketclient.Client, hold time.Duration) (*Offer, Connection, error) {
	offer := &Offer{}
	request := remoting.NewRequest(remoting.OfferBackup).IntField("hold", hold.Milliseconds())
	response, err := client.Call(ctx, request)
	if err == nil {
		if err = json.Unmarshal(response.Body, offer); err != nil {
			err = fmt.Errorf("invalid response: %w", err)
		}
	}
	if err != nil {
		_ = client.Close() // the first error takes precedence
		return nil, nil, fmt.Errorf("backup request failed: %w", err)
	}
	return offer, nodeConnection{client}, nil
}

// nodeConnection is a Connection over the RocketMQ protocol.
type nodeConnection struct{ *rocketclient.Client }

func (c nodeConnection) ReadBackup(ctx context.Context, log, id, file string, offset int64, bytes int) ([]byte, error) {
	request := remoting.NewRequest(remoting.ReadBackup).Field("log", log).Field("copy", id)
	if file != "" {
		request = request.Field("file", file)
	}
	if bytes > 0 {
		request = request.IntField("offset", offset).IntField("bytes", int64(bytes))
	}
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	response, err := c.Call(limited, request)
	if err == nil {
		return response.Body, nil
	}
	if !errors.As(err, new(*rocketclient.ResponseError)) && !errors.Is(ctx.Err(), context.Canceled) {
		err = fmt.Errorf("%w: %w", ErrNoResponse, err)
	}
	return nil, err
}
