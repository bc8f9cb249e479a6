package settings

import (
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/spf13/pflag"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/profile"
	"github.com/duolog/duolog/internal/testing/must"
)

// load reads settings as `duolog start` does, with files in memory.
func load(t *testing.T, files map[string]string, environ []string, args ...string) (config.Options, error) {
	t.Helper()
	flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
	AddFlags(flags)
	must.OK(t, flags.Parse(args))
	name := flags.Lookup("config").Value.String()
	text, ok := files[name]
	if name != "" && !ok {
		t.Fatalf("the test has no file %s", name)
	}
	return Load(name, []byte(text), flags, environ)
}

func TestDefaultsAreValid(t *testing.T) {
	o, err := load(t, nil, nil)
	if err != nil || len(o.Notes) > 0 {
		t.Fatal(o.Notes, err)
	}
	if len(o.Listeners) != 6 || o.DataDir != "data" || o.Topics.Partitions != 1 || o.Topics.Queues != 8 ||
		o.Storage.AsyncFlush || o.Kafka.NoAutoCreate {
		t.Errorf("defaults are %+v", o)
	}
}

func TestGroupSettings(t *testing.T) {
	o, err := load(t,
		map[string]string{"p": "group.initial.rebalance.delay.ms=0\noffsets.retention.minutes=90\ngroup.max.size=3"},
		[]string{"KAFKA_OFFSET_METADATA_MAX_BYTES=9", "KAFKA_DELETE_TOPIC_ENABLE=false"}, "--config=p",
		"--group-min-session-timeout-ms=100")
	must.OK(t, err)
	g := o.Kafka.Groups
	if g.InitialRebalanceDelay >= 0 || g.OffsetRetention != 90*time.Minute || g.MaxMembers != 3 ||
		o.Kafka.MaxOffsetMetadata != 9 || !o.Kafka.NoDeleteTopics ||
		g.MinSessionTimeout != 100*time.Millisecond || g.MaxSessionTimeout != 30*time.Minute ||
		g.RetentionInterval != 10*time.Minute {
		t.Errorf("%+v, %+v", g, o)
	}
}

// settingOf returns the resulting value of a setting.
func settingOf(t *testing.T, o *config.Options, name string) string {
	t.Helper()
	s, _, ok := config.FindSetting(name)
	if !ok {
		t.Fatalf("there is no setting %s", name)
	}
	return s.Of(o)
}

