package httpapi

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/internal/testing/leaks"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

func TestMain(m *testing.M) { leaks.TestMain(m) }

const plainListeners = "listeners=PLAINTEXT://127.0.0.1:0,ROCKETMQ://127.0.0.1:0,HTTP://127.0.0.1:0"

// caller sends requests to one node. Copies may have different headers.
type caller struct {
	t       *testing.T
	node    *broker.Broker
	handler http.Handler
	url     string
	client  *http.Client
	header  http.Header
}

func start(t *testing.T, settings ...string) caller {
	t.Helper()
	c, err := open(t, settings...)
	must.OK(t, err)
	return c
}

func open(t *testing.T, settings ...string) (caller, error) { return openAtLevel(t, 0, settings...) }

// openAtLevel starts a node of a new cluster with a feature level; 0 selects the highest.
func openAtLevel(t *testing.T, level int32, settings ...string) (c caller, err error) {
	var given []config.GivenSetting
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		given = append(given, config.GivenSetting{Name: name, Value: value, Source: "the test"})
	}
	o, err := config.MergeSettings(given)
	if err != nil {
		return c, err
	}
	c = caller{
		t: t, client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}},
		header: http.Header{"Content-Type": {"application/json"}},
	}
	o.DataDir = t.TempDir()
	o.Logger = slog.New(slog.DiscardHandler)
	o.Storage.DiskWatermark = 100
	o.Storage.DiskCleaning = 100
	o.Cluster.InitialFeatureLevel = level
	web := func(a *broker.API) http.Handler {
		c.handler = New(a)
		return c.handler
	}
	if c.node, err = broker.Open(t.Context(), o, web); err != nil {
		return c, err
	}
	t.Cleanup(func() { must.OK(t, c.node.Close()) })
	c.url = strings.TrimSuffix(c.node.ConsoleURL(), "/") + prefix
	return c, nil
}

func (c caller) address(p config.Protocol) string {
	all := c.node.Addresses()
	return all[slices.IndexFunc(all, func(a listeners.Address) bool { return a.Protocol == p })].Bound
}

func (c caller) with(name, value string) caller {
	c.header = c.header.Clone()
	c.header.Set(name, value)
	return c
}

func (c caller) as(user, password string) caller {
	return c.with("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
}

type testResponse struct {
	status int
	header http.Header
	body   string
}

// send sends a request of the form "METHOD path [body]".
func (c caller) send(request string) testResponse {
	c.t.Helper()
	words := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequestWithContext(c.t.Context(), words[0], c.url+words[1], strings.NewReader(words[2]))
	must.OK(c.t, err)
	r.Header, r.Host = c.header, c.header.Get("Host")
	response, err := c.client.Do(r)
	must.OK(c.t, err)
	defer func() { _ = response.Body.Close() }() // read-only
	body, err := io.ReadAll(response.Body)
	must.OK(c.t, err)
	checkResponse(c.t, r, response.StatusCode, body)
	return testResponse{response.StatusCode, response.Header, string(body)}
}

// is reports whether a response has the status and contains all parts. Parts that begin with "!" must be absent.
func (a testResponse) is(status int, parts []string) bool {
	return a.status == status && !slices.ContainsFunc(parts, func(part string) bool {
		part, absent := strings.CutPrefix(part, "!")
		return strings.Contains(a.body, part) == absent
	})
}

func (c caller) want(status int, request string, parts ...string) testResponse {
	c.t.Helper()
	a := c.send(request)
	if !a.is(status, parts) {
		c.t.Errorf("%.200s: %d %.1500s\nwant %d with %q", request, a.status, a.body, status, parts)
	}
	return a
}

// await repeats a request until the response matches.
func (c caller) await(status int, request string, parts ...string) (a testResponse) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	defer cancel()
	for range ticks.Every(ctx, 20*time.Millisecond) {
		a = c.send(request)
		if a.is(status, parts) {
			return a
		}
	}
	c.t.Fatalf("%s: %d %.1500s\nwant %d with %q", request, a.status, a.body, status, parts)
	return a
}

func get[T any](c caller, path string) (out T) {
	c.t.Helper()
	must.OK(c.t, json.Unmarshal([]byte(c.want(200, "GET "+path).body), &out))
	return out
}

func (c caller) kafka(options ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.address(config.Kafka)),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	must.OK(c.t, err)
	c.t.Cleanup(k.Close)
	return k
}

func (c caller) rocketMQ(r *remoting.Command) {
	c.t.Helper()
	rocket, err := client.Dial(c.t.Context(), c.address(config.RocketMQ))
	must.OK(c.t, err)
	defer func() { _ = rocket.Close() }() // the response has been read
	_, err = rocket.Call(c.t.Context(), r)
	must.OK(c.t, err)
}
