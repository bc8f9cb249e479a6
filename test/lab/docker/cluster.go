package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

const clusterFile = "docker/compose.cluster.yaml"

// clusterNodes are the services of the cluster's compose file.
var clusterNodes = []string{"duolog-1", "duolog-2", "duolog-3"}

func clusterUp(ctx context.Context, e *engine) error {
	if err := allHealthy(ctx, e, clusterFile); err != nil {
		logs, _ := composeWith(ctx, e, clusterFile, "logs", "--tail", "20") // best effort, for the error message
		return fmt.Errorf("%w\n%s", err, logs)
	}
	return nil
}

// clusterClients runs both kinds of clients against the third node.
func clusterClients(suffix string) func(context.Context, *engine) error {
	return func(ctx context.Context, e *engine) error {
		_, err := e.run(ctx, "go", "run", "./test/lab", "demo", "-kafka", "127.0.0.1:9292", "-rocketmq",
			"127.0.0.1:9878", "-suffix", suffix)
		return err
	}
}

// clusterKill permanently kills the first node's container.
func clusterKill(ctx context.Context, e *engine) error {
	if _, err := composeWith(ctx, e, clusterFile, "kill", clusterNodes[0]); err != nil {
		return err
	}
	return e.await(ctx, "the other nodes", func() error {
		id, err := composeWith(ctx, e, clusterFile, "ps", "-q", clusterNodes[2])
		if err != nil {
			return err
		}
		nodes, err := e.run(ctx, "docker", "exec", id, "/duolog", "node", "list", "--bootstrap", "127.0.0.1:9292")
		if err == nil && !strings.Contains(nodes, "no") {
			err = errors.New("the killed node is still advertised to clients")
		}
		return err
	})
}

func clusterDown(ctx context.Context, e *engine) error {
	_, err := composeWith(ctx, e, clusterFile, "down", "-v")
	return err
}