func TestSettingSources(t *testing.T) {
	properties := map[string]string{"server.properties": "num.partitions=7\nnode.id = 3\nlog.dirs: /from/file\n"}
	env := []string{
		"KAFKA_NUM_PARTITIONS=7", "DUOLOG_GROUP_MAX_SIZE=4", "PATH=/bin", "DUOLOG_FALLBACK_DATA_DIR=/data",
		"DUOLOG_FALLBACK_FLUSH=async",
	}
	tests := []struct {
		name  string
		files map[string]string
		env   []string
		args  []string
		key   string
		want  string
	}{
		{"default", nil, nil, nil, "num.partitions", "1"},
		{"file", properties, nil, []string{"--config", "server.properties"}, "num.partitions", "7"},
		{"alias in a file", properties, nil, []string{"--config", "server.properties"}, "data.dir", "/from/file"},
		{
			"twice the same", properties, env, []string{"--config", "server.properties", "--num-partitions=7"},
			"num.partitions", "7",
		},
		{"own prefix", properties, env, []string{"--config", "server.properties"}, "group.max.size", "4"},
		{"flag", properties, env, []string{"--log-level=debug"}, "log.level", "debug"},
		{"flag without a value", nil, nil, []string{"--http-profile-enable"}, "http.profile.enable", "true"},
		{"an image's default", nil, env, nil, "data.dir", "/data"},
		{
			"over an image's default", properties, env, []string{"--config", "server.properties", "--flush=sync"},
			"data.dir", "/from/file",
		},
		{"a flag over an image's default", nil, env, []string{"--flush=sync"}, "flush", "sync"},
		{
			"yaml, dotted", map[string]string{"a.yaml": "num.partitions: 5"}, nil, []string{"--config", "a.yaml"},
			"num.partitions", "5",
		},
		{
			"yaml, nested", map[string]string{"a.yaml": "num:\n  partitions: 5"}, nil, []string{"--config", "a.yaml"},
			"num.partitions", "5",
		},
		{"yaml, list", map[string]string{"a.yml": "listeners:\n  - PLAINTEXT://:1\n  - HTTP://:2"}, nil,
			[]string{"--config", "a.yml"},
			"listeners", "PLAINTEXT://:1,HTTP://:2"},
		{
			"toml", map[string]string{"a.toml": "num.partitions = 5"}, nil, []string{"--config", "a.toml"},
			"num.partitions", "5",
		},
		{
			"json", map[string]string{"a.json": `{"flush":"async"}`}, nil, []string{"--config", "a.json"}, "flush",
			"async",
		},
		{
			"hours", map[string]string{"broker.conf": "fileReservedTime=48"}, nil, []string{"--config", "broker.conf"},
			"log.retention.ms", "172800000",
		},
		{
			"for ever in hours", map[string]string{"p": "log.retention.hours=-1"}, nil, []string{"--config", "p"},
			"log.retention.ms", "-1",
		},
		{
			"not at all", map[string]string{"p": "log.retention.ms=0"}, nil, []string{"--config", "p"},
			"log.retention.ms", "0",
		},
		{
			"the node of old files", map[string]string{"p": "broker.id=0"}, nil, []string{"--config", "p"}, "node.id",
			"0",
		},
		{
			"no sessions", nil, nil, []string{"--max-incremental-fetch-session-cache-slots=0"},
			"max.incremental.fetch.session.cache.slots", "0",
		},
		{"folded case", map[string]string{"broker.conf": "AUTOCREATETOPICENABLE=FALSE"}, nil,
			[]string{"--config", "broker.conf"},
			"rocketmq.auto.create.topics.enable", "false"},
		{
			"RocketMQ's word", map[string]string{"broker.conf": "flushDiskType=ASYNC_FLUSH"}, nil,
			[]string{"--config", "broker.conf"}, "flush", "async",
		},
		{"RocketMQ's port", map[string]string{"broker.conf": "listenPort=20911"}, nil,
			[]string{"--config", "broker.conf"}, "listeners",
			"PLAINTEXT://127.0.0.1:9092,ROCKETMQ://127.0.0.1:20911,NAMESRV://127.0.0.1:9876," +
				"GRPC://127.0.0.1:8081,MQTT://127.0.0.1:1883,HTTP://127.0.0.1:8080"},
		{
			"folded case in yaml", map[string]string{"a.yaml": "brokerIP1: 10.1.2.3"}, nil,
			[]string{"--config", "a.yaml"}, "rocketmq.advertised.host", "10.1.2.3",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			o, err := load(t, test.files, test.env, test.args...)
			must.OK(t, err)
			if got := settingOf(t, &o, test.key); got != test.want {
				t.Errorf("%s is %q, want %q", test.key, got, test.want)
			}
		})
	}
}

