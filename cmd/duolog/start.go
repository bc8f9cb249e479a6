package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin/console"
	"github.com/duolog/duolog/admin/httpapi"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/profile"
	"github.com/duolog/duolog/cmd/duolog/resources"
	"github.com/duolog/duolog/cmd/duolog/settings"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/vfs"
)

func newStart() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "start",
		Short: "Run a node",
		Long: `Run a node until it receives SIGTERM or Ctrl-C.

Every setting is available as a flag, as a key in the --config file and as an environment variable: listeners is
--listeners, DUOLOG_LISTENERS or KAFKA_LISTENERS. Conflicting values for a setting are an error that names both
sources. duolog config explain KEY describes a setting.`,
		Example: `  duolog start
  duolog start --data-dir /var/lib/duolog --listeners PLAINTEXT://:9092,ROCKETMQ://:10911,NAMESRV://:9876,MQTT://:1883
  duolog start --config server.properties`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if all, err := cmd.Flags().GetBool("help-all"); err != nil || all {
				return errors.Join(err, writeAllSettings(cmd))
			}
			began := time.Now()
			file, err := settings.Open(cmp.Or(cmd.Flag("config").Value.String(), settings.MountedFile(os.Environ())),
				func(name string, text []byte) (config.Options, error) {
					return settings.Load(name, text, cmd.Flags(), os.Environ())
				})
			if err != nil {
				return err
			}
			options, err := file.Load(file.Name, file.Text)
			if err != nil {
				return err
			}
			options.Logger, options.Monitoring.Relog = newLogger(cmd.ErrOrStderr(), &options)
			options.Version = version
			options.MemoryBytes = resources.LimitMemory(options.Logger)
			options.IdleProcessors = resources.IdleProcessors(vfs.Disk{}, time.Now)
			return serve(cmd.Context(), options, file, began, cmd.OutOrStdout())
		},
	}
	settings.AddFlags(cmd.Flags())
	setStartHelp(cmd)
	return cmd
}

// serve runs a node until ctx is done or the node fails. It reloads the configuration file if that is a regular file.
func serve(ctx context.Context, options config.Options, file *settings.File, began time.Time, stdout io.Writer) error {
	node, err := broker.Open(ctx, options, web)
	switch {
	case err != nil && ctx.Err() != nil:
		options.Logger.Info("stopped before becoming ready", "err", err)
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
	if file.Regular {
		tasks.Go(func() { file.Follow(following, options.Logger, node) })
	}
	select {
	case <-ctx.Done():
		options.Logger.Info("shutting down; a second signal forces an immediate exit")
	case <-node.Failed():
	}
	stop()
	tasks.Wait()
	if node.Err() != nil {
		return closeAfter(node, node.Err())
	}
	if err := node.Close(); err != nil {
		return err
	}
	options.Logger.Info("shutdown complete")
	return nil
}

// web serves the HTTP API and the console.
func web(node *broker.API) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/api/", httpapi.New(node))
	mux.Handle("/", console.Handler())
	return mux
}

// closeAfter closes a node after a failure and returns err, with any error from closing.
func closeAfter(node *broker.Broker, err error) error {
	if closing := node.Close(); closing != nil {
		return fmt.Errorf("%w (and while stopping: %w)", err, closing)
	}
	return err
}

