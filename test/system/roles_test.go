package system

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/load"
	"github.com/duolog/duolog/test/harness/node"
)

// TestControllersAndBrokers runs three controller-only and three broker-only nodes under load from both protocols.
// Killing one controller has no visible effect. Killing a second one blocks topic changes, which the brokers report
// while they keep serving. Restarting one controller restores normal operation.
func TestControllersAndBrokers(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*testTimeout)
	defer cancel()
	const each = 3
	addresses, err := node.FreeAddresses(2 * each)
	must.OK(t, err)
	options, err := node.Members(node.Options{DataDir: t.TempDir()}, addresses[:each])
	must.OK(t, err)
	voters := options[0].Args[3]
	for i := range options {
		web, err := node.FreeAddresses(1)
		must.OK(t, err)
		options[i].Listeners = fmt.Sprintf("HTTP://%s,CONTROLLER://%s", web[0], addresses[i])
		options[i].Args = append(options[i].Args, "--process-roles", "controller")
	}
	for i, address := range addresses[each:] {
		free, err := node.FreeListeners()
		must.OK(t, err)
		options = append(options, node.Options{
			DataDir: filepath.Join(t.TempDir(), "data"), Listeners: free + ",CONTROLLER://" + address,
			Args: []string{
				"--node-id", fmt.Sprint(each + 1 + i), "--controller-quorum-voters", voters, "--process-roles",
				"broker",
			},
		})
	}
	nodes := startAll(ctx, t, options)
	controllers, brokers := nodes[:each], nodes[each:]

	admin := kadm.NewClient(connect(t, kafkaOf(brokers)))
	known, err := admin.BrokerMetadata(ctx)
	if err != nil || fmt.Sprint(known.Brokers.NodeIDs()) != "[4 5 6]" {
		t.Errorf("advertised brokers are %v: %v", known.Brokers.NodeIDs(), err)
	}
	create := func(name string) error {
		limited, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		_, err := admin.CreateTopic(limited, 1, each, nil, name)
		return err
	}

	var name, rocket []string
	for _, b := range brokers {
		name, rocket = append(name, b.NameServer), append(rocket, b.RocketMQ)
	}
	clients, err := load.Start(ctx, load.Config{
		File: filepath.Join(t.ArtifactDir(), "history.log"), Kafka: kafkaOf(brokers), NameServers: name,
		RocketMQ: rocket,
		Replicas: each, Partitions: 2 * each, Pause: 5 * time.Millisecond,
	})
	must.OK(t, err)
	flows := func(description string) {
		t.Helper()
		if _, err := clients.Await(ctx, clients.Watch()); err != nil {
			t.Fatalf("%s: %v", description, err)
		}
	}
	flows("at first")

	controllers[0].Kill()
	flows("without a controller")
	eventually(ctx, t, "a topic is made without a controller", func() bool { return create("second") == nil })

	controllers[1].Kill()
	eventually(ctx, t, "the brokers say that the quorum is lost", func() bool {
		for _, b := range brokers {
			if !strings.Contains(health(t, b), "the metadata quorum has no reachable leader") {
				return false
			}
		}
		return true
	})
	flows("without the quorum")
	if create("third") == nil {
		t.Error("a topic is made without the quorum")
	}

	back, err := node.Start(ctx, controllers[1].Again())
	must.OK(t, err)
	defer back.Kill()
	eventually(ctx, t, "a topic is made when the quorum is back", func() bool { return create("fourth") == nil })
	eventually(ctx, t, "the brokers say that all is well", func() bool {
		return strings.TrimSpace(health(t, brokers[0])) == "ok"
	})
	flows("with the quorum")
	finish(ctx, t, clients)
}

// health returns a node's health report.
func health(t *testing.T, n *node.Node) string {
	t.Helper()
	text, err := node.Get(t.Context(), n.HTTP, "/healthz")
	must.OK(t, err)
	return string(text)
}
