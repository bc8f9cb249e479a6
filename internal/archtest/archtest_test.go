package archtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/duolog/duolog/internal/testing/must"
)

// TestModule checks this module.
func TestModule(t *testing.T) {
	m, err := Load(os.DirFS(moduleRoot(t)))
	must.OK(t, err)
	if len(m.Files) < 10 {
		t.Fatalf("only %d files found", len(m.Files))
	}
	for _, finding := range m.Check() {
		t.Error(finding)
	}
}

// moduleRoot searches upward from the package directory, in which the test runs.
func moduleRoot(t *testing.T) string {
	dir, err := os.Getwd()
	must.OK(t, err)
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if filepath.Dir(dir) == dir {
			t.Fatal("no go.mod above the test's directory")
		}
		dir = filepath.Dir(dir)
	}
}

// check loads the given files, by name and source, and returns the findings.
func check(t *testing.T, files map[string]string) string {
	t.Helper()
	root := fstest.MapFS{"go.mod": {Data: []byte("// a comment\nmodule example.com/duolog\n\ngo 1.26\n")}}
	for name, source := range files {
		root[name] = &fstest.MapFile{Data: []byte(source)}
	}
	m, err := Load(root)
	must.OK(t, err)
	var lines []string
	for _, finding := range m.Check() {
		lines = append(lines, finding.String())
	}
	return strings.Join(lines, "\n")
}

// importing returns the source of a package that imports one path.
func importing(path string) string {
	return fmt.Sprintf("// Package x is planted.\npackage x\n\nimport _ %q\n", path)
}

func TestImports(t *testing.T) {
	const own = "example.com/duolog/"
	for _, c := range []struct{ file, imports, want string }{
		// Imports of lower layers, of the own component and of the standard library are allowed.
		{"broker/a.go", own + "kafkacompat/fetchsession", ""},
		{"cmd/duolog/a.go", own + "broker", ""},
		{"kafkacompat/a.go", own + "rocketcore/message", ""},
		{"kafkacompat/fetchsession/a.go", own + "kafkacompat", ""},
		{"rocketcore/a.go", own + "raftlog", ""},
		{"protocol/kafka/a.go", own + "protocol/wire", ""},
		{"raftlog/a.go", own + "internal/vfs", ""},
		{"internal/authz/a.go", own + "internal/metrics", ""},
		{"test/system/a.go", own + "broker", ""},
		{"raftlog/a.go", "os", ""},
		// Imports of higher or sibling layers are not.
		{"kafkacompat/a.go", own + "rocketcompat", "kafkacompat may not import rocketcompat"},
		{
			"rocketcompat/admin/a.go", own + "kafkacompat/fetchsession",
			"rocketcompat may not import kafkacompat/fetchsession",
		},
		{"rocketcompat/grpcapi/a.go", own + "rocketcompat", "rocketcompat/grpcapi may not import rocketcompat"},
		{"service/lease/a.go", own + "protocol/remoting", "service may not import protocol/remoting"},
		{"service/a.go", own + "kafkacompat", "service may not import kafkacompat"},
		{"admin/httpapi/a.go", own + "rocketcompat", "admin/httpapi may not import rocketcompat"},
		{"kafkacompat/a.go", own + "raftlog", "kafkacompat may not import raftlog"},
		{"rocketcore/a.go", own + "kraft/image", "rocketcore may not import kraft/image"},
		{"rocketcore/a.go", own + "protocol/kafka", "rocketcore may not import protocol/kafka"},
		{"rocketcore/a_test.go", own + "broker", "rocketcore may not import broker"},
		{"kraft/a.go", own + "rocketcore/message", "kraft may not import rocketcore/message"},
		{"raftlog/a.go", own + "rocketcore", "raftlog may not import rocketcore"},
		{"protocol/a.go", own + "raftlog", "protocol may not import raftlog"},
		{"internal/vfs/a.go", own + "raftlog", "internal may not import raftlog"},
		{"admin/console/a.go", own + "protocol/wire", "admin/console may not import protocol/wire"},
		{"broker/a.go", own + "admin", "broker may not import admin"}, // programs that embed a node would link clients
		{"broker/a.go", own + "cmd/duolog", "broker may not import cmd/duolog"},
		{"broker/a.go", own + "test/system", "broker may not import test/system"},
		{"cmd/duolog/a.go", own + "kafkacompat", "cmd/duolog may not import kafkacompat"},
		// A name that merely starts with a component's name is not in that component.
		{"brokers/a.go", "fmt", "brokers belongs to no component"},
		{"a.go", own + "broker", ""},
		{"a.go", own + "rocketcore", ". may not import rocketcore"},
		{"cmd/tool/a.go", "fmt", "cmd/tool belongs to no component"},
		// Dependencies have owners.
		{"cmd/duolog/a.go", "github.com/spf13/viper", ""},
		{"broker/a.go", "github.com/spf13/viper", "github.com/spf13/viper is for cmd/duolog only"},
		{"broker/a_test.go", "github.com/spf13/cobra", "github.com/spf13/cobra is for cmd/duolog only"},
		{"kraft/a.go", "github.com/spf13/pflag", "github.com/spf13/pflag is for cmd/duolog only"},
		{"raftlog/a.go", "go.etcd.io/raft/v3/raftpb", ""},
		{"kraft/a.go", "go.etcd.io/raft/v3", "go.etcd.io/raft/v3 is for raftlog only"},
		{"protocol/kafka/a.go", "github.com/twmb/franz-go/pkg/kmsg", ""},
		{"kafkacompat/fetchsession/a.go", "github.com/twmb/franz-go/pkg/kmsg", ""},
		{"rocketcore/a_test.go", "github.com/twmb/franz-go/pkg/kmsg", ""},
		{"rocketcore/a.go", "github.com/twmb/franz-go/pkg/kmsg",
			"github.com/twmb/franz-go/pkg/kmsg is for protocol/kafka, kafkacompat, admin, cmd/duolog, " +
				"mirror/kafkasource, tests only"},
		{
			"protocol/kafka/a.go", "github.com/twmb/franz-go/pkg/kgo",
			"github.com/twmb/franz-go/pkg/kgo is for admin, cmd/duolog, mirror/kafkasource, examples, tests only",
		},
		{"kafkacompat/a_test.go", "github.com/twmb/franz-go/pkg/kadm", ""},
		{"test/lab/a.go", "github.com/IBM/sarama", ""},
		{"examples/go/a.go", "github.com/IBM/sarama", ""},
		{"cmd/duolog/demo.go", "github.com/IBM/sarama", "github.com/IBM/sarama is for examples, test only"},
		{"kafkacompat/a_test.go", "github.com/IBM/sarama", "github.com/IBM/sarama is for examples, test only"},
		{"rocketcompat/a_test.go", "github.com/apache/rocketmq-client-go/v2/primitive",
			"github.com/apache/rocketmq-client-go/v2/primitive is for examples, test only"},
		{"rocketcompat/grpcapi/a.go", "google.golang.org/grpc/codes", ""},
		{
			"rocketcompat/a.go", "google.golang.org/grpc",
			"google.golang.org/grpc is for rocketcompat/grpcapi, cmd/duolog/workload, tests only",
		},
	} {
		want := c.want
		if want != "" {
			line := 4
			if strings.Contains(want, "belongs to no component") {
				line = 2
			}
			want = fmt.Sprintf("%s:%d: %s", c.file, line, want)
		}
		if got := check(t, map[string]string{c.file: importing(c.imports)}); got != want {
			t.Errorf("%s imports %s: got %q, want %q", c.file, c.imports, got, want)
		}
	}
}

