package system

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v3"

	embedded "github.com/duolog/duolog"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// A query is a PromQL expression and its source.
type query struct{ where, expr string }

// thirdPartyQueries come from common dashboards: the kafka_exporter overview (7589), Strimzi's and Confluent's for
// Kafka's own metrics, and RocketMQ 5's native metrics.
var thirdPartyQueries = []query{
	{
		"kafka_exporter: messages",
		`sum(rate(kafka_topic_partition_current_offset{instance="$instance", topic=~"$topic"}[1m])) by (topic)`,
	},
	{
		"kafka_exporter: lag",
		`sum(kafka_consumergroup_lag{instance="$instance", topic=~"$topic"}) by (consumergroup, topic)`,
	},
	{
		"kafka_exporter: consumption",
		`sum(delta(kafka_consumergroup_current_offset{instance=~"$instance", topic=~"$topic"}[5m])/5) by (consumergroup, topic)`,
	},
	{"kafka_exporter: partitions", `sum by (topic) (kafka_topic_partitions{instance="$instance", topic=~"$topic"})`},
	{"kafka_exporter: lag of a group", `kafka_consumergroup_lag_sum{consumergroup="billing", topic="orders"}`},
	{
		"kafka_exporter: replicas",
		`sum(kafka_topic_partition_under_replicated_partition{topic=~"$topic"}) + sum(kafka_topic_partition_in_sync_replica) by (partition)`,
	},
	{"kafka_exporter: cluster", `kafka_brokers + sum(kafka_consumergroup_members) by (consumergroup)`},
	{
		"Strimzi: traffic",
		`sum(irate(kafka_server_brokertopicmetrics_bytesin_total{topic=~"$topic", topic!=""}[5m])) by (topic)`,
	},
	{"Strimzi: traffic out", `sum(irate(kafka_server_brokertopicmetrics_bytesout_total{topic!=""}[5m])) by (topic)`},
	{"Strimzi: messages", `sum(irate(kafka_server_brokertopicmetrics_messagesin_total{topic!=""}[5m])) by (topic)`},
	{
		"Strimzi: replicas",
		`sum(kafka_server_replicamanager_underreplicatedpartitions) + sum(kafka_server_replicamanager_partitioncount)`,
	},
	{
		"Strimzi: controller",
		`sum(kafka_controller_kafkacontroller_activecontrollercount) + sum(kafka_controller_kafkacontroller_offlinepartitionscount)`,
	},
	{"Strimzi: log size", `sum(kafka_log_log_size{topic=~"$topic", partition=~"$partition"}) by (topic)`},
	{
		"Kafka: compaction",
		`max(kafka_log_logcleanermanager_max_dirty_percent) + max(kafka_log_logcleanermanager_time_since_last_run_ms) + sum(kafka_log_logcleanermanager_uncleanable_partitions_count)`,
	},
	{
		"Kafka: request time",
		`max by (request) (kafka_network_requestmetrics_totaltimems{request=~"Produce|FetchConsumer", quantile="0.99"})`,
	},
	{"RocketMQ: messages in", `sum(rate(rocketmq_messages_in_total[1m])) by (cluster, node_id, topic)`},
	{
		"RocketMQ: messages out",
		`sum(rate(rocketmq_messages_out_total[1m])) by (cluster, node_id, topic, consumer_group)`,
	},
	{
		"RocketMQ: throughput",
		`sum(rate(rocketmq_throughput_in_total[1m])) + sum(rate(rocketmq_throughput_out_total[1m])) by (node_id)`,
	},
	{"RocketMQ: lag", `sum(rocketmq_consumer_lag_messages) by (cluster, topic, consumer_group)`},
	{"RocketMQ: lag in time", `max(rocketmq_consumer_lag_latency_milliseconds) by (cluster, topic, consumer_group)`},
	{
		"RocketMQ: requests",
		`sum by (le, request_code) (rate(rocketmq_rpc_latency_milliseconds_bucket{protocol_type="remoting"}[1m]))`,
	},
}

func TestQueriedMetricsExist(t *testing.T) {
	t.Parallel()
	b := embedded.Start(t)
	useBoth(t, b)
	shown := scrape(t, b)
	// These have rows only while there is a problem. The tests of package broker check them.
	for _, name := range []string{
		"duolog_remote_lost_offsets", "duolog_remote_damaged_offsets", "duolog_remote_uploads_stopped",
	} {
		shown[name] = nil
	}
	queries := slices.Concat(thirdPartyQueries, dashboardQueries(t), alerts(t))
	if len(queries) < 60 {
		t.Fatalf("only %d queries were found", len(queries))
	}
	for _, q := range queries {
		for _, complaint := range missing(q.expr, shown) {
			t.Errorf("%s: %s\n\t%s", q.where, complaint, q.expr)
		}
	}
}

// TestMissingMetricsDetected verifies that the check above can fail.
func TestMissingMetricsDetected(t *testing.T) {
	t.Parallel()
	shown := map[string]map[string]bool{"duolog_a_total": {"topic": true}, "duolog_b": {}}
	for expr, want := range map[string]int{
		`sum by (topic) (rate(duolog_a_total{topic="x", instance=~"$instance"}[5m])) / 2`: 0,
		`duolog_a_total + duolog_c_total`:                                                 1,
		`sum(duolog_b) by (group)`:                                                        1,
		`duolog_a_total{topic="x"} + duolog_b{group!="x"}`:                                1,
	} {
		if got := missing(expr, shown); len(got) != want {
			t.Errorf("%s: %v", expr, got)
		}
	}
}

