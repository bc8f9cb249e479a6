package mqttcompat

import (
	"errors"
	"fmt"
	"testing"

	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service/fault"
)

func TestReasonCodes(t *testing.T) {
	for _, c := range []struct {
		err    error
		reason mqtt.Reason
		class  error // selects how the listener logs the disconnect
	}{
		{fault.New(fault.Unauthorized, "denied"), mqtt.NotAuthorized, wire.ErrAuth},
		{fault.New(fault.Throttled, "quota"), mqtt.QuotaExceeded, wire.ErrProtocol},
		{fault.New(fault.Unavailable, "no leader"), mqtt.ServerBusy, wire.ErrDraining},
		{fmt.Errorf("save: %w", cluster.ErrFenced), mqtt.SessionTakenOver, wire.ErrDraining},
		{wire.ErrIdle, mqtt.KeepAliveTimeout, wire.ErrDraining},
		{wire.ErrDraining, mqtt.ServerShuttingDown, wire.ErrDraining},
		{protocolError("bad packet"), mqtt.ProtocolError, wire.ErrProtocol},
		{errors.New("other"), mqtt.UnspecifiedError, wire.ErrProtocol},
	} {
		if cause := errorOf(c.err); cause.Reason != c.reason || !errors.Is(closeError{cause}, c.class) {
			t.Errorf("%v: got %v of class %v", c.err, cause.Reason, closeError{cause}.Unwrap())
		}
	}
}