func TestModFile(t *testing.T) {
	root := fstest.MapFS{
		"go.mod": {Data: []byte(`module example.com/duolog

go 1.26

require github.com/IBM/sarama v1.2.3 // a reason

require (
	github.com/apache/rocketmq-client-go/v2 v2.1.2
	github.com/apache/rocketmq-clients v1.0.0 // which the gRPC front would need
	go.yaml.in/yaml/v3 v3.0.5
	go.uber.org/goleak v1.3.0
)

tool honnef.co/go/tools/cmd/staticcheck

replace (
	example.com/a => ../a
)

exclude example.com/a v1.0.0
`)},
		"test/go.mod":        {Data: []byte("module example.com/duolog/test\n\nreplace example.com/duolog => ../\n")},
		"examples/go/go.mod": {Data: []byte("module example.com/duolog/examples/go\n")},
		"test/lab/a.go":      {Data: []byte(importing("example.com/duolog/examples/go/a"))},
	}
	m, err := Load(root)
	must.OK(t, err)
	var got []string
	for _, finding := range m.Check() {
		got = append(got, finding.String())
	}
	want := `go.mod:5: github.com/IBM/sarama is for examples, test only, whose go.mod should name it
go.mod:8: github.com/apache/rocketmq-client-go/v2 is for examples, test only, whose go.mod should name it
go.mod:14: honnef.co/go/tools/cmd/staticcheck is for test only, whose go.mod should name it
go.mod:17: replace: go install rejects a module with this directive
go.mod:20: exclude: go install rejects a module with this directive
test/lab/a.go:4: test may not import examples/go/a`
	if strings.Join(got, "\n") != want {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), want)
	}
}

