package peers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/protocol/wire"
)

// openNetwork opens the network of a node without metadata, which listens at 127.0.0.1:900N. Nodes 1 to 3 are voters.
func openNetwork(t *testing.T, network *memnet.Network, id int32, change func(*config.Options)) *Network {
	o := config.Options{
		NodeID: id, Network: network, Logger: slog.New(slog.DiscardHandler), Listeners: config.DefaultListeners(),
	}
	for voter := int32(1); voter <= 3; voter++ {
		o.Cluster.Voters = append(o.Cluster.Voters, config.Voter{NodeID: voter, Address: addressOf(voter)})
	}
	change(&o)
	o = o.WithDefaults()
	socket, err := network.Listen(addressOf(id))
	must.OK(t, err)
	listener, err := wire.NewListener(socket, wire.Options{Name: "CONTROLLER", Protocol: wire.Nodes, Logger: o.Logger})
	must.OK(t, err)
	p := New(t.Context(), Config{
		Options: &o, Current: func() *config.Options { return &o }, Metadata: func() *kraft.Node { return nil },
		Listener: listener, Address: addressOf(id), Metrics: metrics.New(), Fail: func(error) {},
	})
	p.Open()
	t.Cleanup(p.Close)
	return p
}

func addressOf(node int32) string { return fmt.Sprint("127.0.0.1:", 9000+node) }

func unchanged(*config.Options) {}

func TestJoinRejectsOnlyWeakerNodes(t *testing.T) {
	authorizing := func(o *config.Options) { o.Security.Permissions.On = true }
	for name, test := range map[string]struct {
		member, joiner func(*config.Options)
		want           error
	}{
		"both open":       {unchanged, unchanged, nil},
		"both secured":    {authorizing, authorizing, nil},
		"stricter joiner": {unchanged, authorizing, nil},
		"weaker joiner":   {authorizing, unchanged, ErrWeakerSecurity},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				network := &memnet.Network{}
				echo := func(_ context.Context, body []byte) ([]byte, error) { return body, nil }
				openNetwork(t, network, 1, test.member).Serve(echo, echo)
				response, err := openNetwork(t, network, 2, test.joiner).Introduce(t.Context(), 1, []byte("admit"))
				if !errors.Is(err, test.want) || (string(response) == "admit") != (test.want == nil) {
					t.Errorf("got %q, %v; want error %v", response, err, test.want)
				}
			})
		})
	}
}

func TestQuorumProblemNamesUnreachableVoters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		network := &memnet.Network{}
		p := openNetwork(t, network, 1, unchanged)
		for _, step := range []struct {
			start int32
			want  string
		}{
			{2, "node 3 does not respond; start it, or check the network (tried 3@127.0.0.1:9003; if an address"},
			{3, ""},
		} {
			openNetwork(t, network, step.start, unchanged)
			for range 5 { // a check makes the links connect
				p.QuorumProblem()
				bubble.Sleep(time.Second)
			}
			if got := p.QuorumProblem(); !strings.Contains(got, step.want) || (got == "") != (step.want == "") {
				t.Errorf("after the start of node %d: got %q, want %q", step.start, got, step.want)
			}
		}
	})
}

func TestAnnouncedAddressReplacesFailedOne(t *testing.T) {
	direct := announcement{address: "new:1", direct: true, moved: true}
	relayed := announcement{address: "relayed:1", moved: true}
	for name, test := range map[string]struct {
		announced []announcement
		age       time.Duration
		want      string
	}{
		"no announcement":          {},
		"moved":                    {announced: []announcement{direct}, want: "new:1"},
		"not moved":                {announced: []announcement{{address: "new:1", direct: true}}},
		"expired":                  {announced: []announcement{direct}, age: announcementLifetime + time.Second},
		"relayed":                  {announced: []announcement{relayed}, want: "relayed:1"},
		"direct precedes relayed":  {announced: []announcement{direct, relayed}, want: "new:1"},
		"announced address failed": {announced: []announcement{{address: "old:1", direct: true, moved: true}}},
	} {
		bubble.Test(t, func(t *testing.T) {
			var book addressBook
			for _, a := range test.announced {
				a.heard = time.Now().Add(-test.age)
				book.record(2, a)
			}
			replacement := book.fail(2, "old:1")
			if inUse, failed := book.lookup(2); replacement != test.want || inUse != test.want || failed != "old:1" {
				t.Errorf("%s: replaced by %q, using %q, failed at %q", name, replacement, inUse, failed)
			}
		})
	}
}

func TestDiscoveryChecksSettings(t *testing.T) {
	voters := []config.Voter{{NodeID: 1, Address: "a:1"}}
	for _, test := range []struct {
		cluster config.ClusterOptions
		want    string // "": the node needs no discovery
	}{
		{config.ClusterOptions{}, ""},
		{config.ClusterOptions{Voters: voters, Bootstrap: []string{"A:1"}}, ""},
		{config.ClusterOptions{Voters: voters, Bootstrap: []string{"b:1"}}, "lists b:1, but controller.quorum.voters"},
		{config.ClusterOptions{Bootstrap: []string{"a:1"}}, "listeners has no CONTROLLER listener"},
	} {
		got := ""
		if discover := Discovery(&config.Options{Cluster: test.cluster}, nil); discover != nil {
			_, err := discover(t.Context())
			got = fmt.Sprint(err)
		}
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%+v: got %q, want %q", test.cluster, got, test.want)
		}
	}
}
