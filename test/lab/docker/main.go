package docker

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

const (
	image       = "duolog:latest"
	clientImage = "duolog-client:latest"
	project     = "duologtest"
	network     = project + "_default"
	composeFile = "docker/compose.yaml"
	timeout     = 30 * time.Minute
)

// The addresses that docker/compose.yaml exposes.
var (
	outside = []string{"-kafka", "127.0.0.1:9092", "-rocketmq", "127.0.0.1:9876", "-suffix", "-outside"}
	inside  = []string{"-kafka", "duolog:19092", "-rocketmq", "duolog:19876", "-suffix", "-inside"}
)

// Run runs all Docker checks.
func Run(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("docker", flag.ExitOnError)
	optional := f.Bool("optional", false, "succeed with a notice if no Docker engine can run containers")
	cross := f.Bool("cross", true, "also build the image for the other CPU architecture, which compiles everything")
	_ = f.Parse(args) // exits on error
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := run(ctx, *cross)
	if *optional && errors.Is(err, errNoEngine) {
		fmt.Println("NOT RUN ", oneLine(err))
		return nil
	}
	if err == nil {
		fmt.Println("OK  clients inside and outside of the compose network, a node that was killed, a secured one, a " +
			"cluster that lost one, and Kafka's services")
	}
	return err
}

// oneLine formats an error on one line. It elides the middle of a long error, which may contain a whole log.
func oneLine(err error) string {
	const begin, end = 100, 300
	text := strings.Join(strings.Fields(err.Error()), " ")
	if len(text) <= begin+end {
		return text
	}
	return strings.ToValidUTF8(text[:begin]+" … "+text[len(text)-end:], "")
}

// errNoEngine means that this machine cannot run any container.
var errNoEngine = errors.New("no Docker engine can run containers here")

// prepare starts an engine and verifies that it can run containers.
func prepare(ctx context.Context) (*engine, error) {
	if err := Install(ctx); err != nil {
		return nil, fmt.Errorf("%w: %w", errNoEngine, err)
	}
	e, err := startEngine(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoEngine, err)
	}
	if err := e.probe(ctx); err != nil {
		e.stop()
		return nil, fmt.Errorf("%w: %w", errNoEngine, err)
	}
	return e, nil
}

// A step is one check, which can rely on the steps before it.
type step struct {
	name string
	do   func(ctx context.Context, e *engine) error
}

func run(ctx context.Context, cross bool) error {
	began := time.Now()
	e, err := prepare(ctx)
	if err != nil {
		return err
	}
	defer e.stop()
	fmt.Printf("%-48s %6d ms\n", "a Docker engine that runs containers", time.Since(began).Milliseconds())
	steps := []step{
		{"make image", makeImage},
		{"compose up, until healthy", composeUp},
		{"clients on this machine", fromOutside},
		{"an MQTT client on this machine", mqttClient("127.0.0.1:1883")},
		{"clients in a container", fromInside},
		{"restart after a kill loses no data", killNode},
		{"compose stop shuts down cleanly", stopNode},
		{"the secured node enforces ACLs", securedNode},
		{"three nodes, until healthy", clusterUp},
		{"clients of the cluster on this machine", clusterClients("-three")},
		{"the cluster survives a killed container", clusterKill},
		{"clients of the remaining nodes", clusterClients("-two")},
		{"an MQTT client of the remaining nodes", mqttClient("127.0.0.1:1885")},
		{"cluster shutdown", clusterDown},
		{"services made for Apache Kafka's image", kafkaServices},
	}
	if cross {
		steps = append(steps, step{"make image for the other architecture", makeOther})
	}
	for _, step := range steps {
		began := time.Now()
		if err := step.do(ctx, e); err != nil {
			logs, _ := e.run(ctx, "docker", "logs", "--tail", "30", node(ctx, e)) // best effort, for the error message
			return fmt.Errorf("%s: %w\nthe node's log:\n%s", step.name, err, logs)
		}
		fmt.Printf("%-48s %6d ms\n", step.name, time.Since(began).Milliseconds())
	}
	return nil
}

func makeImage(ctx context.Context, e *engine) error {
	if _, err := e.run(ctx, "make", "image", "IMAGE="+image); err != nil {
		return err
	}
	user, err := e.run(ctx, "docker", "image", "inspect", "-f", "{{.Config.User}} {{len .RootFS.Layers}}", image)
	if err == nil && (strings.HasPrefix(user, "0") || strings.HasPrefix(user, " ")) {
		err = fmt.Errorf("the image runs as root: %q", user)
	}
	return err
}

