package config

import (
	"fmt"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/manual/generated"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft"
)

// TestConfigurationDocument checks that docs/configuration.md matches the settings table.
func TestConfigurationDocument(t *testing.T) {
	generated.Part(t, "../../docs/configuration.md", "settings", settingsDocument())
	generated.Part(t, "../../docs/migration-settings.md", "migration settings", migrationSettingsDocument())
}

func settingsDocument() string {
	var b strings.Builder
	for _, section := range Settings() {
		fmt.Fprintf(&b, "\n## %s\n\n| Setting | Meaning | Default | Allowed | Takes effect | Other names "+
			"|\n|---|---|---|---|---|---|\n", section.Title)
		for i := range section.Settings {
			s := &section.Settings[i]
			normal := strings.ReplaceAll(s.Default(), ",", "<br>")
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s | %s |\n", s.Name, s.Doc, normal, s.Range(), s.TakesEffect(),
				strings.Join(s.OtherNames(), ", "))
		}
	}
	return b.String()
}

func migrationSettingsDocument() string {
	var b strings.Builder
	for _, section := range CompatSettings() {
		fmt.Fprintf(&b, "\n## %s\n\n| Setting | In duolog | If it is set |\n|---|---|---|\n", section.Title)
		for _, f := range section.Settings {
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", strings.Join(strings.Fields(f.Names), "`, `"), f.Doc, f.Handling())
		}
	}
	return b.String()
}

// Each setting has a description and a valid default, and no name is used twice.
func TestSettingsTableIsValid(t *testing.T) {
	seen := map[string]bool{}
	for s := range AllSettings {
		normal, err := s.Check(s.Default(), nil)
		if err != nil || normal != s.Default() {
			t.Errorf("%s: its default %q is read as %q, %v", s.Name, s.Default(), normal, err)
		}
		o := Options{}.WithDefaults()
		if err := s.field.set(&o, normal); err != nil || s.Of(&o) != normal {
			t.Errorf("%s: set to %q it is %q, %v", s.Name, normal, s.Of(&o), err)
		}
		if !strings.HasSuffix(s.Doc, ".") {
			t.Errorf("%s: %q does not end with a period", s.Name, s.Doc)
		}
		for _, name := range append([]string{s.Name}, s.OtherNames()...) {
			if folded := strings.ToLower(name); seen[folded] {
				t.Errorf("%s is the name of two settings", name)
			} else {
				seen[folded] = true
			}
		}
	}
}

// Every Kafka and RocketMQ setting is either a duolog setting or listed in the compatibility table.
func TestEveryNameIsKnown(t *testing.T) {
	for _, file := range []string{"kafka-settings.txt", "rocketmq-settings.txt"} {
		text, err := os.ReadFile(filepath.Join("testdata", file))
		must.OK(t, err)
		for name := range strings.Lines(string(text)) {
			name = strings.TrimSpace(name)
			if _, _, ok := FindSetting(name); ok || strings.HasPrefix(name, "#") {
				continue
			}
			if f, ok := FindCompatSetting(name); !ok || strings.HasPrefix(f.Names, "controller.* ") {
				t.Errorf("%s: the table of foreign settings lacks %s", file, name)
			}
		}
	}
}

// Each entry has a description and valid patterns, and no exact name is listed twice or is also a setting.
func TestCompatTableIsValid(t *testing.T) {
	seen := map[string]bool{}
	for _, section := range CompatSettings() {
		for _, f := range section.Settings {
			if !strings.HasSuffix(f.Doc, ".") {
				t.Errorf("%s: %q does not end with a period", f.Names, f.Doc)
			}
			for _, name := range strings.Fields(f.Names) {
				if _, err := path.Match(name, ""); err != nil {
					t.Errorf("%s: %v", name, err)
				}
				if _, _, ok := FindSetting(name); ok || seen[strings.ToLower(name)] {
					t.Errorf("%s is listed twice, or is a setting", name)
				}
				seen[strings.ToLower(name)] = true
			}
		}
	}
}

