package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
)

// try installs the Debian package in an empty root, without a shell or libraries, and runs the quick-start commands
// there.
func (r *release) try() (err error) {
	packages, err := filepath.Glob(filepath.Join(r.to, "*.deb"))
	if err != nil || len(packages) != 1 {
		return fmt.Errorf("expected one package, found %v: %w", packages, err)
	}
	root, err := os.MkdirTemp("", "duolog-root-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(root)) }()
	if err := install(root, packages[0]); err != nil {
		return err
	}
	// Use the service's configuration, but with free ports.
	settings := filepath.Join(root, configFile)
	text, err := os.ReadFile(settings)
	if err != nil {
		return err
	}
	text = regexp.MustCompile(`(?m)^listeners=.*`).ReplaceAll(text,
		[]byte("listeners=PLAINTEXT://127.0.0.1:0,ROCKETMQ://127.0.0.1:0,NAMESRV://127.0.0.1:0,HTTP://127.0.0.1:0"))
	if err := os.WriteFile(settings, text, 0o644); err != nil {
		return err
	}
	for _, dir := range []string{"var/lib/duolog", "tmp"} {
		// systemd creates the first, and every system has the second
		if err := os.MkdirAll(filepath.Join(root, dir), 0o750); err != nil {
			return err
		}
	}
	node := inside(root, "start", "--config", "/"+configFile)
	node.Stderr = os.Stderr
	stdout, err := node.StdoutPipe()
	if err != nil {
		return err
	}
	if err := node.Start(); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, node.Process.Signal(syscall.SIGTERM), node.Wait())
		if err == nil {
			fmt.Println("OK  installed from", filepath.Base(packages[0]),
				"in an empty root, started, written to and read from, stopped")
		}
	}()
	address := ""
	for lines := bufio.NewScanner(stdout); address == "" && lines.Scan(); {
		if found := regexp.MustCompile(`^ready .* PLAINTEXT=(\S+)`).FindStringSubmatch(lines.Text()); found != nil {
			address = found[1]
		}
	}
	for _, step := range []struct{ command, want string }{
		{"version", r.version}, {"health --data-dir /var/lib/duolog", "ready"},
		{"produce hello paid --key order-42 --bootstrap " + address, "hello 0@0"},
		{"tail hello --follow=false --bootstrap " + address, "paid"},
		{"topic describe hello --bootstrap " + address, "PARTITION"}, {"demo", ""},
	} {
		out, err := inside(root, strings.Fields(step.command)...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), step.want) {
			return fmt.Errorf("duolog %s: %w\n%s", step.command, err, out)
		}
	}
	return nil
}

// install runs dpkg to install a package in a root with an empty package database.
func install(root, name string) error {
	state := filepath.Join(root, "var/lib/dpkg")
	for _, dir := range []string{"info", "updates", "triggers"} {
		if err := os.MkdirAll(filepath.Join(state, dir), 0o755); err != nil {
			return err
		}
	}
	if err := os.WriteFile(filepath.Join(state, "status"), nil, 0o644); err != nil {
		return err
	}
	out, err := exec.Command("dpkg", "--root="+root, "--force-not-root", "--log=/dev/null", "--install", name).
		CombinedOutput()
	if err != nil {
		return fmt.Errorf("dpkg: %w\n%s", err, out)
	}
	return nil
}

// inside returns a command that runs the installed binary in a chroot.
func inside(root string, args ...string) *exec.Cmd {
	c := exec.Command("/usr/bin/duolog", args...)
	c.Dir, c.Env = "/", []string{"PATH=/usr/bin"}
	c.SysProcAttr = &syscall.SysProcAttr{Chroot: root, Pdeathsig: syscall.SIGKILL}
	if uid := os.Getuid(); uid != 0 { // an unprivileged user can chroot in a new user namespace
		c.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER
		c.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: uid, Size: 1}}
		c.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	return c
}
