package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/workload"
	"github.com/duolog/duolog/protocol/mqtt"
)

// benchMQTTFlags holds the flags of the MQTT workloads that need conversion.
type benchMQTTFlags struct {
	version string
	qos     int
}

// mqttCommand is command for an MQTT workload. clients describes --clients.
func (b *benchFlags) mqttCommand(
	cmd *cobra.Command, clients string,
	make func(context.Context, workload.Options, *workload.Progress) (workload.Result, error),
) *cobra.Command {
	b.mqtt = &benchMQTTFlags{}
	b.Topics = 1
	b.Queues = 1
	b.MQTT.Members = 1
	f := cmd.Flags()
	f.StringVarP(&b.protocol, "protocol", "p", "mqtt", "only mqtt")
	f.StringVarP(&b.Address, "bootstrap", "b", "",
		"address of an MQTT broker, or of any listener of a duolog node"+cli.LocalByDefault)
	f.StringSliceVar(&b.MQTT.Addresses, "addresses", nil, "MQTT listeners to spread the connections over, instead of "+
		"--bootstrap; one address allows about 28,000 connections")
	f.StringVar(&b.Topic, "topic", "bench", "first levels of the MQTT topic names")
	f.IntVar(&b.Clients, "clients", 1000, clients)
	f.StringVar(&b.mqtt.version, "mqtt-version", "5", "3.1.1 or 5")
	f.IntVar(&b.mqtt.qos, "qos", 1, "QoS of messages and subscriptions: 0, 1 or 2")
	f.BoolVar(&b.MQTT.Persistent, "persistent", false, "use persistent sessions, which are deleted afterwards")
	return b.finishCommand(cmd, make)
}

// addPublisherFlags adds the flags of the MQTT workloads that publish.
func (b *benchFlags) addPublisherFlags(cmd *cobra.Command, inFlight int) {
	f := cmd.Flags()
	f.IntVar(&b.InFlight, "in-flight", inFlight,
		"maximum messages per publisher that are not yet both acknowledged and delivered")
	f.IntVar(&b.Size, "size", 128, "payload size in bytes; at least 16")
	f.DurationVar(&b.Time, "time", 10*time.Second, "how long to publish")
	f.Int64Var(&b.Records, "records", 0, "maximum total number of messages; 0 means no limit other than --time")
	f.Float64Var(&b.Rate, "rate", 0,
		"total messages per second, with latency measured from the scheduled send time; 0 means unlimited")
}

func benchPairs() *cobra.Command {
	b := &benchFlags{}
	cmd := b.mqttCommand(&cobra.Command{
		Use: "pairs", Short: "MQTT: run pairs of one publisher and one subscriber, and report rate and latency",
		Example: "  duolog bench pairs -p mqtt --clients 1000\n  duolog bench pairs --topics 100000 --wildcards",
	}, "number of pairs", workload.Pairs)
	b.addPublisherFlags(cmd, 1)
	cmd.Flags().IntVar(&b.Topics, "topics", 1,
		"total number of topic names, each with its own subscription; at least one per pair is used")
	cmd.Flags().BoolVar(&b.MQTT.Wildcards, "wildcards", false, "subscribe with filters that end in +")
	return cmd
}

func benchFanOut() *cobra.Command {
	b := &benchFlags{}
	cmd := b.mqttCommand(&cobra.Command{
		Use: "fanout", Short: "MQTT: deliver each message of one publisher to many subscribers, and count deliveries",
		Example: "  duolog bench fanout -p mqtt --clients 1000 --qos 0",
	}, "number of subscribers", workload.FanOut)
	b.addPublisherFlags(cmd, 16)
	return cmd
}

func benchFanIn() *cobra.Command {
	b := &benchFlags{}
	cmd := b.mqttCommand(&cobra.Command{
		Use: "fanin", Short: "MQTT: deliver the messages of many publishers to one shared subscription",
		Example: "  duolog bench fanin -p mqtt --clients 1000 --members 10",
	}, "number of publishers", workload.FanIn)
	b.addPublisherFlags(cmd, 1)
	cmd.Flags().IntVar(&b.MQTT.Members, "members", 10, "number of members of the shared subscription")
	return cmd
}

func benchIdle() *cobra.Command {
	b := &benchFlags{}
	cmd := b.mqttCommand(&cobra.Command{
		Use: "idle", Short: "MQTT: hold idle connections with one subscription each, and report the connection rate",
		Example: "  duolog bench idle -p mqtt --clients 10000 --time 1m",
	}, "number of connections", workload.Idle)
	cmd.Flags().DurationVar(&b.Time, "time", 10*time.Second, "how long to hold the connections")
	return cmd
}

// checkMQTT is check for an MQTT workload.
func (b *benchFlags) checkMQTT() error {
	versions := map[string]mqtt.Version{"3.1.1": mqtt.V311, "5": mqtt.V5, "5.0": mqtt.V5}
	b.MQTT.Version, b.MQTT.QoS = versions[b.mqtt.version], byte(b.mqtt.qos)
	switch {
	case b.Protocol != workload.MQTT:
		return fmt.Errorf("%w: invalid --protocol %q; this workload requires mqtt", admin.ErrUsage, b.protocol)
	case b.MQTT.Version == 0:
		return fmt.Errorf("%w: invalid --mqtt-version %q; use 3.1.1 or 5", admin.ErrUsage, b.mqtt.version)
	case b.MQTT.Persistent && b.MQTT.Version != mqtt.V5:
		return fmt.Errorf("%w: --persistent requires --mqtt-version 5, whose sessions expire", admin.ErrUsage)
	case !mqtt.ValidName(b.Topic) || len(b.Topic) > 1000:
		return fmt.Errorf("%w: --topic must be an MQTT topic name of 1 to 1000 bytes, without + and #", admin.ErrUsage)
	case b.mqtt.qos < 0 || b.mqtt.qos > 2:
		return fmt.Errorf("%w: --qos is %d, must be 0, 1 or 2", admin.ErrUsage, b.mqtt.qos)
	case int64(b.Size)*int64(b.Clients) > 1<<30:
		return fmt.Errorf("%w: --size times --clients exceeds 1 GiB", admin.ErrUsage)
	}
	return cli.CheckBounds([]cli.Bound{
		{Flag: "clients", Value: b.Clients, Max: 1_000_000}, {Flag: "topics", Value: b.Topics, Max: 10_000_000},
		{Flag: "members", Value: b.MQTT.Members, Max: 10_000},
		{Flag: "size", Value: max(b.Size, 1), Max: 32 << 20},
		{Flag: "in-flight", Value: max(b.InFlight, 1), Max: 1<<16 - 1},
	})
}
