package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// pinned is the client version of the test program that imports package duolog. It is older than the one in this
// project's tests.
const pinned = "github.com/IBM/sarama v1.45.0"

// importer holds the files of that program. This module is not published, so go.mod points to the sources.
var importer = map[string]string{
	"go.mod": `module example.com/orders

go 1.26.0

require (
	` + pinned + `
	github.com/duolog/duolog v0.0.0
)

replace github.com/duolog/duolog => %s
`,
	"orders_test.go": `package orders

import (
	"testing"

	"github.com/IBM/sarama"
	"github.com/duolog/duolog"
)

func TestOrders(t *testing.T) {
	broker := duolog.Start(t)
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	producer, err := sarama.NewSyncProducer([]string{broker.Kafka()}, config)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if _, offset, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "orders", Value: sarama.StringEncoder("paid")}); err != nil || offset != 0 {
		t.Fatal(offset, err)
	}
}
`,
}

// tryImport tests that program. It must keep its pinned client version and must not inherit this project's test
// clients.
func tryImport() (err error) {
	sources, err := os.Getwd()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "duolog-importer-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	for name, text := range importer {
		if name == "go.mod" {
			text = fmt.Sprintf(text, sources)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	run := func(args ...string) (string, error) {
		c := exec.Command("go", args...)
		c.Dir, c.Env = dir, append(os.Environ(), noWorkspace)
		out, err := c.CombinedOutput()
		if err != nil {
			err = fmt.Errorf("importing package duolog: go %s: %w\n%s", strings.Join(args, " "), err, out)
		}
		return string(out), err
	}
	if _, err := run("mod", "tidy"); err != nil {
		return err
	}
	modules, err := run("list", "-m", "all")
	if err != nil {
		return err
	}
	if !strings.Contains(modules, pinned+"\n") || strings.Contains(modules, "rocketmq-client-go") {
		return fmt.Errorf("importing package duolog changes the clients of a program that pins %s:\n%s", pinned,
			modules)
	}
	if _, err := run("test", "."); err != nil {
		return err
	}
	fmt.Println("OK  imported by a program that has", pinned+", which is unchanged")
	return nil
}