var (
	nameAndLabels = regexp.MustCompile(`\b((?:duolog|kafka|rocketmq|process|go)_[a-z0-9_]+)(\{[^}]*\})?`)
	matcher       = regexp.MustCompile(`([a-z_]+) *(?:=~|!~|!=|=) *"`)
	grouping      = regexp.MustCompile(`\bby *\(([^)]*)\)`)
)

// fromPrometheus are labels that a scrape adds.
var fromPrometheus = []string{"instance", "job"}

// missing returns the metrics and labels of an expression that are not exported.
func missing(expr string, shown map[string]map[string]bool) (complaints []string) {
	labels := map[string]bool{}
	for _, found := range nameAndLabels.FindAllStringSubmatch(expr, -1) {
		has, ok := shown[found[1]]
		if !ok {
			complaints = append(complaints, "there is no metric "+found[1])
			continue
		}
		for label := range has {
			labels[label] = true
		}
		for _, m := range matcher.FindAllStringSubmatch(found[2], -1) {
			if !has[m[1]] && !slices.Contains(fromPrometheus, m[1]) {
				complaints = append(complaints, found[1]+" has no label "+m[1])
			}
		}
	}
	for _, by := range grouping.FindAllStringSubmatch(expr, -1) {
		for _, label := range strings.Split(by[1], ",") {
			label = strings.TrimSpace(label)
			if len(complaints) == 0 && !labels[label] &&
				!slices.Contains(fromPrometheus, label) {
				complaints = append(complaints, "nothing has the label "+label)
			}
		}
	}
	return complaints
}

// useBoth produces and consumes over both protocols, leaving one lagging group for each.
func useBoth(t *testing.T, b *embedded.Broker) {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	kafka := connect(t, []string{b.Kafka()}, kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	write := func() {
		must.OK(t, kafka.ProduceSync(ctx, &kgo.Record{Topic: "orders", Key: []byte("42"), Value: []byte("paid")}).
			FirstErr())
	}
	write()
	if fetches := kafka.PollFetches(ctx); fetches.NumRecords() == 0 {
		t.Fatal(fetches.Errors())
	}
	must.OK(t, kafka.CommitUncommittedOffsets(ctx))
	write()
	rocketmq, err := client.Dial(ctx, b.NameServer())
	must.OK(t, err)
	defer func() { _ = rocketmq.Close() }() // read-only
	queues, err := rocketmq.Queues(ctx, "orders")
	must.OK(t, err)
	found := 0
	for _, q := range queues {
		page, err := rocketmq.Pull(ctx, q, client.PullOptions{Max: 32})
		must.OK(t, err)
		found += len(page.Messages)
	}
	if found != 2 {
		t.Fatalf("%d messages, want 2", found)
	}
}

// scrape returns the labels of every metric that the broker exports.
func scrape(t *testing.T, b *embedded.Broker) map[string]map[string]bool {
	response, err := http.Get("http://" + b.HTTP() + "/metrics")
	must.OK(t, err)
	defer func() { _ = response.Body.Close() }() // read-only
	shown := map[string]map[string]bool{}
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		line := lines.Text()
		if strings.HasPrefix(line, "#") {
			continue
		}
		name, rest, _ := strings.Cut(strings.Split(line, " ")[0], "{")
		if shown[name] == nil {
			shown[name] = map[string]bool{}
		}
		for _, m := range matcher.FindAllStringSubmatch("{"+rest, -1) {
			shown[name][m[1]] = true
		}
	}
	must.OK(t, lines.Err())
	return shown
}

const grafana = "../../docker/grafana"

// dashboardQueries returns the queries of the bundled dashboards' panels and variables.
func dashboardQueries(t *testing.T) (queries []query) {
	files, err := filepath.Glob(filepath.Join(grafana, "*.json"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no boards: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		must.OK(t, err)
		var board struct {
			Title  string
			Panels []struct {
				Title   string
				Targets []struct{ Expr string }
			}
			Templating struct {
				List []struct {
					Name, Type string
					Query      string
				}
			}
		}
		if err := json.Unmarshal(text, &board); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		for _, p := range board.Panels {
			for _, target := range p.Targets {
				queries = append(queries, query{board.Title + ": " + p.Title, target.Expr})
			}
		}
		for _, v := range board.Templating.List {
			if v.Type == "query" {
				queries = append(queries, query{board.Title + ": variable " + v.Name, v.Query})
			}
		}
	}
	return queries
}

// alerts returns the expressions of the bundled alert rules, and checks each rule's annotations.
func alerts(t *testing.T) (queries []query) {
	text, err := os.ReadFile(filepath.Join(grafana, "alerts.yaml"))
	must.OK(t, err)
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations map[string]string
			}
		}
	}
	must.OK(t, yaml.Unmarshal(text, &file))
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			if err := checkAnnotations(rule.Annotations); err != nil {
				t.Errorf("alert %s: %v", rule.Alert, err)
			}
			queries = append(queries, query{"alert " + rule.Alert, rule.Expr})
		}
	}
	return queries
}

// checkAnnotations checks that an alert has its texts and that its runbook section exists.
func checkAnnotations(annotations map[string]string) error {
	var missing []error
	for _, key := range []string{"summary", "description"} {
		if annotations[key] == "" {
			missing = append(missing, fmt.Errorf("says nothing under %s", key))
		}
	}
	page, anchor, _ := strings.Cut(annotations["runbook"], "#")
	text, err := os.ReadFile(filepath.Join(grafana, "..", "..", page))
	if err != nil ||
		!strings.Contains(strings.ToLower(string(text)), "\n## "+strings.ReplaceAll(anchor, "-", " ")+"\n") {
		missing = append(missing, fmt.Errorf("links to no runbook: %q", annotations["runbook"]))
	}
	return errors.Join(missing...)
}
