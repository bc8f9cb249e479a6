package archtest

import (
	"go/ast"
	"go/token"
	"strings"
)

// owner lists the directories that may import the packages below prefix, except those below except.
type owner struct {
	prefix string
	except string
	dirs   []string
	tests  bool // also _test.go files and everything under test/
}

// owners is the table of restricted dependencies. Unlisted dependencies may be imported anywhere.
var owners = []owner{
	{prefix: "github.com/spf13", dirs: []string{"cmd/duolog"}},
	{prefix: "go.etcd.io/raft", dirs: []string{"raftlog"}},
	{
		prefix: "github.com/twmb/franz-go/pkg/kmsg",
		dirs:   []string{"protocol/kafka", "kafkacompat", "admin", "cmd/duolog", "mirror/kafkasource"}, tests: true,
	},
	{
		prefix: "github.com/twmb/franz-go", except: "github.com/twmb/franz-go/pkg/kmsg",
		dirs: []string{"admin", "cmd/duolog", "mirror/kafkasource", "examples"}, tests: true,
	},
	{prefix: "github.com/IBM/sarama", dirs: []string{"examples", "test"}},
	{prefix: "github.com/apache/rocketmq-client-go", dirs: []string{"examples", "test"}},
	{
		prefix: "github.com/apache/rocketmq-clients",
		dirs:   []string{"rocketcompat/grpcapi", "cmd/duolog/workload", "examples"}, tests: true,
	},
	{prefix: "github.com/google/jsonschema-go", dirs: []string{"test"}},
	{prefix: "honnef.co/go/tools", dirs: []string{"test"}},
	{prefix: "github.com/cockroachdb/datadriven", tests: true},
	{prefix: "go.yaml.in/yaml", dirs: []string{"cmd/duolog"}, tests: true},
	{prefix: "golang.org/x/text", dirs: []string{"internal/charset"}, tests: true},
	{prefix: "golang.org/x/term", dirs: []string{"cmd/duolog"}},
	{prefix: "software.sslmate.com/src/go-pkcs12", dirs: []string{"internal/auth/certificates"}},
	{prefix: "github.com/go-jose/go-jose", dirs: []string{"internal/auth/tokens"}},
	{prefix: "github.com/bufbuild/protocompile", dirs: []string{"internal/schema"}},
	{prefix: "github.com/jhump/protoreflect", dirs: []string{"internal/schema"}},
	{prefix: "github.com/santhosh-tekuri/jsonschema", dirs: []string{"internal/schema"}},
	{prefix: "github.com/pmezard/go-difflib", dirs: []string{"cmd/duolog"}},
	{prefix: "github.com/minio", dirs: []string{"internal/objectstore/s3"}},
	{prefix: "github.com/youmark/pkcs8", dirs: []string{"internal/auth/certificates"}},
	{prefix: "google.golang.org/grpc", dirs: []string{"rocketcompat/grpcapi", "cmd/duolog/workload"}, tests: true},
	{prefix: "github.com/coder/websocket", dirs: []string{"mqttcompat", "cmd/duolog"}, tests: true},
}

func checkOwners(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		for _, i := range file.Imports {
			for _, o := range owners {
				if within(i.Path, o.prefix) && (o.except == "" || !within(i.Path, o.except)) && !o.admits(file) {
					report(file, i.pos, "%s is for %s", i.Path, o.allowed())
				}
			}
		}
	}
}

func (o owner) admits(file *File) bool {
	return withinAny(file.Dir, o.dirs) || o.tests && (file.Test || within(file.Dir, "test"))
}

func (o owner) allowed() string {
	dirs := append([]string(nil), o.dirs...)
	if o.tests {
		dirs = append(dirs, "tests")
	}
	return strings.Join(dirs, ", ") + " only"
}

// fileCalls lists the functions that access the file system without going through internal/vfs.
var fileCalls = map[string]string{
	"os": "Chdir Chmod Chown Chtimes CopyFS Create CreateTemp DirFS Lchown Link Lstat Mkdir MkdirAll MkdirTemp " +
		"NewFile Open " +
		"OpenFile OpenInRoot OpenRoot ReadDir ReadFile Readlink Remove RemoveAll Rename Stat Symlink Truncate " +
		"WriteFile",
	"path/filepath": "EvalSymlinks Glob Walk WalkDir",
	"io/ioutil":     "ReadDir ReadFile TempDir TempFile WriteFile",
	"syscall":       "Fallocate Fdatasync Fsync Ftruncate Mkdir Open Pread Pwrite Rename Rmdir Truncate Unlink",
	"golang.org/x/sys/unix": "Fallocate Fdatasync Fsync Ftruncate Mkdir Open Openat Pread Preadv Pwrite Pwritev " +
		"Rename Rmdir " +
		"Truncate Unlink",
}

// checkFileCalls finds file access outside internal/vfs. The binary, which reads configuration, and tests are exempt.
func checkFileCalls(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		if file.Test || withinAny(file.Dir, []string{"internal/vfs", "cmd", "test"}) {
			continue
		}
		for _, i := range file.Imports {
			calls := strings.Fields(fileCalls[i.Path])
			if len(calls) == 0 {
				continue
			}
			if i.Name == "." {
				report(file, i.pos, "%s is dot-imported, so its file calls cannot be checked", i.Path)
			}
			ast.Inspect(file.syntax, func(n ast.Node) bool {
				name := selects(n, i.Name)
				for _, call := range calls {
					if name == call {
						report(file, n.Pos(), "%s.%s: files go through internal/vfs", i.Path, name)
					}
				}
				return true
			})
		}
	}
}
