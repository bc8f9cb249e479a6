package doctor

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/coder/websocket"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/protocol/mqtt"
)

// tryMQTT opens a session that ends with its connection. It sends no password, which MQTT would not protect.
func (v *nodeCheck) tryMQTT(ctx context.Context, l config.Listener, address string) (string, error) {
	security, err := v.securityOf(l)
	if err != nil {
		return "", err
	}
	conn, err := security.Dial(ctx, "tcp", address)
	if err != nil {
		return "", err
	}
	socket := conn
	defer func() { _ = socket.Close() }() // probe connection
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	if l.WebSocket {
		transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			return socket, nil
		}}
		ws, _, err := websocket.Dial(ctx, "ws://"+address+"/mqtt",
			&websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}, Subprotocols: []string{"mqtt"}})
		if err != nil {
			return "", err
		}
		defer func() { _ = ws.CloseNow() }()
		conn = websocket.NetConn(ctx, ws, websocket.MessageBinary)
	}
	if _, err := conn.Write(mqtt.Append(nil, mqtt.V5, &mqtt.Connect{Version: mqtt.V5, CleanStart: true})); err != nil {
		return "", err
	}
	packet, err := mqtt.Read(bufio.NewReader(conn), mqtt.V5, 1<<16)
	if err != nil {
		return "", fmt.Errorf("no response to an MQTT CONNECT: %w", err)
	}
	switch ack, ok := packet.(*mqtt.ConnAck); {
	case !ok:
		return "", fmt.Errorf("the response to an MQTT CONNECT is %v", packet.Type())
	case ack.Reason == mqtt.NotAuthorized:
		return "responds and requires authentication", nil
	case ack.Reason.Failed():
		return "", fmt.Errorf("an MQTT CONNECT is rejected: %v: %q", ack.Reason, ack.Properties.ReasonString)
	}
	_, err = conn.Write(mqtt.Append(nil, mqtt.V5, &mqtt.Notice{Kind: mqtt.TypeDisconnect}))
	return "accepts an MQTT session", err
}

// compareMQTT reports rule lists that differ between nodes.
func (d *doctor) compareMQTT() {
	for _, s := range []struct{ name, effect string }{
		{"mqtt.topic.rules", "subscribers on one node miss messages that were published on another"},
		{"mqtt.acl", "clients can connect to the least strict node"},
	} {
		if values := d.differences(s.name, strings.TrimSpace); values != "" {
			d.note(Warning, "setting "+s.name, "use one value on all nodes", "%s; %s", values, s.effect)
		}
	}
}