// Irrelevant settings are ignored, settings that would change visible behavior cause a warning, and settings that are
// unsafe to ignore are rejected.
func TestCompatSettings(t *testing.T) {
	const cluster = " controller.quorum.voters=1@a:1,2@b:1,3@c:1 listeners=PLAINTEXT://:0,CONTROLLER://:1"
	for _, test := range []struct{ settings, warning, wantErr string }{
		{
			settings: "num.io.threads=8 offsets.topic.replication.factor=1 sendThreadPoolNums=16 " +
				"mapedFileSizeCommitLog=1 KAFKA_HEAP_OPTS=-Xmx1g",
		},
		{
			settings: "log.cleanup.policy=delete min.insync.replicas=1 default.replication.factor=1 " +
				"unclean.leader.election.enable=false brokerRole=ASYNC_MASTER",
		},
		{
			settings: "authorizer.class.name= security.inter.broker.protocol=PLAINTEXT aclEnable=false " +
				"authenticationEnabled=FALSE brokerPermission=6",
		},
		{
			settings: "min.insync.replicas=2 default.replication.factor=3 brokerRole=SLAVE brokerId=1 " +
				"enableDLegerCommitLog=true" + cluster,
		},
		{
			settings: "aclEnable=true authorizationEnabled=true authenticationEnabled=true " +
				"rocketmq.password.key.file=k authorizer.class.name=" + standardAuthorizer,
		},
		{settings: "initAuthenticationUser={\"username\":\"a\"}", warning: "duolog user add --rocketmq"},
		{settings: "log.cleanup.policy= log.roll.hours=24 log.retention.hours=-2"},
		{settings: "log.retention.hours=0", warning: "retention is 0 (p (line 1))"},
		{settings: "broker.id=-1"},
		{settings: "brokerName=broker-a", warning: "broker-0"},
		{settings: "KAFKA_JMX_PORT=9101", warning: "/metrics"},
		{settings: "KAFKA_CREATE_TOPICS=orders:3:1", warning: "duolog topic create"},
		{settings: "KAFKA_CLIENT_USERS=ann", wantErr: "duolog user add"},
		{settings: "min.insync.replicas=2", warning: "majority"},
		{settings: "min.insync.replicas=3" + cluster, warning: "majority"},
		{settings: "default.replication.factor=3", warning: "controller.quorum.voters"},
		{settings: "unclean.leader.election.enable=true", warning: "majority"},
		{settings: "zookeeper.connect=zk:2181", warning: "single-node cluster"},
		{settings: "enablePropertyFilter=true"},
		{
			settings: "max.request.size=5 max.partition.fetch.bytes=5",
			warning:  "max.request.size, max.partition.fetch.bytes",
		},
		{settings: "retention.ms=5", warning: "log.retention.ms"},
		{settings: "replica.something.new=5", warning: "replica.something.new"},
		{settings: "brokerRole=SYNC_MASTER", warning: "majority"},
		{settings: "storePathCommitLog=/a", warning: "storePathRootDir"},
		{
			settings: "log.cleanup.policy=compact log.cleaner.min.cleanable.ratio=0.25 compactionThreadNum=6 " +
				"log.cleaner.io.max.bytes.per.second=1.7976931348623157E308",
		},
		{
			settings: "log.cleanup.policy=delete,compact log.cleaner.enable=true log.cleaner.io.buffer.size=524288 " +
				"enableCompaction=true",
		},
		{settings: "log.cleaner.enable=false", warning: "cleanup.policy"},
		{settings: "log.cleanup.policy=compress", wantErr: `"compress" is not allowed`},
		{settings: "log.cleanup.policy=compact,compact", wantErr: "is not allowed"},
		{settings: "log.cleaner.min.cleanable.ratio=1.5", wantErr: "0 to 1"},
		{settings: "controller.quorum.bootstrap.servers=1@a:1", wantErr: "use controller.quorum.voters"},
		{settings: "controller.quorum.bootstrap.servers=a", wantErr: "not of the form host:port"},
		{settings: "brokerRole=SLAVE controller.quorum.voters=1@a:1 node.id=1", wantErr: "single-node cluster"},
		{settings: "brokerRole=SLAVE", wantErr: "single-node cluster"},
		{settings: "enableDLegerCommitLog=true", wantErr: "single-node cluster"},
		{settings: "brokerPermission=4", wantErr: "rocketmq.perm"},
		{settings: "config.providers=env", wantErr: "not expanded"},
		{settings: "create.topic.policy.class.name=a.B", wantErr: "not be enforced"},
	} {
		var given []GivenSetting
		for _, s := range strings.Fields(test.settings) {
			name, value, _ := strings.Cut(s, "=")
			given = append(given, GivenSetting{Name: name, Value: value, Source: "p (line 1)"})
		}
		o, err := MergeSettings(given)
		if test.wantErr != "" {
			if err == nil || !strings.Contains(err.Error(), test.wantErr) ||
				!strings.Contains(err.Error(), "p (line 1)") {
				t.Errorf("%s: %v", test.settings, err)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", test.settings, err)
		}
		warned := slices.IndexFunc(o.Notes, func(n Note) bool { return n.Level == slog.LevelWarn })
		if (warned >= 0) != (test.warning != "") ||
			warned >= 0 && !strings.Contains(o.Notes[warned].Text, test.warning) {
			t.Errorf("%s: %v", test.settings, o.Notes)
		}
	}
}

// Among Kafka's names for one setting, the finer unit and the newer name take precedence, as in Kafka.
func TestAliasPrecedence(t *testing.T) {
	for _, test := range []struct{ setting, want, given string }{
		{"log.retention.ms", "5", "log.retention.hours=168 log.retention.ms=5"},
		{"log.retention.ms", "5", "log.retention.ms=5 log.retention.minutes=7 log.retention.hours=168"},
		{"log.retention.ms", "420000", "log.retention.hours=168 log.retention.minutes=7"},
		{"log.retention.ms", "-1", "log.retention.ms=-1 log.retention.hours=168"},
		{"data.dir", "/b", "log.dir=/a log.dirs=/b"},
		{"data.dir", "/b", "log.dirs=/b,"},
		{"max.connections", "1048576", "max.connections=2147483647"},
		{"offsets.retention.minutes", "134217728", "offsets.retention.minutes=2147483647"},
		{"message.max.bytes", "66060287", "message.max.bytes=104857600"},
		{"message.max.bytes", "53477376", "message.max.bytes=53477376 log.segment.bytes=1048576"},
	} {
		var given []GivenSetting
		for _, s := range strings.Fields(test.given) {
			name, value, _ := strings.Cut(s, "=")
			given = append(given, GivenSetting{Name: name, Value: value, Source: "p"})
		}
		for range 2 {
			o, err := MergeSettings(given)
			s, _, _ := FindSetting(test.setting)
			if err != nil || s.Of(&o) != test.want {
				t.Errorf("%s: %s, %v", test.given, s.Of(&o), err)
			}
			slices.Reverse(given)
		}
	}
	if _, err := MergeSettings([]GivenSetting{{Name: "fileReservedTime", Value: "1"},
		{Name: "log.retention.hours", Value: "2"}}); err == nil {
		t.Error("two names that have nothing to do with each other have two values")
	}
}

// log.dirs is a list, unless it is the name of an existing data directory.
func TestLogDirsList(t *testing.T) {
	name := filepath.Join(t.TempDir(), "a,b")
	given := []GivenSetting{{Name: "log.dirs", Value: name, Source: "p"}}
	if o, err := MergeSettings(given); err != nil || strings.Join(o.LogDirs(), ",") != name ||
		o.Placement.ShardsPerNode != 2 {
		t.Errorf("%q with %d shards, %v", o.LogDirs(), o.Placement.ShardsPerNode, err)
	}
	for list, want := range map[string]string{"a,b,a/": "are the same", "a,a/b": "one contains the other"} {
		if _, err := MergeSettings([]GivenSetting{{Name: "log.dirs", Value: list}}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("log.dirs=%s: %v", list, err)
		}
	}
	must.OK(t, os.MkdirAll(name, 0o755))
	must.OK(t, os.WriteFile(filepath.Join(name, kraft.IdentityFile), nil, 0o644))
	if o, err := MergeSettings(given); err != nil || o.DataDir != name {
		t.Errorf("%q, %v", o.DataDir, err)
	}
}

// A configuration that requests security must not start a node that accepts all clients.
func TestSecurityIsNotIgnored(t *testing.T) {
	for name, want := range map[string]string{
		"aclEnable=true": "authorizer.class.name", "authorizationEnabled=true": "authorizer.class.name",
		"authenticationEnabled=true": "rocketmq.password.key.file",
		"authorizer.class.name=x":    "not supported", "sasl.enabled.mechanisms=x": "not supported",
		"ssl.keystore.location=x": "TLS", "tlsEnable=x": "TLS",
	} {
		name, value, _ := strings.Cut(name, "=")
		if _, err := MergeSettings([]GivenSetting{{Name: name, Value: value, Source: "p (line 1)"}}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
