package main

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duolog/duolog/cmd/duolog/settings"
	"github.com/duolog/duolog/internal/testing/must"
)

// TestKafkaOnlyListeners starts a node with only a Kafka listener. Health checks must work although the default HTTP
// port is taken, every command must work at the Kafka address, and the startup output must list the disabled protocols.
func TestKafkaOnlyListeners(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	defer func() { _ = other.Close() }()
	t.Setenv("DUOLOG_FALLBACK_LISTENERS", "PLAINTEXT://127.0.0.1:0,HTTP://"+other.Addr().String())
	dir := t.TempDir()
	t.Setenv("DUOLOG_DATA_DIR", dir)
	n := startNode(t, "--listeners", "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0")
	if text := n.stdout.String(); !strings.Contains(text, "off  RocketMQ") || strings.Contains(text, "off  HTTP") {
		t.Errorf("the start says\n%s", text)
	}
	if got := get(t, "http://"+n.addresses["HTTP"]+"/metrics"); !strings.Contains(got, "duolog_") {
		t.Errorf("/metrics returned %.200q", got)
	}
	if code, stdout, stderr := command(t, "health"); code != 0 || !strings.Contains(stdout, "ready") {
		t.Errorf("health: exit %d, %q, %q", code, stdout, stderr)
	}
	for _, line := range []string{
		"produce orders paid --key k1", "get orders --key k1", "delay list", "delay flush orders", "dlq list",
		"txn list", "tail orders --follow=false",
		"group list", "topic describe orders", "doctor", "quorum status",
	} {
		code, stdout, stderr := command(t, append(strings.Fields(line), "--bootstrap", n.addresses["PLAINTEXT"])...)
		if code != 0 || strings.HasPrefix(line, "get") && !strings.Contains(stdout, "paid") {
			t.Errorf("%s: exit %d, %s%s", line, code, stdout, stderr)
		}
	}
	if code, stderr := n.stop(); code != 0 {
		t.Errorf("it ended with %d: %s", code, stderr)
	}
	if code, _, _ := command(t, "health"); code != 1 {
		t.Errorf("health exits with %d for a stopped node", code)
	}
}

// TestFallbackConfigFile checks that an image's configuration file is read if it exists, and that all other sources
// override it.
func TestFallbackConfigFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "server.properties")
	t.Setenv("DUOLOG_FALLBACK_CONFIG", name)
	t.Setenv("DUOLOG_FALLBACK_DATA_DIR", "/data")
	if got := settings.MountedFile(os.Environ()); got != "" {
		t.Errorf("without a file, %q is read", got)
	}
	must.OK(t, os.WriteFile(name, []byte("log.dirs=/var/lib/kafka/data\nnum.partitions=7\nnode.id=5\n"), 0o600))
	t.Setenv("KAFKA_NODE_ID", "6")
	file, err := settings.Open(settings.MountedFile(os.Environ()), nil)
	must.OK(t, err)
	o, err := settings.Load(file.Name, file.Text, newStart().Flags(), os.Environ())
	if err != nil || o.DataDir != "/var/lib/kafka/data" || o.Topics.Partitions != 7 || o.NodeID != 6 {
		t.Errorf("directory %s, %d partitions, node %d, %v", o.DataDir, o.Topics.Partitions, o.NodeID, err)
	}
}