func TestSettingErrors(t *testing.T) {
	tests := []struct {
		name, file, text string
		env, args        []string
		want             []string
	}{
		{name: "unknown key", file: "p", text: "node.id=1\n\n# c\n\n\n\nadvertised.listner=x",
			want: []string{`unknown key "advertised.listner"`, `nearest "advertised.listeners"`, "(line 7)"}},
		{
			name: "unknown yaml key", file: "p.yaml", text: "num:\n  partition: 3",
			want: []string{`"num.partition"`, `nearest "num.partitions"`, "(line 2)"},
		},
		{name: "nothing near", file: "p", text: "x=1", want: []string{`unknown key "x"`}},
		{
			name: "unknown variable", env: []string{"DUOLOG_LISTENER=x"},
			want: []string{`"DUOLOG_LISTENER"`, `nearest "DUOLOG_LISTENERS"`},
		},
		{
			name: "misspelled variable", env: []string{"KAFKA_ADVERTISED_LISTNERS=x"},
			want: []string{`nearest "KAFKA_ADVERTISED_LISTENERS"`},
		},
		{
			name: "near to one that is not needed", file: "p", text: "offsets.retention.minute=5",
			want: []string{`nearest "offsets.retention.minutes"`},
		},
		{
			name: "twice", file: "p", text: "log.dirs=/a\ndata.dir=/b",
			want: []string{"log.dirs is /a in p (line 1)", "data.dir is /b in p (line 2)", "conflicting values"},
		},
		{name: "twice, in file and environment", file: "p", text: "num.partitions=7",
			env:  []string{"DUOLOG_NUM_PARTITIONS=8"},
			want: []string{"7 in p (line 1)", "8 in environment variable DUOLOG_NUM_PARTITIONS"}},
		{name: "twice, in environment and flag", env: []string{"KAFKA_NUM_PARTITIONS=8"},
			args: []string{"--num-partitions=9"},
			want: []string{"8 in environment variable KAFKA_NUM_PARTITIONS", "9 in flag --num-partitions"}},
		{
			name: "two ports", file: "p", text: "listenPort=1\nlisteners=ROCKETMQ://:2",
			want: []string{"listenPort, p (line 1)", "p (line 2)", "set it only once"},
		},
		{
			name: "twice in two units", file: "p", text: "fileReservedTime=1\nlog.retention.ms=5",
			want: []string{"conflicting values"},
		},
		{
			name: "no number", file: "p", text: "num.partitions=four",
			want: []string{"num.partitions, p (line 1)", `"four" is not an integer`},
		},
		{
			name: "no truth", env: []string{"KAFKA_AUTO_CREATE_TOPICS_ENABLE=perhaps"},
			want: []string{"neither true nor false"},
		},
		{name: "too large", file: "p", text: "log.retention.hours=9223372036854775807", want: []string{"too large"}},
		{
			name: "out of range", args: []string{"--num-partitions=0"},
			want: []string{"num.partitions, flag --num-partitions", "0 is not allowed; allowed values: 1 to"},
		},
		{
			name: "no choice", args: []string{"--flush=never"},
			want: []string{"flag --flush", `"never" is not allowed`, "sync, async"},
		},
		{
			name: "no role", args: []string{"--process-roles=brokr"},
			want: []string{"flag --process-roles", `"brokr" is not allowed`},
		},
		{name: "a broker that votes", file: "p",
			text: "process.roles=broker\ncontroller.quorum.voters=1@h:1\nlisteners=PLAINTEXT://:2,CONTROLLER://:1",
			want: []string{"lists this node (1): a broker cannot vote"}},
		{
			name: "a broker without controllers", args: []string{"--process-roles=broker"},
			want: []string{"controller.quorum.voters lists no controllers"},
		},
		{
			name: "a controller with clients", args: []string{"--process-roles=controller"},
			want: []string{"listener PLAINTEXT is a client listener"},
		},
		{
			name: "unreachable controller", args: []string{"--process-roles=controller", "--listeners=HTTP://:1"},
			want: []string{"listeners has no CONTROLLER listener"},
		},
		{name: "broken yaml", file: "p.yaml", text: "a: [", want: []string{"p.yaml"}},
		{
			name: "tabs in yaml", file: "p.yaml", text: "num:\n\tpartitions: 5",
			want: []string{"line 2 starts with a tab"},
		},
		{
			name: "two documents", file: "p.yaml", text: "num.partitions: 5\n---\nnode.id: 1",
			want: []string{"line 2: multiple YAML documents"},
		},
		{name: "no keys", file: "p.yaml", text: "num.partitions=5", want: []string{"line 1: expected a key"}},
		{
			name: "keys in a list", file: "p.yaml", text: "listeners:\n- name: PLAINTEXT",
			want: []string{"listeners: a list"},
		},
		{
			name: "anchors that lead to themselves", file: "p.yaml", text: "a: &a [*a]",
			want: []string{"contains itself"},
		},
		{name: "broken json", file: "p.json", text: "{\"num.partitions\": 5,\n}", want: []string{"p.json", "line 2"}},
		{name: "cut json", file: "p.json", text: "{\"num.partitions\": 5,", want: []string{"the JSON is incomplete"}},
		{
			name: "twice in json", file: "p.json", text: "{\"node.id\": 5,\n\"node.id\": 6}",
			want: []string{`line 2: duplicate field "node.id"`},
		},
		{
			name: "a legacy code page", file: "p", text: "\ncluster.name=caf\xe9",
			want: []string{"cluster.name, p (line 2)", "not valid UTF-8"},
		},
		{
			name: "a legacy code page in json", file: "p.json", text: "{\"cluster.name\": \"caf\xe9\"}",
			want: []string{"cluster.name, p.json (line 1)", "not valid UTF-8"},
		},
		{
			name: "a legacy code page in the environment", env: []string{"KAFKA_BROKER_RACK=z\xfcri"},
			want: []string{"KAFKA_BROKER_RACK", "not valid UTF-8"},
		},
		{
			name: "a path of Windows", file: "p", text: `log.dirs=C:\kafka\logs`,
			want: []string{"log.dirs, p (line 1)", "Windows path"},
		},
		{name: "half a number", file: "p.yaml", text: "num.partitions: 1.5", want: []string{`"1.5" is not an integer`}},
		{name: "broken escape", file: "p", text: `a=\u12`, want: []string{"line 1", "incomplete"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			files, args := map[string]string{}, test.args
			if test.file != "" {
				files[test.file] = test.text
				args = append(args, "--config", test.file)
			}
			_, err := load(t, files, test.env, args...)
			if err == nil {
				t.Fatal("no error")
			}
			for _, part := range test.want {
				if !strings.Contains(err.Error(), part) {
					t.Errorf("%q does not say %q", err, part)
				}
			}
		})
	}
}