// makeOther builds the image for the other CPU architecture, which cannot run on this machine.
func makeOther(ctx context.Context, e *engine) error {
	other := map[string]string{"amd64": "arm64", "arm64": "amd64"}[runtime.GOARCH]
	const name = "duolog:other"
	if _, err := e.run(ctx, "make", "image", "IMAGE="+name, "IMAGE_ARCH="+other, "PGO=off"); err != nil {
		return err
	}
	made, err := e.run(ctx, "docker", "image", "inspect", "-f", "{{.Os}}/{{.Architecture}}", name)
	if err == nil && made != "linux/"+other {
		err = fmt.Errorf("the image is for %s", made)
	}
	return err
}

func compose(ctx context.Context, e *engine, args ...string) (string, error) {
	return composeWith(ctx, e, composeFile, args...)
}

func composeWith(ctx context.Context, e *engine, file string, args ...string) (string, error) {
	return e.run(ctx, "docker-compose", append([]string{"-p", project, "-f", file}, args...)...)
}

// node is the id of the node's container, empty if there is none.
func node(ctx context.Context, e *engine) string {
	id, _ := compose(ctx, e, "ps", "-q", "duolog") // empty if there is no container
	return id
}

func composeUp(ctx context.Context, e *engine) error {
	if _, err := compose(ctx, e, "up", "-d"); err != nil {
		return err
	}
	return healthy(ctx, e)
}

// healthy waits for the image's health check.
func healthy(ctx context.Context, e *engine) error {
	id := node(ctx, e)
	return e.await(ctx, "the node", func() error {
		state, err := e.run(ctx, "docker", "inspect", "-f", "{{.State.Health.Status}} {{json .State.Health.Log}}", id)
		if err == nil && !strings.HasPrefix(state, "healthy ") {
			err = fmt.Errorf("the container is %s", state)
		}
		return err
	})
}

func fromOutside(ctx context.Context, e *engine) error {
	_, err := e.run(ctx, "go", append([]string{"run", "./test/lab", "demo"}, outside...)...)
	return err
}

// fromInside runs the same client program from its own image.
func fromInside(ctx context.Context, e *engine) error {
	dir := filepath.Join(e.dir, "client")
	if err := os.MkdirAll(filepath.Join(dir, "tmp"), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "Dockerfile"),
		[]byte("FROM scratch\nCOPY lab /lab\nCOPY tmp /tmp\nENTRYPOINT [\"/lab\", \"demo\"]\n"), 0o600); err != nil {
		return err
	}
	build := command(ctx, "go", "build", "-o", filepath.Join(dir, "lab"), "./test/lab")
	build.Env = append(build.Env, "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, last(out))
	}
	if _, err := e.run(ctx, "docker", "build", "-q", "-t", clientImage, dir); err != nil {
		return err
	}
	_, err := e.run(ctx, "docker", append([]string{"run", "--rm", "--network", network, clientImage}, inside...)...)
	return err
}

// killNode kills the node's process. The engine restarts it, as the compose file specifies.
func killNode(ctx context.Context, e *engine) error {
	before, err := topics(ctx, e)
	if err != nil {
		return err
	}
	id := node(ctx, e)
	pid, err := e.run(ctx, "docker", "inspect", "-f", "{{.State.Pid}}", id)
	if err != nil {
		return err
	}
	if out, err := command(ctx, "kill", "-9", pid).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	err = e.await(ctx, "the restarted node", func() error {
		restarts, err := e.run(ctx, "docker", "inspect", "-f", "{{.RestartCount}}", id)
		if err == nil && restarts == "0" {
			err = fmt.Errorf("the container was not restarted")
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := healthy(ctx, e); err != nil {
		return err
	}
	after, err := topics(ctx, e)
	if err == nil && after != before {
		err = fmt.Errorf("before the kill %s, afterwards %s", before, after)
	}
	return err
}

// topics returns the partition offsets of all topics on one line, as reported by the duolog command.
func topics(ctx context.Context, e *engine) (string, error) {
	var all []string
	for _, topic := range []string{"orders-outside", "orders-inside", "payments-outside", "payments-inside"} {
		text, err := e.run(ctx, "docker", "exec", node(ctx, e), "/duolog", "topic", "describe", topic, "-o", "json")
		if err != nil {
			return "", err
		}
		var one struct {
			Name       string
			Partitions []struct{ Start, End int64 }
		}
		if err := json.Unmarshal([]byte(text), &one); err != nil {
			return "", fmt.Errorf("%w in %q", err, text)
		}
		all = append(all, fmt.Sprintf("%s %v", one.Name, one.Partitions))
	}
	return strings.Join(all, ", "), nil
}

func stopNode(ctx context.Context, e *engine) error {
	id := node(ctx, e)
	if _, err := compose(ctx, e, "stop"); err != nil {
		return err
	}
	code, err := e.run(ctx, "docker", "inspect", "-f", "{{.State.ExitCode}}", id)
	if err == nil && code != "0" {
		err = fmt.Errorf("the node exited with status %s", code)
	}
	if err != nil {
		return err
	}
	_, err = compose(ctx, e, "down", "-v")
	return err
}
