package suites

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/node"
)

// cluster holds the nodes under test. Tests can stop and restart a node.
type cluster struct {
	mu    sync.Mutex // guards nodes
	nodes []*node.Node

	logins []string // addresses of the SASL listeners
}

// loginUser authenticates with SCRAM-SHA-256.
const loginUser, loginPassword = "franz", "pencil"

// startCluster runs count nodes, which advertise the given addresses, if any. If logins is set, each node also has a
// SASL listener.
func startCluster(ctx context.Context, o node.Options, count int, advertised []string, logins bool) (*cluster, error) {
	controllers, err := node.FreeAddresses(count)
	if err != nil {
		return nil, err
	}
	members, err := node.Members(o, controllers)
	if err != nil {
		return nil, err
	}
	for i, address := range advertised {
		members[i].Args = append(members[i].Args, "--advertised-listeners=PLAINTEXT://"+address)
	}
	c := &cluster{}
	if logins {
		if c.logins, err = node.FreeAddresses(count); err != nil {
			return nil, err
		}
		for i, address := range c.logins {
			members[i].Listeners += ",SASL_PLAINTEXT://" + address
		}
	}
	if c.nodes, err = node.StartAll(ctx, members); err != nil || !logins {
		return c, err
	}
	if err := addUser(ctx, c.nodes[0].Kafka); err != nil {
		return nil, errors.Join(err, c.stop())
	}
	return c, nil
}

// addUser creates loginUser.
func addUser(ctx context.Context, address string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		return err
	}
	defer client.Close()
	altered, err := kadm.NewClient(client).AlterUserSCRAMs(ctx, nil,
		[]kadm.UpsertSCRAM{{User: loginUser, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: loginPassword}})
	return errors.Join(err, altered.Error())
}

// addresses returns the nodes' Kafka listener addresses.
func (c *cluster) addresses() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []string
	for _, n := range c.nodes {
		all = append(all, n.Kafka)
	}
	return all
}

// compose emulates `docker compose` for a service that is one of the nodes, and returns its output.
func (c *cluster) compose(ctx context.Context, args []string) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	verb, service := args[0], args[len(args)-1]
	var id int
	if _, err := fmt.Sscanf(service, "kafka-%d", &id); err != nil || id < 1 || id > len(c.nodes) {
		return "", fmt.Errorf("no such service: %s", service)
	}
	n := c.nodes[id-1]
	switch verb {
	case "logs":
		return n.Log(), nil
	case "stop":
		return "", n.Stop()
	case "start":
		select {
		case <-n.Exited():
		default:
			return "", nil // already running
		}
		again, err := node.Start(ctx, n.Again())
		if err == nil {
			c.nodes[id-1] = again
		}
		return "", err
	}
	return "", fmt.Errorf("unsupported command %q", strings.Join(args, " "))
}

// stop stops all nodes concurrently.
func (c *cluster) stop() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return node.StopAll(c.nodes)
}