// TestKafkaOnlyVariables checks that a Kafka-only setting is treated the same in the environment as in a file.
func TestKafkaOnlyVariables(t *testing.T) {
	for variable, want := range map[string]string{"KAFKA_AUTHORIZER_CLASS_NAME=a.B": "not supported",
		"KAFKA_SASL_ENABLED_MECHANISMS=GSSAPI": "not supported",
		"KAFKA_SUPER_USERS=User:a":             "authorizer.class.name is not"} {
		if _, err := load(t, nil, []string{variable}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", variable, err)
		}
	}
	const ofListener = "KAFKA_LISTENER_NAME_CLIENT_SSL_KEYSTORE_LOCATION=a"
	if _, err := load(t, nil, []string{ofListener}); err == nil || !strings.Contains(err.Error(), "unknown listener") {
		t.Errorf("%s: %v", ofListener, err)
	}
	if o, err := load(t, nil, []string{ofListener, "KAFKA_LISTENERS=CLIENT://:1",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SSL"}); err != nil || o.Listeners[0].OwnTLS.Keystore != "a" {
		t.Errorf("%s: %+v, %v", ofListener, o.Listeners, err)
	}
	o, err := load(t, map[string]string{"p": "num.io.threads=8"},
		[]string{"KAFKA_HEAP_OPTS=-Xmx1g", "KAFKA_MIN_INSYNC_REPLICAS=2"}, "--config", "p")
	if err != nil || len(o.Notes) != 2 || !strings.Contains(o.Notes[0].Text, "min.insync.replicas") ||
		!strings.Contains(o.Notes[1].Text, "KAFKA_HEAP_OPTS, num.io.threads") {
		t.Errorf("%v, %v", o.Notes, err)
	}
}

// TestFileEncodingsAndFormats checks that every encoding and format of a file yields the same settings or a clear
// error.
func TestFileEncodingsAndFormats(t *testing.T) {
	const properties = "# données\nnum.partitions=5\nlog.retention.ms=604800000\nbroker.rack=züri\n"
	wide := func(text string) string {
		var b strings.Builder
		for _, u := range utf16.Encode([]rune(text)) {
			b.Write([]byte{byte(u), byte(u >> 8)})
		}
		return b.String()
	}
	for _, test := range []struct{ name, file, text string }{
		{"as it is", "server.properties", properties},
		{"a byte-order mark", "server.properties", "\xef\xbb\xbf" + strings.TrimPrefix(properties, "# données\n")},
		{"UTF-16", "server.properties", "\xff\xfe" + wide(properties)},
		{"UTF-16 without a mark", "server.properties", wide(properties)},
		{"old Macs", "server.properties", strings.ReplaceAll(properties, "\n", "\r")},
		{"a code page in a comment", "server.properties", strings.ReplaceAll(properties, "données", "donn\xe9es")},
		{"quotes", "server.properties", "num.partitions=\"5\"\nlog.retention.ms='604800000'\nbroker.rack=“züri”"},
		{
			"blanks that are none", "server.properties",
			"\u00a0num.partitions\u3000=\u00a05\u00a0\nlog.retention.ms=\u200b604800000\nbroker.rack=\u202azüri\u202c",
		},
		{"no ending", "settings", properties},
		{"an ending of its own", "server.properties.bak", properties},
		{"escapes", "broker.conf", strings.ReplaceAll(properties, "ü", `\u00fc`)},
		{"capitals", "NODE.YAML", "num.partitions: 5\nlog.retention.ms: 604800000\nbroker.rack: züri"},
		{"nested", "node.yml.txt", "num:\n  partitions: 5\nlog: {retention: {ms: 604_800_000}}\nbroker.rack: züri"},
		{
			"merged keys", "node.yaml",
			"<<: {num.partitions: 5, broker.rack: elsewhere}\nlog.retention.ms: 604800000\nbroker.rack: züri",
		},
		{
			"YAML without an ending", "settings",
			"---\nnum.partitions: '5'\nlog:\n  retention.ms: 6.048e+08\nbroker.rack: züri\n",
		},
		{
			"JSON", "NODE.JSON",
			`{"num": {"partitions": "5"}, "log.retention.ms": 604800000, "broker.rack": "z\u00fcri"}`,
		},
		{
			"JSON of a tool that rounds", "settings",
			`{"num.partitions": 5.0, "log.retention.ms": 6.048e+08, "broker.rack": "züri", "cluster.id": null}`,
		},
		{"TOML", "node.Toml", "log.retention.ms = 6.048e+08\r\nbroker.rack = 'züri'\r\n[num]\r\npartitions = 5\r\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			o, err := load(t, map[string]string{test.file: test.text}, nil, "--config", test.file)
			must.OK(t, err)
			for name, want := range map[string]string{"num.partitions": "5", "log.retention.ms": "604800000",
				"broker.rack": "züri"} {
				if got := settingOf(t, &o, name); got != want {
					t.Errorf("%s is %q, want %q", name, got, want)
				}
			}
		})
	}
}

