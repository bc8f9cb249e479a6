package doctor

import (
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/cmd/duolog/dial"
)

// findUnfit asks all brokers for the problems that make them unfit to lead. Fenced brokers are included, because only
// they know why they are fenced.
func (d *doctor) findUnfit(ctx context.Context, nodes []admin.Node) map[int32][]stats.Problem {
	ctx, cancel := context.WithTimeout(ctx, dial.Timeout)
	defer cancel()
	unfit := map[int32][]stats.Problem{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for _, n := range nodes {
		if n.Host == "" {
			continue
		}
		requests.Go(func() {
			problems := d.problemsOf(ctx, net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port))))
			mu.Lock()
			defer mu.Unlock()
			unfit[n.ID] = problems
		})
	}
	requests.Wait()
	return unfit
}

// problemsOf reads a node's problems from its metrics. Other checks report a node or a listener that does not respond.
func (d *doctor) problemsOf(ctx context.Context, address string) []stats.Problem {
	c, err := d.Dialer.KafkaAt(ctx, address)
	if err != nil {
		return nil
	}
	defer c.Close()
	configs, err := c.NodeConfigs(ctx)
	if err != nil {
		return nil
	}
	listeners, err := dial.ListenersOf(configs)
	if err != nil {
		return nil
	}
	v := &nodeCheck{doctor: d, settings: settingsOf(configs), remote: dial.IsRemote(ctx, address)}
	for _, l := range listeners {
		if l.Protocol != config.HTTP || v.isLocalOnly(l) {
			continue
		}
		if response, err := v.scrape(ctx, l, dial.AdvertisedAddress(l)); err == nil {
			page, _ := io.ReadAll(io.LimitReader(response.Body, maxMetricsBytes)) // a part may have the rows
			_ = response.Body.Close()                                             // read-only
			return problemsIn(string(page))
		}
	}
	return nil
}

// problemsIn parses the rows of duolog_node_unfit.
func problemsIn(metrics string) (problems []stats.Problem) {
	for line := range strings.Lines(metrics) {
		if strings.HasPrefix(line, "duolog_node_unfit{") && strings.HasSuffix(strings.TrimSpace(line), "} 1") {
			peer, _ := strconv.ParseInt(labelIn(line, "peer"), 10, 32) // empty for most causes
			problems = append(problems,
				stats.Problem{Cause: stats.Cause(labelIn(line, "cause")), Dir: labelIn(line, "dir"), Peer: int32(peer)})
		}
	}
	return problems
}

// reportUnfit reports one node's problems.
func (d *doctor) reportUnfit(id int32) {
	for _, p := range d.unfit[id] {
		remedy := "check the network between this node and the others"
		switch {
		case p.Dir != "":
			remedy = "check the disk and the kernel log, and replace the disk if it does not recover"
		case p.Cause == stats.BrokenLink:
			remedy = fmt.Sprintf("check the network between nodes %d and %d", id, p.Peer)
		case p.Cause == stats.StaleMetadata:
			remedy += ", and the disk of its data directory"
		}
		remedy += "; do not stop another node (docs/troubleshooting.md#a-node-is-unfit-to-lead)"
		d.note(Wrong, fmt.Sprintf("node %d", id), remedy, "running, but unfit to lead: %v", p)
	}
}
