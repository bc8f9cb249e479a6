package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/duolog/duolog/test/harness/node"
)

// runCluster runs a three-node cluster on 127.0.0.1 until Ctrl-C.
func runCluster(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("cluster", flag.ExitOnError)
	binary := f.String("binary", "bin/duolog", "the nodes' binary")
	data := f.String("data", "data/cluster", "directory for the nodes' data and logs; not removed on exit")
	verbose := f.Bool("v", false, "print the nodes' logs")
	_ = f.Parse(args) // exits on error
	members, err := clusterMembers(node.Options{Binary: *binary, DataDir: *data})
	if err != nil {
		return err
	}
	return serveCluster(ctx, members, extraNode(members), *verbose, os.Stdout)
}

// clusterNodes is the size of the cluster.
const clusterNodes = 3

// clusterMembers returns the options of the nodes, with fixed ports that are easy to remember.
func clusterMembers(o node.Options) ([]node.Options, error) {
	var controllers []string
	for i := range clusterNodes {
		controllers = append(controllers, fmt.Sprint("127.0.0.1:", 9093+100*i))
	}
	all, err := node.Members(o, controllers)
	for i := range all {
		all[i].Listeners = listeners(i)
	}
	return all, err
}

func listeners(i int) string {
	return fmt.Sprintf(
		"PLAINTEXT://127.0.0.1:%d,ROCKETMQ://127.0.0.1:%d,NAMESRV://127.0.0.1:%d,HTTP://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d",
		9092+100*i, 10911+100*i, 9876+i, 8080+i, 9093+100*i)
}

// extraNode returns the options of an additional node that joins the cluster.
func extraNode(members []node.Options) node.Options {
	last := members[len(members)-1]
	last.DataDir, last.Listeners = filepath.Join(filepath.Dir(last.DataDir), fmt.Sprint("node-", len(members)+1)),
		listeners(len(members))
	last.Args = slices.Clone(last.Args)
	last.Args[slices.Index(last.Args, "--node-id")+1] = fmt.Sprint(len(members) + 1)
	return last
}

// serveCluster starts the members and prints the commands that restart a member or add a node.
func serveCluster(ctx context.Context, members []node.Options, more node.Options, verbose bool, out io.Writer) error {
	for i := range members {
		log, err := openLog(&members[i])
		if err != nil {
			return err
		}
		defer func() { _ = log.Close() }() // the log is only informational
		members[i].Log = log
		if verbose {
			members[i].Log = io.MultiWriter(log, os.Stderr)
		}
	}
	nodes, err := node.StartAll(ctx, members)
	if err != nil {
		return err
	}
	for i, n := range nodes {
		fmt.Fprintf(out, "node %d   kafka %s   rocketmq name server %s   http %s   pid %d   log %s\n",
			i+1, n.Kafka, n.NameServer, n.HTTP, n.PID(), logFile(&members[i]))
	}
	fmt.Fprintf(out, "\nTo test failover, kill a node (kill -9 %d). Ctrl-C stops all nodes. To add a node, run in "+
		"another terminal:\n  %s\n\n", nodes[0].PID(), more.Command())
	var watching sync.WaitGroup
	for i, n := range nodes {
		watching.Go(func() {
			select {
			case <-n.Exited():
				again := n.Again()
				fmt.Fprintf(out, "node %d exited; see %s. To restart it, run in another terminal:\n  %s\n\n", i+1,
					logFile(&members[i]), again.Command())
			case <-ctx.Done():
			}
		})
	}
	<-ctx.Done()
	watching.Wait()
	return node.StopAll(running(nodes))
}

// running returns the nodes that have not exited.
func running(nodes []*node.Node) (left []*node.Node) {
	for _, n := range nodes {
		select {
		case <-n.Exited():
		default:
			left = append(left, n)
		}
	}
	return left
}

func logFile(o *node.Options) string { return o.DataDir + ".log" }

func openLog(o *node.Options) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(o.DataDir), 0o755); err != nil {
		return nil, err
	}
	return os.OpenFile(logFile(o), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
}
