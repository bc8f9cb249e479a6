package conformance

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

// RunMqadmin runs every mqadmin command against a duolog cluster and Apache RocketMQ, and writes the results to the
// documentation.
func RunMqadmin(ctx context.Context, args []string) (err error) {
	f := flag.NewFlagSet("mqadmin", flag.ExitOnError)
	binary := f.String("binary", "bin/duolog", "path to the duolog binary")
	cache := f.String("cache", ".cache/conformance", "directory in which Apache RocketMQ is installed")
	page := f.String("page", "docs/mqadmin.md", "documentation page to write the table to")
	logs := f.String("logs", "bin", "directory for mqadmin's output, one file per cluster")
	_ = f.Parse(args) // exits on error
	home, err := clients.Install(ctx, clients.Servers, *cache, os.Stdout)
	if err != nil {
		return err
	}
	classes := filepath.Join(home.Dir, "programs", "mqadmin")
	if err := compileJava(ctx, "programs/mqadmin", classes, home.RocketMQ); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "duolog-mqadmin-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	apache, err := peers.StartControlledRocketMQ(ctx, home, filepath.Join(dir, "apache"), "enableLmq=true",
		"enableMultiDispatch=true",
		"authenticationMetadataProvider=org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider",
		"authorizationMetadataProvider=org.apache.rocketmq.auth.authorization.provider.LocalAuthorizationMetadataProvider")
	if err != nil {
		return err
	}
	defer func() { _ = apache.Stop() }() // the data is discarded, so a forced stop is harmless
	nodes, err := startMqadminCluster(ctx, *binary, filepath.Join(dir, "duolog"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, node.StopAll(nodes)) }()

	var results [2][]commandResult
	var g errgroup.Group
	for i, vars := range []map[string]string{{
		"name": "duolog", "namesrv": nodes[0].NameServer, "controller": nodes[0].NameServer,
		"export":        "node-1/export/0",
		"controllerKey": "auto.leader.rebalance.enable", "parentType": "NORMAL",
	}, {
		"name": "apache", "namesrv": apache.NameServer.Address, "controller": apache.Controller,
		"export":        "master/store/config",
		"controllerKey": "notifyBrokerRoleChanged", "parentType": "LITE",
		"bind": "--attributes\t+lite.bind.topic=parent",
	}} {
		vars["dir"], vars["source"] = filepath.Join(dir, vars["name"]), apache.Slave.Address
		g.Go(func() (err error) {
			results[i], err = runAdminCommands(ctx, classes+":"+home.RocketMQ+"/*", vars,
				filepath.Join(*logs, "mqadmin-"+vars["name"]+".log"))
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return writeCommandTable(*page, results[0], results[1])
}

// startMqadminCluster starts four nodes, so that a replica can move to the spare node.
func startMqadminCluster(ctx context.Context, binary, dir string) ([]*node.Node, error) {
	key := filepath.Join(dir, "passwords.key")
	if err := errors.Join(os.MkdirAll(dir, 0o755),
		os.WriteFile(key, []byte("the key of the run of mqadmin"), 0o600)); err != nil {
		return nil, err
	}
	controllers, err := node.FreeAddresses(4)
	if err != nil {
		return nil, err
	}
	members, err := node.Members(node.Options{Binary: binary, DataDir: dir, Args: []string{
		fmt.Sprintf("--controller-quorum-voters=1@%s,2@%s,3@%s", controllers[0], controllers[1], controllers[2]),
		"--cluster-name=DefaultCluster", "--rocketmq-password-key-file=" + key,
		"--authorizer-class-name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"--super-users=User:ANONYMOUS",
	}}, controllers)
	if err != nil {
		return nil, err
	}
	return node.StartAll(ctx, members)
}

// commandResult is the outcome of a command's steps on one cluster.
type commandResult struct {
	output string // of the last step
	err    error
}

func runAdminCommands(
	ctx context.Context, classPath string, vars map[string]string, logFile string,
) (results []commandResult, err error) {
	log, err := os.Create(logFile)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	s, err := startShell(ctx, classPath, vars, log)
	if err != nil {
		return nil, err
	}
	known, err := s.run("verbs")
	if err != nil {
		return nil, err
	}
	var played []string
	for _, v := range adminCommands {
		output, err := s.play(v.steps)
		results, played = append(results, commandResult{output, err}), append(played, v.name)
		if err != nil {
			fmt.Printf("%-7s %v\n", vars["name"], err)
		}
	}
	slices.Sort(played)
	if !slices.Equal(played, slices.Sorted(strings.FieldsSeq(known))) {
		return nil, fmt.Errorf("the tested commands differ from mqadmin's command list: %v", strings.Fields(known))
	}
	return results, ctx.Err()
}
