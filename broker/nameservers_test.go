package broker

import (
	"io"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// The test looks up the name servers as a RocketMQ client without a name server address does.
func TestNameServersByHTTP(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	listeners := map[string]string{}
	for _, d := range b.Addresses() {
		listeners[string(d.Protocol)] = d.Bound
	}
	for path, want := range map[string]string{
		"/rocketmq/nsaddr": listeners["NAMESRV"], "/rocketmq/nsaddr-unit?nofix=1": listeners["NAMESRV"],
	} {
		response, err := http.Get("http://" + listeners["HTTP"] + path)
		must.OK(t, err)
		text, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		got, _ := netip.ParseAddrPort(strings.TrimSpace(string(text)))
		if err != nil || response.StatusCode != http.StatusOK ||
			!strings.HasSuffix(want, ":"+strconv.Itoa(int(got.Port()))) {
			t.Errorf("%s returned %d %q, %v; want %s", path, response.StatusCode, text, err, want)
		}
	}
	http.DefaultClient.CloseIdleConnections()
}