// TestFileWarnings checks that suspicious values cause a warning but are applied.
func TestFileWarnings(t *testing.T) {
	for text, want := range map[string]string{
		"cluster.name=shop # ours": `value "shop # ours" appears to contain a comment`,
	} {
		if o, err := load(t, map[string]string{"p": text}, nil, "--config=p"); err != nil || len(o.Notes) != 1 ||
			!strings.Contains(o.Notes[0].Text, want) {
			t.Errorf("%q: %v, %v", text, o.Notes, err)
		}
	}
}

// TestServiceVariablesAreIgnored checks that Kubernetes service and Docker link variables are never read as settings.
func TestServiceVariablesAreIgnored(t *testing.T) {
	var environ []string
	for _, service := range []string{"DUOLOG", "DUOLOG_ROCKETMQ", "DUOLOG_NODE_1", "KAFKA", "KAFKA_BROKER"} {
		for _, v := range []string{"_SERVICE_HOST=10.96.0.7", "_SERVICE_PORT=9092", "_SERVICE_PORT_KAFKA_CLIENTS=9092",
			"_PORT=tcp://10.96.0.7:9092",
			"_PORT_9092_TCP=tcp://10.96.0.7:9092", "_PORT_9092_TCP_PROTO=tcp", "_PORT_9092_TCP_PORT=9092",
			"_PORT_53_UDP_ADDR=10.96.0.7",
			"_NAME=/shop/duolog", "_ENV_DUOLOG_FALLBACK_DATA_DIR=/data"} {
			environ = append(environ, service+v)
		}
	}
	if o, err := load(t, nil, environ); err != nil || len(o.Given)+len(o.Notes) > 0 {
		t.Errorf("%v, %v, %v", o.Given, o.Notes, err)
	}
	o, err := load(t, nil, []string{"DUOLOG_ROCKETMQ_PORT=10999"})
	if err != nil || settingOf(t, &o, "rocketmq.port") != "10999" {
		t.Errorf("the setting of that name: %v, %v", o.Given, err)
	}
	if _, err := load(t, nil, []string{"DUOLOG_SERVICE_HOSTS=10.96.0.7"}); err == nil {
		t.Error("a name that only looks like one of theirs is taken")
	}
}

