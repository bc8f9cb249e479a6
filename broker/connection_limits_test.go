package broker

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

func getInMemory(t *testing.T, network *memnet.Network, url string) (status int, text string) {
	t.Helper()
	client := &http.Client{
		Transport: &http.Transport{DialContext: network.DialContext, DisableKeepAlives: true}, Timeout: time.Second,
	}
	response, err := client.Get(url)
	must.OK(t, err)
	body, err := io.ReadAll(response.Body)
	must.OK(t, err)
	must.OK(t, response.Body.Close())
	return response.StatusCode, string(body)
}

// leak opens idle connections, and counts those that the node has not closed.
func leak(t *testing.T, network *memnet.Network, address string, count int, open *atomic.Int64) {
	for range count {
		conn, err := network.Dial(t.Context(), address)
		must.OK(t, err)
		t.Cleanup(func() { _ = conn.Close() }) // the node may have closed it
		open.Add(1)
		go func() {
			_, _ = io.Copy(io.Discard, conn) // until either side closes
			open.Add(-1)
		}()
		bubble.Sleep(4 * time.Millisecond) // the in-memory network has a short backlog
	}
}

// Idle connections to every port stay within the descriptor limit, and neither probes nor peers are locked out.
func TestIdleConnectionsLeaveReserve(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		network, log := &memnet.Network{}, &logtext.Text{}
		var limit, leaked atomic.Int64
		limit.Store(512)
		o := nodeAt(network, vfs.NewMemory(), 1, 9001, voterAt(1, 9001))
		o.Listeners = slices.DeleteFunc(o.Listeners, func(l config.Listener) bool {
			return l.Protocol != config.Kafka && l.Protocol != config.Controller
		})
		o.Listeners = append(o.Listeners,
			config.Listener{Name: "HTTP", Protocol: config.HTTP, Host: "127.0.0.1", Port: 8080},
			config.Listener{Name: "ROCKETMQ", Protocol: config.RocketMQ, Host: "127.0.0.1", Port: 10911},
			config.Listener{Name: "NAMESRV", Protocol: config.NameServer, Host: "127.0.0.1"},
			config.Listener{Name: "GRPC", Protocol: config.GRPC, Host: "127.0.0.1"},
			config.Listener{Name: "REGISTRY", Protocol: config.Registry, Host: "127.0.0.1"},
			config.Listener{Name: "MQTT", Protocol: config.MQTT, Host: "127.0.0.1"},
			config.Listener{Name: "MQTT_WS", Protocol: config.MQTT, Host: "127.0.0.1", WebSocket: true})
		o.Placement.ShardsPerNode, o.Logger = 2, slog.New(slog.NewTextHandler(log, nil))
		o.DescriptorLimit = func() int { return int(limit.Load()) }
		b := open(t, o)

		addresses := []string{"127.0.0.1:10909", "127.0.0.1:10912"} // the VIP channel, and the second shard
		for _, a := range b.Addresses() {
			addresses = append(addresses, a.Bound)
		}
		for _, address := range addresses {
			leak(t, network, address, 200, &leaked)
		}
		bubble.Sleep(time.Second)
		plan := b.listeners.Limits().Plan()
		if got, want := int(leaked.Load()), plan.Clients+plan.HTTP+plan.Handshakes; got != want || got > 512*2/3 {
			t.Errorf("%d connections are open with plan %+v", got, plan)
		}
		status, text := getInMemory(t, network, "http://127.0.0.1:8080/readyz")
		if status != http.StatusOK || !strings.Contains(text, "limit of 512 open files") {
			t.Errorf("/readyz returns %d: %s", status, text)
		}
		_, text = getInMemory(t, network, "http://127.0.0.1:8080/metrics")
		if strings.Contains(text, "duolog_client_connections_rejected_total 0\n") ||
			!strings.Contains(text, "duolog_client_connections_rejected_total ") {
			t.Error("the rejections are not counted")
		}
		if n := strings.Count(log.String(), "ulimit -n"); n == 0 || n > 3*len(addresses) {
			t.Errorf("%d log lines give the remedy:\n%s", n, log)
		}

		// A node joins, and its connections survive further idle ones.
		second := nodeAt(network, vfs.NewMemory(), 2, 9002, voterAt(1, 9001))
		second.Placement.ShardsPerNode = 2
		peer := open(t, second)
		leak(t, network, "127.0.0.1:9001", 100, &leaked)
		_, err := peer.peers.Mesh().Call(t.Context(), 1, peers.ServiceNodes, false, nil)
		must.OK(t, err)

		limit.Store(400)
		bubble.Sleep(2 * time.Second)
		if got, plan := b.listeners.Limits().Clients(), b.listeners.Limits().Plan(); got > plan.Clients+listeners.TrimTolerance {
			t.Errorf("%d client connections remain with plan %+v", got, plan)
		}
	})
}

// Requests that their clients never complete do not lock out the probes, and do not evict an earlier request.
func TestStalledRequestsLeaveRoomForProbes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		network := &memnet.Network{}
		o := nodeAt(network, vfs.NewMemory(), 1, 9001, voterAt(1, 9001))
		o.Listeners = slices.DeleteFunc(o.Listeners, func(l config.Listener) bool { return l.Protocol == config.HTTP })
		o.Listeners = append(o.Listeners,
			config.Listener{Name: "HTTP", Protocol: config.HTTP, Host: "127.0.0.1", Port: 8080})
		o.DescriptorLimit = func() int { return 512 }
		b := open(t, o)

		var stalled []net.Conn
		for range b.listeners.Limits().Plan().HTTP + 8 {
			conn, err := network.Dial(t.Context(), "127.0.0.1:8080")
			must.OK(t, err)
			t.Cleanup(func() { _ = conn.Close() }) // the node may have closed it
			_, err = io.WriteString(conn, "GET /healthz HTTP/1.1\r\nHost: node\r\nContent-Length: 4\r\n\r\n")
			must.OK(t, err)
			stalled = append(stalled, conn)
			bubble.Sleep(10 * time.Millisecond)
		}
		if status, text := getInMemory(t, network, "http://127.0.0.1:8080/readyz"); status != http.StatusOK {
			t.Errorf("/readyz returns %d: %s", status, text)
		}

		_, err := io.WriteString(stalled[0], "body")
		must.OK(t, err)
		response, err := http.ReadResponse(bufio.NewReader(stalled[0]), nil)
		must.OK(t, err)
		must.OK(t, response.Body.Close())

		for _, conn := range stalled {
			_ = conn.Close() // the node may have closed it
		}
		bubble.Sleep(time.Second)
		if n := b.listeners.Limits().Protected(); n != 0 {
			t.Errorf("%d connections are still counted as protected", n)
		}
	})
}
