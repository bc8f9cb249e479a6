package docker

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
)

// kafkaFiles maps each compose file in docker/kafka to an address for clients on the host. The files are typical Apache
// Kafka service definitions with duolog's image name.
var kafkaFiles = map[string]string{
	"single.yaml": "127.0.0.1:9092", "variables.yaml": "127.0.0.1:9092", "file.yaml": "127.0.0.1:9092",
	"combined.yaml": "127.0.0.1:39092", "isolated.yaml": "127.0.0.1:49092",
}

// kafkaServices starts each file, waits until every container is healthy, and produces and consumes from the host.
func kafkaServices(ctx context.Context, e *engine) error {
	binary := filepath.Join(e.dir, "duolog")
	if _, err := e.run(ctx, "go", "build", "-o", binary, "./cmd/duolog"); err != nil {
		return err
	}
	for name, address := range kafkaFiles {
		file := filepath.Join("docker", "kafka", name)
		if err := kafkaService(ctx, e, file, binary, address); err != nil {
			logs, _ := composeWith(ctx, e, file, "logs", "--tail", "20") // best effort, for the error message
			return fmt.Errorf("%s: %w\n%s", file, err, logs)
		}
		if _, err := composeWith(ctx, e, file, "down", "-v"); err != nil {
			return err
		}
	}
	return nil
}

func kafkaService(ctx context.Context, e *engine, file, binary, address string) error {
	if err := allHealthy(ctx, e, file); err != nil {
		return err
	}
	tool := func(args ...string) (string, error) {
		return e.run(ctx, binary, append(args, "--bootstrap", address)...)
	}
	if _, err := tool("topic", "create", "orders", "--partitions", "6"); err != nil {
		return err
	}
	for partition := range 6 {
		err := e.await(ctx, "partition "+fmt.Sprint(partition), func() error {
			// a new cluster is still moving shard leadership
			_, err := tool("produce", "orders", "paid", "--partition", fmt.Sprint(partition))
			return err
		})
		if err != nil {
			return err
		}
	}
	read, err := tool("tail", "orders", "--follow=false")
	if err == nil && strings.Count(read, "paid") != 6 {
		err = fmt.Errorf("wrote 6 records, but read:\n%s", read)
	}
	if err != nil {
		return err
	}
	_, err = tool("delay", "list") // requires the RocketMQ protocol
	return err
}

// allHealthy starts a compose file and waits until every container passes the image's health check.
func allHealthy(ctx context.Context, e *engine, file string) error {
	if _, err := composeWith(ctx, e, file, "up", "-d"); err != nil {
		return err
	}
	ids, err := composeWith(ctx, e, file, "ps", "-q")
	if err != nil {
		return err
	}
	for id := range strings.FieldsSeq(ids) {
		err := e.await(ctx, "a node", func() error {
			state, err := e.run(ctx, "docker", "inspect", "-f", "{{.State.Health.Status}}", id)
			if err == nil && state != "healthy" {
				err = fmt.Errorf("the container is %s", state)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
