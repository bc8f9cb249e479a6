package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/console"
	"github.com/duolog/duolog/httpapi"
	"github.com/duolog/duolog/internal/vfs"
)

type writer = io.Writer

func newStart() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "start",
		Short: "Run a node until it is told to stop",
		Long: `Run a node until it is told to stop (SIGTERM or Ctrl-C).

Every setting is a flag here, a key in the file that --config names, and a variable of the environment: listeners is
--listeners, DUOLOG_LISTENERS or KAFKA_LISTENERS. One that is given twice with two values is an error that names both
places. duolog config explain KEY says what a setting means.`,
		Example: `  duolog start
  duolog start --data-dir /var/lib/duolog --listeners PLAINTEXT://:9092,ROCKETMQ://:10911,NAMESRV://:9876
  duolog start --config server.properties`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if all, err := cmd.Flags().GetBool("help-all"); err != nil || all {
				return errors.Join(err, writeAllSettings(cmd))
			}
			began := time.Now()
			file, err := openSettingsFile(cmp.Or(cmd.Flag("config").Value.String(), mountedFile(os.Environ())), func(name string, text []byte) (broker.Options, error) {
				return loadOptions(name, text, cmd.Flags(), os.Environ())
			})
			if err != nil {
				return err
			}
			options, err := file.load(file.name, file.text)
			if err != nil {
				return err
			}
			options.Logger, options.Relog = newLogger(cmd.ErrOrStderr(), &options)
			options.Version, options.MemoryBytes = version, limitMemory(options.Logger)
			options.IdleProcessors = idleProcessors(vfs.Disk{}, time.Now)
			return serve(cmd.Context(), options, file, began, cmd.OutOrStdout())
		},
	}
	addSettingFlags(cmd.Flags())
	helpOfStart(cmd)
	return cmd
}

// serve runs a node until ctx ends or the node fails, and takes changes of its settings file, if it has one that can be read again.
func serve(ctx context.Context, options broker.Options, file *settingsFile, began time.Time, stdout writer) error {
	options.Web = web
	node, err := broker.Open(ctx, options)
	switch {
	case err != nil && ctx.Err() != nil:
		options.Logger.Info("stopped before the node was ready", "because", err)
		return nil
	case err != nil:
		return err
	}
	if err := announce(stdout, node, time.Since(began)); err != nil {
		return closeAfter(node, err)
	}
	following, stop := context.WithCancel(ctx)
	defer stop()
	var tasks sync.WaitGroup
	if file.regular {
		tasks.Go(func() { file.follow(following, options.Logger, node) })
	}
	select {
	case <-ctx.Done():
		options.Logger.Info("stopping: letting connections finish", "for_at_most", options.DrainTimeout)
	case <-node.Failed():
	}
	stop()
	tasks.Wait()
	if node.Err() != nil {
		return closeAfter(node, node.Err())
	}
	return node.Close()
}

// web serves the HTTP API and the console.
func web(node *broker.API) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/api/", httpapi.New(node))
	mux.Handle("/", console.Handler())
	return mux
}

// closeAfter closes a node because of err, and reports err.
func closeAfter(node *broker.Broker, err error) error {
	if closing := node.Close(); closing != nil {
		return fmt.Errorf("%w (and while stopping: %w)", err, closing)
	}
	return err
}

// announce prints the start-up table, and last the line that says "ready" and names every bound address, which tools
// wait for.
func announce(w writer, node *broker.Broker, took time.Duration) error {
	if url := node.ConsoleURL(); url != "" {
		fmt.Fprintln(w, "console", url)
	}
	fmt.Fprintf(w, "duolog %s, node %d of cluster %s, data in %s\n", version, node.NodeID(), node.ClusterID(), node.DataDir())
	table := newTable(w, "LISTENER", "SPEAKS", "BOUND", "CLIENTS ARE TOLD")
	ready, vip := fmt.Sprintf("ready in %d ms", took.Milliseconds()), node.VIPAddresses()
	for _, a := range node.Addresses() {
		table.row(a.Name, speaks(a), a.Bound, a.Advertised)
		ready += fmt.Sprintf(" %s=%s", a.Name, a.Bound)
		if old, ok := vip[a.Name]; ok {
			table.row("", "RocketMQ, Java clients up to 4.5.0", old.Bound, old.Advertised)
		}
	}
	if err := table.flush(); err != nil {
		return err
	}
	whatIsOff(w, node.Addresses())
	whatToTry(w, node.Addresses())
	_, err := fmt.Fprintln(w, ready)
	return err
}

// whatIsOff names the protocols that the node does not speak, and how to have them. A node that has no clients at all lacks none of theirs.
func whatIsOff(w writer, addresses []broker.Address) {
	has := func(p broker.Protocol) bool {
		return slices.ContainsFunc(addresses, func(a broker.Address) bool { return a.Protocol == p })
	}
	serves := has(broker.Kafka) || has(broker.RocketMQ)
	if serves && !has(broker.Kafka) {
		fmt.Fprintln(w, "off  Kafka: its clients can't connect here; listeners would have to name PLAINTEXT://:9092, too")
	}
	if serves && !has(broker.RocketMQ) {
		fmt.Fprintln(w, "off  RocketMQ: its clients can't connect here; listeners would have to name ROCKETMQ://:10911,NAMESRV://:9876, too")
	}
	if !has(broker.HTTP) {
		fmt.Fprintln(w, "off  HTTP: no /healthz, /readyz and /metrics, by http.enable")
	}
}

// whatToTry prints the first commands that a newcomer can paste, with the name by which the shell has found this program.
func whatToTry(w writer, addresses []broker.Address) {
	var hints []string
	seen := map[broker.Protocol]bool{}
	for _, a := range addresses {
		if seen[a.Protocol] || a.TLS || a.SASL { // without its authority's certificate nobody gets further
			continue
		}
		seen[a.Protocol] = true
		switch a.Protocol {
		case broker.Kafka:
			hints = append(hints,
				os.Args[0]+" topic create hello --partitions 4 --bootstrap "+a.Advertised,
				// With kcat's own partitioner, the key would lie in another partition than where Java's clients and duolog produce put it.
				fmt.Sprintf("echo 'order-42:paid' | kcat -b %s -P -t hello -K: -X partitioner=murmur2_random", a.Advertised))
		case broker.NameServer:
			hints = append(hints, fmt.Sprintf("a RocketMQ client with the name server address %s, subscribed to hello", a.Advertised))
		case broker.HTTP:
			hints = append(hints, fmt.Sprintf("curl http://%s/metrics", a.Advertised))
		}
	}
	for i, hint := range hints {
		label := "     "
		if i == 0 {
			label = "try  "
		}
		fmt.Fprintln(w, label+hint)
	}
}

func speaks(a broker.Address) string {
	switch a.Protocol {
	case broker.Kafka:
		says := "Kafka"
		if a.TLS {
			says += ", by TLS"
		}
		if a.SASL {
			says += ", after a login"
		}
		return says
	case broker.RocketMQ:
		return "RocketMQ"
	case broker.NameServer:
		return "RocketMQ (routes)"
	case broker.GRPC:
		return "RocketMQ by gRPC"
	case broker.HTTP:
		if a.TLS {
			return "HTTPS: /healthz /readyz /metrics /api"
		}
		return "HTTP: /healthz /readyz /metrics /api"
	}
	return string(a.Protocol)
}