// TestUnknownTimeZoneWarning checks the warning for an unknown TZ, for which Go silently uses UTC.
func TestUnknownTimeZoneWarning(t *testing.T) {
	for zone, warnings := range map[string]int{"": 0, "UTC": 0, "Asia/Kolkata": 0, "Asia/Calcuta": 1} {
		o, err := load(t, nil, []string{"TZ=" + zone})
		if err != nil || len(o.Notes) != warnings {
			t.Errorf("%q: %v, %v", zone, o.Notes, err)
		}
	}
}

// TestKafkaImageVariables checks that the environment variables of Kafka's container images are accepted.
func TestKafkaImageVariables(t *testing.T) {
	for _, test := range []struct{ variables, name, want string }{
		{"KAFKA_CFG_LOG_RETENTION_HOURS=48", "log.retention.ms", "172800000"},
		{"KAFKA_CFG_NODE_ID=0 KAFKA_CFG_PROCESS_ROLES=controller,broker KAFKA_KRAFT_CLUSTER_ID=abc", "node.id", "0"},
		{"KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@kafka:9093 " +
			"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT " +
			"KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER " +
			"ALLOW_PLAINTEXT_LISTENER=yes KAFKA_ENABLE_KRAFT=yes", "listeners",
			"PLAINTEXT://:9092,CONTROLLER://:9093,HTTP://127.0.0.1:8080"},
		{
			"KAFKA_HEAP_OPTS=-Xmx1g KAFKA_OPTS= KAFKA_JMX_PORT=9101 KAFKA_NODE_ID=7 KAFKA_SASL_USERNAME=app " +
				"KAFKA_SECURITY_PROTOCOL=SASL_SSL", "node.id", "7",
		},
		{`KAFKA_NUM_PARTITIONS="3" KAFKA_LOG_DIRS= KAFKA_LOG_RETENTION_MS=`, "num.partitions", "3"},
		{"KAFKA_LISTENERS=PLAINTEXT://:1,CONTROLLER://:2 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SSL " +
			"KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=",
			"ssl.endpoint.identification.algorithm", ""},
	} {
		o, err := load(t, nil, strings.Fields(test.variables))
		if err != nil {
			t.Errorf("%s: %v", test.variables, err)
		} else if got := settingOf(t, &o, test.name); got != test.want {
			t.Errorf("%s: %s is %q", test.variables, test.name, got)
		}
	}
	for variable, want := range map[string]string{
		"KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN": "no listener requires authentication",
		"KAFKA_CFG_NUM_PARTITION=3":               `nearest "KAFKA_CFG_NUM_PARTITIONS"`,
	} {
		if _, err := load(t, nil, []string{variable}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", variable, err)
		}
	}
}

func TestEnvironmentSpelling(t *testing.T) {
	if got := environment("KAFKA_", "a.b_c-d"); got != "KAFKA_A_B__C___D" {
		t.Error(got)
	}
	seen := map[string]string{}
	for _, name := range config.SettingNames() {
		spelled := environment("", name)
		if other, clash := seen[spelled]; clash {
			t.Errorf("%s and %s are both spelled %s", name, other, spelled)
		}
		seen[spelled] = name
	}
}

// TestDocumentedListeners checks that a node accepts the example in docs/listeners.md.
func TestDocumentedListeners(t *testing.T) {
	text, err := os.ReadFile("../../../docs/listeners.md")
	must.OK(t, err)
	_, example, _ := strings.Cut(string(text), "```properties\nlisteners=")
	example, _, _ = strings.Cut(example, "```")
	o, err := load(t, map[string]string{"p": "listeners=" + example}, nil, "--config=p")
	if err != nil || len(o.Listeners) != 7 || o.Listeners[3].AdvertisedHost != "broker.example" {
		t.Errorf("%+v, %v", o.Listeners, err)
	}
}

func TestNodeIgnoresClientVariables(t *testing.T) {
	environ := []string{profile.Variable + "=x"}
	for _, name := range profile.OptionNames {
		environ = append(environ, profile.VariableOf(name)+"=x")
	}
	if given, err := readEnvironment(environ); err != nil || len(given) > 0 {
		t.Errorf("%v, %v", given, err)
	}
	for _, name := range config.SettingNames() {
		if profile.IsClientVariable(environment(profile.VariablePrefix, name)) {
			t.Errorf("a client variable hides the setting %s", name)
		}
	}
}
