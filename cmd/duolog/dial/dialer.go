// Package dial connects a command to a cluster. Given the address of any listener, it finds the listener for the
// protocol that the command needs. Given none, it finds the local node.
package dial

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/profile"
	"github.com/duolog/duolog/internal/buildinfo"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// ClientID identifies the command line to the nodes.
var ClientID = "duolog " + buildinfo.Version

// Dialer connects to a cluster, whichever of a node's listeners its address belongs to. Connecting reduces Bootstrap to
// the address in use, so a caller that connects again later keeps a copy.
type Dialer struct {
	Bootstrap string // addresses, separated by commas
	Options   profile.Options
}

// Timeout limits an attempt to reach one address.
const Timeout = 3 * time.Second

// KafkaAt dials a Kafka listener.
func (d *Dialer) KafkaAt(ctx context.Context, address string) (*admin.Client, error) {
	security, err := d.Options.Security()
	if err != nil {
		return nil, err
	}
	return admin.DialWith(ctx, security, address, ClientID)
}

// rocketMQAt dials a RocketMQ listener.
func (d *Dialer) rocketMQAt(ctx context.Context, address string) (*rocketclient.Client, error) {
	security, err := d.Options.Security()
	if err != nil {
		return nil, err
	}
	dialer := func(ctx context.Context, address string) (net.Conn, error) { return security.Dial(ctx, "tcp", address) }
	return d.DialRocketMQ(ctx, dialer, address)
}

// DialRocketMQ dials with the credentials of --login, if set.
func (d *Dialer) DialRocketMQ(
	ctx context.Context, dialer rocketclient.Dialer, address string,
) (*rocketclient.Client, error) {
	security, err := d.Options.Security()
	if err != nil {
		return nil, err
	}
	return rocketclient.DialAs(ctx, dialer, rocketclient.Identity{AccessKey: security.User, Secret: security.Password},
		address)
}

// speaksTLS returns an error if the listener at address requires TLS and no TLS flag is set.
func (d *Dialer) speaksTLS(ctx context.Context, address string) error {
	security, err := d.Options.Security()
	if err != nil || security.TLS != nil || !admin.SpeaksTLS(ctx, address) {
		return nil
	}
	return fmt.Errorf("%s: %w: use --tls, or --tls-ca FILE for a private CA", address, admin.ErrTLS)
}

// IsDenied reports whether a node responded, but did not accept the credentials or did not authorize the request.
func IsDenied(err error) bool {
	return errors.Is(err, admin.ErrLogin) || admin.Kind(err) == admin.ErrForbidden
}
