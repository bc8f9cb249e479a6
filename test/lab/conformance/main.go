package conformance

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

// installTimeout limits client installation, and timeout limits the rest of the run.
const (
	timeout        = 45 * time.Minute
	installTimeout = 20 * time.Minute
)

type options struct {
	binary, cache, kafka, peer, only string
	nginx                            bool
	workers, nodes                   int
	verbose, signed, oldest          bool
}

// Run runs the conformance scenarios against a broker.
func Run(ctx context.Context, args []string) error {
	var o options
	f := flag.NewFlagSet("conformance", flag.ExitOnError)
	f.StringVar(&o.binary, "binary", "bin/duolog", "path to the duolog binary")
	f.StringVar(&o.cache, "cache", ".cache/conformance", "directory in which the clients are installed")
	f.StringVar(&o.kafka, "kafka", "", "test the running broker at this address instead of starting duolog")
	f.StringVar(&o.peer, "peer", "", "start and test this broker instead of duolog: kafka, rocketmq or mosquitto")
	f.StringVar(&o.only, "only", "", "run only scenarios whose names start with one of these, separated by commas")
	f.IntVar(&o.workers, "workers", 4, "number of scenarios to run in parallel")
	f.IntVar(&o.nodes, "nodes", 1, "number of duolog nodes in the cluster")
	f.BoolVar(&o.signed, "signed", false, "require signed RocketMQ requests and run the signature scenarios")
	f.BoolVar(&o.oldest, "oldest", false, "run the oldest version in common use of each client instead of the newest")
	f.BoolVar(&o.verbose, "v", false, "print the node logs")
	f.BoolVar(&o.nginx, "nginx", false, "run the gRPC scenarios through nginx and three nodes, and cut connections")
	_ = f.Parse(args) // exits on error
	if o.nginx {
		if o.peer != "" || o.kafka != "" || o.signed {
			return errors.New("-nginx cannot be combined with -peer, -kafka or -signed")
		}
		o.nodes = max(o.nodes, 3)
	}
	return run(ctx, o)
}

func run(ctx context.Context, o options) (err error) {
	installing, cancel := context.WithTimeout(ctx, installTimeout)
	home, err := clients.Install(installing, clients.Clients, o.cache, os.Stdout)
	if err == nil && o.oldest {
		_, err = clients.Install(installing, clients.Oldest, o.cache, os.Stdout)
	}
	cancel()
	if err != nil {
		return err
	}
	ctx, cancel = context.WithTimeout(ctx, timeout)
	defer cancel()
	programs, err := preparePrograms(ctx, home)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "duolog-conformance-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r := &runner{installed: home, programs: programs, dir: dir, kafka: o.kafka, nodes: 1, workers: o.workers}
	if o.oldest {
		if err := r.useOldest(); err != nil {
			return err
		}
	}
	if o.signed {
		return runSigned(ctx, r, o)
	}
	if o.kafka == "" {
		if r.secured, err = newSecurity(dir, o.nodes); err != nil {
			return err
		}
	}
	switch {
	case o.peer == "kafka":
		return runOnKafka(ctx, r, func() []scenario { return r.selected(o.only) }, r.secured.kafka()...)
	case o.peer == "rocketmq":
		return runOnRocketMQ(ctx, r, o)
	case o.peer == "mosquitto":
		return runOnMosquitto(ctx, r, o)
	case o.peer != "":
		return fmt.Errorf("invalid -peer %s: must be kafka, rocketmq or mosquitto", o.peer)
	case o.kafka != "":
		r.tag = "-" + strconv.FormatInt(time.Now().Unix(), 36)
		return r.run(ctx, r.selected(o.only))
	}
	// Short timeouts keep the transaction scenarios fast. Package peers uses the same values.
	return runOnNodes(ctx, r, o, func() []scenario { return r.selected(o.only) },
		"--rocketmq-transaction-timeout-ms=3000", "--rocketmq-transaction-check-interval-ms=1000")
}

