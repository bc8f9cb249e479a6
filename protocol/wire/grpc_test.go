package wire

import (
	"crypto/tls"
	"net/http"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// A gRPC call on the wrong listener gets a status that explains the error, with and without TLS.
func TestGRPCClientGetsWrongPortStatus(t *testing.T) {
	for name, scheme := range map[string]string{"plain": "http", "TLS": "https"} {
		for _, speaks := range []Protocol{RocketMQ, Kafka} {
			t.Run(name+" on "+string(speaks), func(t *testing.T) {
				d := open(t, Options{Protocol: speaks, Ports: map[Protocol]int{HTTP: 8080, GRPC: 8081}}, echo)
				status := call(t, scheme+"://"+d.Addr().String())
				const advice = "gRPC clients must use port 8081"
				if status.Get("Grpc-Status") != "12" || status.Get("Grpc-Message") != advice {
					t.Errorf("the call returned %q", status)
				}
				bubble.Eventually(t, func() bool { return d.Connections() == 0 })
				if want := "received what looks like gRPC on a " + string(speaks) + " listener (TEST); " +
					advice; !strings.Contains(d.log.String(), want) {
					t.Errorf("log says %s", d.log)
				}
			})
		}
	}
}

// call makes a gRPC call and closes its connection.
func call(t *testing.T, address string) http.Header {
	t.Helper()
	protocols := new(http.Protocols)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
		address+"/apache.rocketmq.v2.MessagingService/QueryRoute", strings.NewReader("\x00\x00\x00\x00\x00"))
	must.OK(t, err)
	request.Header.Set("Content-Type", "application/grpc")
	response, err := transport.RoundTrip(request)
	must.OK(t, err)
	_ = response.Body.Close()
	return response.Header
}

// Close does not wait for an idle gRPC client.
func TestCloseDoesNotWaitForGRPCClient(t *testing.T) {
	d := open(t, Options{Protocol: RocketMQ}, echo)
	c := d.dial(t)
	mustWrite(t, c, []byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"))
	mustRead(t, c, 9)
	if err := d.Close(t.Context()); err != nil {
		t.Error(err)
	}
}
