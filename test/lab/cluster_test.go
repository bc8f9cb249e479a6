package main

import (
	"bufio"
	"context"
	"io"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/node"
)

func TestMain(m *testing.M) { node.Main(m) }

// TestPrintedCommandsStartNodes checks that the printed commands restart a killed node and add a new one.
func TestPrintedCommandsStartNodes(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	addresses, err := node.FreeAddresses(clusterNodes)
	must.OK(t, err)
	options := node.Options{Binary: node.Binary, DataDir: t.TempDir() + "/it's here"}
	members, err := node.Members(options, addresses)
	must.OK(t, err)
	more := extraNode(members)
	free, err := node.FreeListeners()
	must.OK(t, err)
	controller, err := node.FreeAddresses(1)
	must.OK(t, err)
	more.Listeners = free + ",CONTROLLER://" + controller[0]

	out, said := io.Pipe()
	lines := bufio.NewScanner(out)
	await := func(pattern string) string {
		t.Helper()
		for lines.Scan() {
			if found := regexp.MustCompile(pattern).FindStringSubmatch(lines.Text()); found != nil {
				return found[len(found)-1]
			}
		}
		t.Fatalf("nothing more is said, and %q was not", pattern)
		return ""
	}
	ended := make(chan error, 1)
	running, stop := context.WithCancel(ctx)
	go func() {
		err := serveCluster(running, members, more, false, said)
		_ = said.Close() // closing a pipe cannot fail
		ended <- err
	}()
	second, err := strconv.Atoi(await(`^node 2 .* pid (\d+) .*it's here/node-2\.log$`))
	must.OK(t, err)
	start := func(command string) {
		t.Helper()
		shell := exec.CommandContext(ctx, "sh", "-c", "exec "+command)
		shell.SysProcAttr = node.DieWithParent()
		stdout, err := shell.StdoutPipe()
		must.OK(t, err)
		must.OK(t, shell.Start())
		t.Cleanup(func() {
			_ = shell.Process.Kill() // it may have exited
			_ = shell.Wait()         // reports the kill signal
		})
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			if strings.HasPrefix(lines.Text(), "ready ") {
				return
			}
		}
		t.Fatalf("this starts no node: %s", command)
	}
	start(await(`^  (.*--node-id 4 .*)$`))
	must.OK(t, syscall.Kill(second, syscall.SIGKILL))
	await(`^node 2 exited; see .*it's here/node-2\.log\. To restart`)
	start(await(`^  (.*--node-id 2 .*)$`))
	stop()
	go func() { _, _ = io.Copy(io.Discard, out) }() // until run closes its end
	if err := <-ended; err != nil {
		t.Errorf("the others did not end well: %v", err)
	}
}
