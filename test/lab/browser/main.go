// Package browser runs the web console's tests in admin/console/web/tests. It starts the clusters that they need, runs real
// clients of both protocols against three of them, and passes the addresses to Playwright.
//
//	go run ./test/lab browser                      all tests
//	go run ./test/lab browser -- --grep 'reset'    arguments after -- go to Playwright
//	go run ./test/lab browser -serve               no tests: the clusters run until Ctrl-C
package browser

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
)

// setupTimeout bounds the time to start and populate one cluster.
const setupTimeout = 5 * time.Minute

// settings make the page contents independent of machine speed and disk usage.
var settings = []string{
	"DUOLOG_GROUP_INITIAL_REBALANCE_DELAY_MS=0",
	"DUOLOG_TRANSACTION_MAX_TIMEOUT_MS=7200000",
	"DUOLOG_ROCKETMQ_TRANSACTION_CHECK_INTERVAL_MS=3600000",
	"DUOLOG_LOG_DISK_HIGH_WATERMARK=100",
	"DUOLOG_LOG_DISK_LOW_WATERMARK=99",
}

type cluster struct {
	name     string
	nodes    int
	shop     bool // run the shop application against it
	settings []string
	commands []string // run last, with the password as input
}

// password is that of every user. admin/console/web/tests/lab.ts has the same text.
const password = "correct-horse"

var clusters = []cluster{
	{name: "single", nodes: 1, shop: true},
	{name: "three", nodes: 3, shop: true},
	{name: "empty", nodes: 1},
	{name: "secured", nodes: 1, shop: true, settings: []string{
		"DUOLOG_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"DUOLOG_SUPER_USERS=User:admin;User:ANONYMOUS", // the shop and the command line do not authenticate
	}, commands: []string{
		"user add admin --password-file -",
		"user add tenant --password-file - --rocketmq",
		"acl add tenant read topic:" + parcels,
		"acl add tenant write topic:" + parcels,
		"acl add tenant read group:tracker",
		"config set http.api.access=login",
	}},
}

// lab is the configuration passed to the tests. admin/console/web/tests/lab.ts reads it.
type lab struct {
	Binary   string                `json:"binary"`
	Clusters map[string][]endpoint `json:"clusters"`
}

type endpoint struct {
	URL   string `json:"url"`
	Kafka string `json:"kafka"`
	PID   int    `json:"pid"`
}

// Run is the command `browser` of test/lab.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("browser", flag.ExitOnError)
	binary := flags.String("binary", "bin/duolog", "the binary to test")
	serve := flags.Bool("serve", false, "run no tests, and keep the clusters until Ctrl-C")
	_ = flags.Parse(args) // exits on an error

	chromium, err := clients.Browser(ctx, os.Stdout)
	if err != nil {
		return fmt.Errorf("install Chromium, or set CHROMIUM to its path: %w", err)
	}
	l := lab{Clusters: map[string][]endpoint{}}
	if l.Binary, err = filepath.Abs(*binary); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "duolog-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // a leftover temporary directory is harmless

	for _, c := range clusters {
		nodes, err := c.start(ctx, l.Binary, dir)
		for _, n := range nodes {
			defer n.Kill()
			l.Clusters[c.name] = append(l.Clusters[c.name], endpoint{"http://" + n.HTTP + "/", n.Kafka, n.PID()})
		}
		if err != nil {
			return fmt.Errorf("cluster %s: %w", c.name, err)
		}
		fmt.Printf("%-8s http://%s/\n", c.name, nodes[0].HTTP)
	}
	described, err := json.Marshal(l)
	if err != nil {
		return err
	}
	env := []string{"CHROMIUM=" + chromium, "CONSOLE_LAB=" + string(described)}
	if *serve {
		fmt.Printf("To run tests by hand in admin/console/web:\nexport '%s'\n", strings.Join(env, "' '"))
		<-ctx.Done()
		return nil
	}
	tests := exec.CommandContext(ctx, "node_modules/.bin/playwright", append([]string{"test"}, flags.Args()...)...)
	tests.Dir = "admin/console/web"
	tests.Env = append(os.Environ(), env...)
	tests.Stdout = os.Stdout
	tests.Stderr = os.Stderr
	tests.Cancel = func() error { return tests.Process.Signal(os.Interrupt) } // so that it closes the browser
	return tests.Run()
}

// start returns the running nodes, even on error.
func (c cluster) start(ctx context.Context, binary, dir string) ([]*node.Node, error) {
	setup, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	key := filepath.Join(dir, c.name+".key")
	if err := os.WriteFile(key, []byte(rand.Text()), 0o600); err != nil {
		return nil, err
	}
	options := node.Options{Binary: binary, DataDir: filepath.Join(dir, c.name), MQTT: true,
		Env: slices.Concat(c.settings, settings, []string{"DUOLOG_ROCKETMQ_PASSWORD_KEY_FILE=" + key})}
	nodes, err := node.StartCluster(setup, options, c.nodes)
	if err != nil || !c.shop {
		return nodes, err
	}
	s := &shop{name: c.name, node: nodes[0], running: ctx}
	if err := s.open(setup); err != nil {
		return nodes, err
	}
	if len(c.commands) > 0 {
		if err := s.addDisabledUser(setup); err != nil {
			return nodes, err
		}
	}
	for _, line := range c.commands {
		command := exec.CommandContext(setup, binary, append(strings.Fields(line), "--bootstrap", nodes[0].Kafka)...)
		command.Stdin = strings.NewReader(password)
		if output, err := command.CombinedOutput(); err != nil {
			return nodes, fmt.Errorf("duolog %s: %w: %s", line, err, output)
		}
	}
	return nodes, nil
}
