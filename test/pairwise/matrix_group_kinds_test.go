package pairwise

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/bubble"
)

// groupLabels has the label of each type of running group in the tables of the command line.
var groupLabels = map[string]string{
	"classic": "consumer", "consumer": "consumer", "share": "share", "rocketmq": "rocketmq", "pop": "rocketmq",
	"mqtt": "mqtt",
}

// TestGroupKinds runs the same operations on a group of every kind, through the admin client, the HTTP API and the
// metrics. Unlike TestMatrix, it also requires the rejections that the kind's entry in consumerKinds implies.
func TestGroupKinds(t *testing.T) {
	var cells []*cell
	for i := range consumerKinds {
		if kind := &consumerKinds[i]; kind.groupType != "" {
			cells = append(cells, &cell{
				action: &action{name: "kinds"}, kind: kind, state: running, topicKind: plainTopic,
				random: rand.New(rand.NewPCG(uint64(i), 0)),
			})
		}
	}
	bubble.Test(t, func(t *testing.T) {
		bed := newTestbed(t, cells)
		var running sync.WaitGroup
		for _, c := range cells {
			running.Go(func() {
				c.prepare(bed)
				defer c.cleanUp()
				c.setUp()
				c.operateRunningGroup()
				if !c.kind.localOffsets { // nothing remains of such a group
					c.operateStoppedGroup()
				}
			})
		}
		running.Wait()
	})
	for _, c := range cells {
		t.Run(c.kind.name, func(t *testing.T) {
			if c.failure != "" {
				t.Errorf("%s\n%s", c.failure, strings.Join(c.events, "\n"))
			}
		})
	}
}

func (c *cell) operateRunningGroup() {
	c.expectGroup("Stable", 1, 0)
	c.expectResult(false, "DELETE /group?group=$group", "not empty")
	c.expectResult(c.kind.pausable, "POST /group/pause?group=$group", "cannot pause")
	if c.kind.pausable {
		c.operatePausedGroup()
	}
	c.expectResult(c.kind.resetsWhenActive, `POST /group/reset?group=$group {"to":"latest"}`,
		"stop them first", "no committed offsets")
}

func (c *cell) operatePausedGroup() {
	bubble.Sleep(propagation)
	c.write("paused")
	c.expectGroup("Stable", 1, keysPerRound)
	if missing := c.ledger.missing(); len(missing) != keysPerRound {
		c.fatalf("the paused group has received all messages but %v", missing)
	}
	c.must(c.node, "POST /group/resume?group=$group", nil)
	c.awaitDelivery()
	c.expectGroup("Stable", 1, 0)
}

func (c *cell) operateStoppedGroup() {
	c.pauseConsumer()
	c.endProcess(true)
	bubble.Sleep(2 * time.Second)
	c.write("backlog")
	c.expectGroup("Empty", 0, keysPerRound)
	c.must(c.node, `POST /group/reset?group=$group {"to":"latest"}`, nil)
	c.expectGroup("Empty", 0, 0)
	c.must(c.node, "DELETE /group?group=$group", nil)
	if err := c.node.api(c.expand("GET /group?group=$group"), nil); !isNotFound(err) {
		c.fatalf("the description of the deleted group returns the error %v", err)
	}
}

func (c *cell) expectResult(succeeds bool, request string, reasons ...string) {
	if c.try(c.node, request, reasons...) != succeeds {
		c.fatalf("%s: want success=%v", request, succeeds)
	}
}

// expectGroup checks that all tools report the same figures.
func (c *cell) expectGroup(state string, members int, lag int64) {
	bubble.Sleep(statisticsAge)
	client, err := admin.DialWith(c.bed.ctx, &admin.Security{Connect: c.bed.network.Dial}, c.node.address("PLAINTEXT"),
		"operator")
	c.ok(err)
	defer client.Close()
	check := func(figure string, got, want any) {
		if got != want {
			c.fatalf("%s: got %v, want %v", figure, got, want)
		}
	}

	listed, err := client.Groups(c.bed.ctx, state)
	c.ok(err)
	at := slices.IndexFunc(listed, func(g admin.Group) bool { return g.Name == c.group() })
	check("listed as "+state, at >= 0, true)
	described, err := client.DescribeGroup(c.bed.ctx, c.group())
	c.ok(err)
	check("described state", described.State, state)
	check("described members", len(described.Members), members)
	check("described as incomplete", described.Incomplete, false)
	check("described as pausable", described.Pausable(), c.kind.pausable)
	check("listed label", listed[at].Label(), described.Label())

	var page struct{ Items []groupFigures }
	c.must(c.node, "GET /groups?limit=1000", &page)
	at = slices.IndexFunc(page.Items, func(g groupFigures) bool { return g.Group == c.group() })
	check("listed by the HTTP API", at >= 0, true)
	row := page.Items[at]
	check("members in the HTTP API", row.Members, members)
	check("members in the metrics", c.exports(fmt.Sprintf("duolog_group_members{group=%q} %d", c.group(), members)), true)
	if members > 0 {
		check("label", described.Label(), groupLabels[c.kind.groupType])
		check("type", row.Type, c.kind.groupType)
	}
	if c.kind.localOffsets {
		return
	}
	var describedLag int64
	for _, p := range described.Offsets {
		describedLag += p.Lag
	}
	check("described lag", describedLag, lag)
	check("lag in the HTTP API", row.Lag, lag)
}

// exports reports whether the metrics of some node have a line.
func (c *cell) exports(line string) bool {
	transport := &http.Transport{DialContext: c.bed.network.DialContext, DisableKeepAlives: true}
	return slices.ContainsFunc(c.bed.nodes, func(n *testNode) bool {
		request, err := http.NewRequestWithContext(c.bed.ctx, http.MethodGet, "http://"+n.address("HTTP")+"/metrics", nil)
		c.ok(err)
		request.Header.Set("Accept-Encoding", "identity")
		response, err := transport.RoundTrip(request)
		c.ok(err)
		defer func() { _ = response.Body.Close() }() // read-only
		body, err := io.ReadAll(response.Body)
		c.ok(err)
		return strings.Contains(string(body), "\n"+line+"\n")
	})
}