// runOnNodes starts duolog nodes with the extra args and runs the scenarios. Clients bootstrap from the first node.
// chosen is called once the node addresses are known.
func runOnNodes(ctx context.Context, r *runner, o options, chosen func() []scenario, args ...string) error {
	options := node.Options{Binary: o.binary, DataDir: r.dir + "/node", Args: args}
	if o.verbose {
		options.Log = os.Stderr
	}
	members, err := nodeOptions(options, o.nodes, r.secured)
	if err != nil {
		return err
	}
	if err := r.addMQTTListeners(members); err != nil {
		return err
	}
	nodes, err := node.StartAll(ctx, members)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		fmt.Printf("node up in %d ms   kafka %s\n", n.Ready.Milliseconds(), n.Kafka)
	}
	r.kafka = nodes[0].Kafka
	r.nameServer = nodes[0].NameServer
	r.grpc = nodes[0].GRPC
	r.nodes = o.nodes
	r.binary = o.binary
	if o.nginx {
		var addresses []string
		for _, n := range nodes {
			addresses = append(addresses, n.GRPC)
		}
		err = r.runBehindNginx(ctx, addresses, o.only)
	} else {
		err = r.run(ctx, chosen())
	}
	if err != nil {
		for i, n := range nodes {
			n.Kill()
			err = fmt.Errorf("%w\nlog tail of node %d:\n%s", err, i+1, n.Log())
		}
		return err
	}
	return node.StopAll(nodes)
}

// nodeOptions returns the options of the nodes to start, with secured listeners if secured is not nil. A single node
// starts without cluster settings, as in a typical first installation.
func nodeOptions(options node.Options, count int, secured *security) (members []node.Options, err error) {
	if count > 1 {
		controllers, err := node.FreeAddresses(count)
		if err != nil {
			return nil, err
		}
		if members, err = node.Members(options, controllers); err != nil {
			return nil, err
		}
	} else {
		if options.Listeners, err = node.FreeListeners(); err != nil {
			return nil, err
		}
		members = []node.Options{options}
	}
	if secured != nil {
		for i := range members {
			members[i].Listeners += "," + secured.listeners(i)
			members[i].Args = append(members[i].Args, secured.flags()...)
		}
	}
	return members, nil
}

// runOnKafka runs the scenarios against Apache Kafka, started with the extra settings.
func runOnKafka(ctx context.Context, r *runner, chosen func() []scenario, settings ...string) error {
	kafka, err := peers.StartKafka(ctx, r.installed, r.dir, 0, settings...)
	if err != nil {
		return err
	}
	fmt.Printf("Apache Kafka up   %s\n", kafka.Address)
	r.kafka = kafka.Address
	return errors.Join(r.run(ctx, chosen()), kafka.Stop())
}

// runOnRocketMQ runs the RocketMQ client scenarios against Apache RocketMQ.
func runOnRocketMQ(ctx context.Context, r *runner, o options) error {
	home, err := clients.Install(ctx, clients.Servers, o.cache, os.Stdout)
	if err != nil {
		return err
	}
	rocketmq, err := peers.StartRocketMQ(ctx, home, r.dir, 0)
	if err != nil {
		return err
	}
	fmt.Printf("Apache RocketMQ up   %s\n", rocketmq.NameServer.Address)
	proxy, err := peers.StartProxy(ctx, home, r.dir, rocketmq)
	if err != nil {
		return errors.Join(err, rocketmq.Stop())
	}
	fmt.Printf("its proxy up   %s\n", proxy.Address)
	r.nameServer = rocketmq.NameServer.Address
	r.grpc = proxy.Address
	r.original = true
	return errors.Join(r.run(ctx, r.selected(o.only)), proxy.Stop(), rocketmq.Stop())
}

// selected returns the scenarios that match one of the prefixes (all if there is none) and for which the broker has a
// listener.
func (r *runner) selected(prefixes string) []scenario {
	var all []scenario
	if r.kafka != "" {
		all = scenarios()
	}
	if r.kafka != "" && r.secured != nil {
		all = append(append(all, securedScenarios()...), permissionScenarios()...)
	}
	if r.binary != "" {
		all = append(all, scenario{"tools/hanging-transactions", hangingTransactions})
		all = append(all, filteredReads()...)
		all = append(all, schemaScenarios()...)
	}
	if r.nameServer != "" {
		all = append(all, rocketScenarios(r.kafka != "")...)
		all = append(all, mqadminScenarios(r.kafka != "")...)
		all = append(all, grpcScenarios()...)
	}
	if r.mqtt.tcp != "" && !r.oldest {
		all = append(all, r.mqttScenarios()...)
	}
	if r.oldest {
		all = forOldest(all)
	}
	return startingWith(all, prefixes)
}

// startingWith returns the scenarios whose names start with one of the prefixes.
func startingWith(all []scenario, prefixes string) []scenario {
	return slices.DeleteFunc(all, func(s scenario) bool {
		return !slices.ContainsFunc(strings.Split(prefixes, ","), func(prefix string) bool {
			return strings.HasPrefix(s.name, prefix)
		})
	})
}