func TestFileCalls(t *testing.T) {
	const source = `// Package x is planted.
package x

import (
	"os"
	fp "path/filepath"
)

var read = os.ReadFile // as a value

func x() {
	_, _ = os.Open(os.Args[0])
	_, _ = os.Hostname()
	_, _ = fp.Glob(fp.Join("a", "b"))
}
`
	for _, file := range []string{"internal/vfs/a.go", "cmd/duolog/a.go", "test/sim/a.go", "raftlog/a_test.go"} {
		if got := check(t, map[string]string{file: source}); got != "" {
			t.Errorf("%s: %s", file, got)
		}
	}
	want := `raftlog/a.go:9: os.ReadFile: files go through internal/vfs
raftlog/a.go:12: os.Open: files go through internal/vfs
raftlog/a.go:14: path/filepath.Glob: files go through internal/vfs`
	if got := check(t, map[string]string{"raftlog/a.go": source}); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	dotted := strings.Replace(importing("os"), "_", ".", 1)
	want = "raftlog/a.go:4: os is dot-imported, so its file calls cannot be checked"
	if got := check(t, map[string]string{"raftlog/a.go": dotted}); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSleepsAndSkips(t *testing.T) {
	const source = `// Package x is planted.
package x

import (
	"testing"
	"testing/synctest"
	clock "time"

	"example.com/duolog/internal/testing/bubble"
)

func TestA(t *testing.T) {
	clock.Sleep(1)
	bubble.Test(t, func(t *testing.T) { clock.Sleep(1) })
	synctest.Test(t, nil)
	help(clock.Sleep)
	t.Run("", func(inner *testing.T) { inner.Skip() })
}

func BenchmarkA(b *testing.B) { b.Skipf("") }

func help(tb testing.TB, reader interface{ Skip(int) }) { reader.Skip(1); tb.SkipNow() }
`
	want := `raftlog/a_test.go:13: time.Sleep in a test: wait for an event, or use internal/testing/bubble
raftlog/a_test.go:15: synctest.Test: use internal/testing/bubble, which avoids a race detector crash
raftlog/a_test.go:16: time.Sleep in a test: wait for an event, or use internal/testing/bubble
raftlog/a_test.go:17: inner.Skip: tests must not be skipped
raftlog/a_test.go:20: b.Skipf: tests must not be skipped
raftlog/a_test.go:22: tb.SkipNow: tests must not be skipped`
	if got := check(t, map[string]string{"raftlog/a_test.go": source}); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestNamesAndComments(t *testing.T) {
	const plain, commented = "package x\n", "// Package x is planted.\npackage x\n"
	for _, c := range []struct {
		name  string
		files map[string]string
		want  string
	}{
		{
			"one comment is enough",
			map[string]string{"kraft/a.go": plain, "kraft/b.go": commented, "kraft/c.go": plain}, "",
		},
		{
			"none", map[string]string{"kraft/a.go": plain, "kraft/b.go": plain},
			"kraft/a.go:1: package kraft has no package comment",
		},
		{"a licence is none", map[string]string{"kraft/a.go": "// Copyright.\n\npackage x\n"},
			"kraft/a.go:3: package kraft has no package comment"},
		{"one in a test does not count", map[string]string{"kraft/a_test.go": commented, "kraft/b.go": plain},
			"kraft/b.go:1: package kraft has no package comment"},
		{"nor after the source", map[string]string{"kraft/b.go": plain, "kraft/b_test.go": commented},
			"kraft/b.go:1: package kraft has no package comment"},
		{"but among tests alone", map[string]string{"test/sim/a_test.go": plain, "test/sim/b_test.go": commented}, ""},
		{"tests alone without any", map[string]string{"test/sim/a_test.go": plain},
			"test/sim/a_test.go:1: package sim has no package comment"},
		{"a file", map[string]string{"kraft/string_utils.go": commented},
			`kraft/string_utils.go:2: "string_utils" is a generic name: move shared code to the package that owns the concept`},
		{"a directory", map[string]string{"internal/common/a.go": commented},
			`internal/common/a.go:2: "common" is a generic name: move shared code to the package that owns the concept`},
		{"helpers of tests", map[string]string{"kraft/a.go": commented, "kraft/helpers_test.go": plain}, ""},
		{"not looked at", map[string]string{"kraft/testdata/a.go": plain, ".hidden/a.go": plain, "vendor/a/a.go": plain,
			"kraft/_old/a.go": plain}, ""},
	} {
		if got := check(t, c.files); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestLoadErrors(t *testing.T) {
	for name, root := range map[string]fstest.MapFS{
		"no go.mod":     {},
		"no module":     {"go.mod": {Data: []byte("go 1.26\n")}},
		"not Go source": {"go.mod": {Data: []byte("module x\n")}, "a.go": {Data: []byte("nonsense")}},
	} {
		if _, err := Load(root); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestPlacementIsReadByTheRouter(t *testing.T) {
	const source = "// Package x is planted.\npackage x\n\nvar shard = topic.Queues[0].Shard\n"
	for file, want := range map[string]string{
		"service/route/a.go": "", "kraft/a.go": "",
		"kafkacompat/a.go": "kafkacompat/a.go:4: placement is read outside service/route",
	} {
		if got := check(t, map[string]string{file: source}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