// announce prints the startup table and, last, the "ready" line with every bound address. Tools wait for that line.
func announce(w io.Writer, node *broker.Broker, took time.Duration) error {
	if url := node.ConsoleURL(); url != "" {
		fmt.Fprintln(w, "console", url)
	}
	fmt.Fprintf(w, "duolog %s, node %d of cluster %s, data in %s\n", version, node.NodeID(), node.ClusterID(),
		strings.Join(node.LogDirs(), ", "))
	table := output.NewTable(w, "LISTENER", "PROTOCOL", "BOUND", "ADVERTISED")
	ready, vip := fmt.Sprintf("ready in %d ms", took.Milliseconds()), node.VIPAddresses()
	for _, a := range node.Addresses() {
		table.Row(a.Name, protocolLabel(a), a.Bound, a.Advertised)
		ready += fmt.Sprintf(" %s=%s", a.Name, a.Bound)
		if old, ok := vip[a.Name]; ok {
			table.Row("", "RocketMQ, Java clients up to 4.5.0", old.Bound, old.Advertised)
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	printDisabledProtocols(w, node.Addresses())
	printExamples(w, node.Addresses())
	_, err := fmt.Fprintln(w, ready)
	return err
}

// printDisabledProtocols lists the protocols that the node does not serve and how to enable them. Client protocols are
// not listed for a node without any client listener.
func printDisabledProtocols(w io.Writer, addresses []listeners.Address) {
	has := func(p config.Protocol) bool {
		return slices.ContainsFunc(addresses, func(a listeners.Address) bool { return a.Protocol == p })
	}
	serves := has(config.Kafka) || has(config.RocketMQ)
	if serves && !has(config.Kafka) {
		fmt.Fprintln(w, "off  Kafka: no listener; add PLAINTEXT://:9092 to listeners to enable it")
	}
	if serves && !has(config.RocketMQ) {
		fmt.Fprintln(w, "off  RocketMQ: no listener; add ROCKETMQ://:10911,NAMESRV://:9876 to listeners to enable it")
	}
	if !has(config.HTTP) {
		fmt.Fprintln(w, "off  HTTP: /healthz, /readyz and /metrics are disabled by http.enable")
	}
}

// printExamples prints example commands for a new user, using the name by which this program was invoked.
func printExamples(w io.Writer, addresses []listeners.Address) {
	var hints []string
	seen := map[config.Protocol]bool{}
	for _, a := range addresses {
		if seen[a.Protocol] || a.TLS || a.SASL || a.WebSocket { // examples would need certificates or credentials
			continue
		}
		seen[a.Protocol] = true
		switch a.Protocol {
		case config.Kafka:
			hints = append(hints,
				shell.Join(os.Args[0], "topic", "create", "hello", "--partitions", "4", "--bootstrap", a.Advertised)+
					withoutProfile(),
				// kcat's default partitioner would choose a different partition for the key than Java clients and
				// duolog produce.
				fmt.Sprintf("echo 'order-42:paid' | kcat -b %s -P -t hello -K: -X partitioner=murmur2_random",
					shell.Quote(a.Advertised)))
		case config.NameServer:
			hints = append(hints,
				fmt.Sprintf("a RocketMQ client with the name server address %s, subscribed to hello", a.Advertised))
		case config.MQTT:
			if host, port, err := net.SplitHostPort(a.Advertised); err == nil {
				hints = append(hints, fmt.Sprintf("mosquitto_sub -h %s -p %s -t 'sensors/#' -v", host, port))
			}
		case config.HTTP:
			hints = append(hints, shell.Join("curl", "http://"+a.Advertised+"/metrics"))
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

// withoutProfile returns the flag that keeps a command from using the TLS settings and login of the current profile.
func withoutProfile() string {
	if f, err := profile.ReadFile(); err == nil && f.InUse() == profile.None {
		return ""
	}
	return " --profile " + profile.None
}

func protocolLabel(a listeners.Address) string {
	switch a.Protocol {
	case config.Kafka, config.MQTT:
		label := "Kafka"
		if a.Protocol == config.MQTT {
			label = "MQTT"
		}
		if a.WebSocket {
			label += " over WebSocket"
		}
		if a.TLS {
			label += ", TLS"
		}
		if a.SASL {
			label += ", SASL"
		}
		return label
	case config.RocketMQ:
		return "RocketMQ"
	case config.NameServer:
		return "RocketMQ (routes)"
	case config.GRPC:
		return "RocketMQ gRPC, schema registry"
	case config.Registry:
		return "schema registry"
	case config.HTTP:
		if a.TLS {
			return "HTTPS: /healthz /readyz /metrics /api"
		}
		return "HTTP: /healthz /readyz /metrics /api"
	}
	return string(a.Protocol)
}
