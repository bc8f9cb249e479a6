package readme

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/testing/manual"
	"github.com/duolog/duolog/test/harness/clients"
)

// reader runs the code blocks of a page.
type reader struct {
	ctx     context.Context
	clone   string // of the project
	dir     string // working directory
	clients *clients.Installation
	node    *terminal // nil if no node is running
}

// follow runs a page: README.md in a fresh clone, and any other page with duolog installed and a node running.
func (r *reader) follow(page manual.Page, fresh bool) (err error) {
	defer func() { err = errors.Join(err, r.node.stop()) }()
	if _, err := os.Stat(r.clone); err != nil {
		r.dir = "."
		if err := r.line("git clone . " + r.clone); err != nil {
			return err
		}
	}
	r.dir = r.clone
	if !fresh {
		if err := r.install(); err != nil {
			return err
		}
	}
	for _, b := range page.Blocks {
		if !runnable(b) {
			continue
		}
		if err := r.paste(b); err != nil {
			return fmt.Errorf("line %d: %w", b.Line, err)
		}
	}
	return nil
}

// install puts the binary on the PATH and starts a node in an empty directory.
func (r *reader) install() error {
	if err := r.line("make build"); err != nil {
		return err
	}
	var err error
	if r.dir, err = os.MkdirTemp(filepath.Dir(r.clone), "elsewhere-"); err != nil {
		return err
	}
	return r.start("duolog start")
}

func (r *reader) start(command string) (err error) {
	if err = r.node.stop(); err == nil {
		r.node, err = open(r.command("bash", "-c", "exec "+strings.TrimSpace(command)))
	}
	return err
}

func (r *reader) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(r.ctx, name, args...)
	cmd.Dir = r.dir
	cmd.Env = append(os.Environ(), "PATH="+filepath.Join(r.clone, "bin")+string(os.PathListSeparator)+os.Getenv("PATH"),
		"NODE_PATH="+filepath.Join(r.clients.Node, "node_modules"))
	return cmd
}

func (r *reader) paste(b manual.Block) error {
	switch b.Kind {
	case server:
		return r.start(b.Text)
	case stopped:
		if err := r.node.stop(); err != nil {
			return err
		}
		r.node = nil
	case plain:
	default:
		return r.program(b)
	}
	for line := range strings.Lines(strings.ReplaceAll(b.Text, "\\\n", " ")) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if err := r.line(line); err != nil {
			return err
		}
	}
	return nil
}

// line runs one shell command line.
func (r *reader) line(line string) error { return watch(r.command("bash", "-c", line), line) }

// programs returns, for each language, the file name of a program and the command that runs it.
var programs = map[string]func(r *reader, text string) (name string, command []string){
	"python": func(r *reader, _ string) (string, []string) {
		return "orders.py", []string{r.clients.Python, "orders.py"}
	},
	"js": func(*reader, string) (string, []string) { return "orders.js", []string{"node", "orders.js"} },
	"java": func(r *reader, text string) (string, []string) {
		jars := r.clients.RocketMQ5
		if strings.Contains(text, "org.apache.kafka") {
			jars = r.clients.Kafka
		}
		return "Orders.java", []string{"java", "-cp", jars + "/*", "Orders.java"}
	},
	"go": func(_ *reader, text string) (string, []string) {
		if strings.Contains(text, "func Test") {
			return "orders/orders_test.go", []string{"go", "test", "./orders"}
		}
		return "orders/main.go", []string{"go", "run", "./orders"}
	},
}

// program saves and runs a program. A Go program runs inside the clone, to use its modules.
func (r *reader) program(b manual.Block) error {
	stood := r.dir
	defer func() { r.dir = stood }()
	r.dir = r.clone
	name, command := programs[b.Kind](r, b.Text)
	file := filepath.Join(r.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(file, []byte(b.Text), 0o644); err != nil {
		return err
	}
	err := watch(r.command(command[0], command[1:]...), strings.Join(command, " "))
	return errors.Join(err, os.Remove(file))
}

// watch runs a command, which must print output and exit in time: a JVM can keep running after main has failed.
func watch(cmd *exec.Cmd, line string) error {
	began := time.Now()
	late := time.AfterFunc(commandTimeout, func() { _ = cmd.Cancel() }) // the command then fails as killed
	defer late.Stop()
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("$ %s\n%s%w", line, out, err)
	}
	if len(out) == 0 {
		return fmt.Errorf("$ %s\nprinted no output", line)
	}
	fmt.Printf("%6d ms   $ %s\n", time.Since(began).Milliseconds(), line)
	return nil
}
