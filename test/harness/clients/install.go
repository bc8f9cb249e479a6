package clients

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

//go:embed recipes
var recipes embed.FS

// Installation holds the paths of the installed clients.
type Installation struct {
	Dir    string // root directory
	Kcat   string // executable
	Python string // interpreter with confluent-kafka and paho-mqtt
	Node   string // directory whose node_modules contains kafkajs and MQTT.js
	Kafka  string // jar directory of Apache Kafka

	RocketMQ4, RocketMQ5 string // jar directories of the RocketMQ 4.9 and 5 Java clients

	RocketMQGRPC string // jar directory of the RocketMQ gRPC Java client

	RocketMQTools string // jar directory of mqadmin

	RocketMQSpring string // jar directory of Spring Boot and rocketmq-spring

	RocketMQSpringGRPC string // jar directory of Spring Boot and the RocketMQ v5 starter

	HiveMQ    string // jar directory of HiveMQ's MQTT client
	Mosquitto string // directory with mosquitto, mosquitto_pub and mosquitto_sub

	RocketMQ string // jar directory of Apache RocketMQ; only with Servers and Migration

	RocketMQ4Servers string // jar directory of Apache RocketMQ 4.9; only with Migration

	// Only with Ecosystem:
	Ecosystem  string // jar directory of Connect, Debezium, MirrorMaker and Streams
	Spring     string // jar directory of Spring for Kafka
	Flink      string // jar directory of Apache Flink
	Quix       string // interpreter with Quix Streams
	PostgreSQL string // directory with the Debian server packages

	Librdkafka string // directory with sources and built tests; only with Librdkafka

	Avro string // jar directory of Apache Avro; only with Avro
}

// Scope selects the software to install.
type Scope int

const (
	Clients    Scope = iota // conformance clients; Apache Kafka's tools include its broker
	Servers                 // only the servers that `make peers` starts
	Ecosystem               // Kafka ecosystem tools, and Apache Kafka
	Kafka                   // Apache Kafka alone
	Librdkafka              // librdkafka's own tests, and Apache Kafka, whose tools they use
	Oldest                  // the oldest versions of the conformance clients in common use; see Installation.Oldest
	Avro                    // Apache Avro's Java library
	Mosquitto               // Mosquitto alone
	Migration               // the sources of mirrors, MirrorMaker and Streams
	Java                    // the Java clients of Kafka, RocketMQ and MQTT
)

// attempts is the maximum number of download attempts.
const attempts = 3

// A recipe installs one component into its own directory.
type recipe struct {
	name  string
	scope []Scope
	dir   string // relative to both the cache and recipes/
	file  string // pins the versions; an installation from identical content is reused
	steps func(dir string) [][]string
}

var table = []recipe{
	{"confluent-kafka", []Scope{Clients}, "python", "requirements.txt", makeVenv},
	{"kafkajs", []Scope{Clients}, "node", "package.json", npmInstall},
	{"Apache Kafka", []Scope{Clients, Servers, Ecosystem, Kafka, Librdkafka, Migration, Java}, "kafka", "pom.xml",
		copyJars},
	{"RocketMQ's client 4", []Scope{Clients, Java}, "rocketmq-client-4", "pom.xml", copyJars},
	{"RocketMQ's client 5", []Scope{Clients, Java}, "rocketmq-client-5", "pom.xml", copyJars},
	{"RocketMQ's gRPC client", []Scope{Clients, Java}, "rocketmq-client-grpc", "pom.xml", copyJars},
	{"RocketMQ's tools", []Scope{Clients}, "rocketmq-tools", "pom.xml", copyJars},
	{"rocketmq-spring", []Scope{Clients}, "rocketmq-spring", "pom.xml", copyJars},
	{"the v5 starter", []Scope{Clients}, "rocketmq-spring-grpc", "pom.xml", copyJars},
	{"HiveMQ's client", []Scope{Clients, Java}, "hivemq", "pom.xml", copyJars},
	{"Mosquitto", []Scope{Clients, Mosquitto}, "mosquitto", "download.sh", script("download.sh")},
	{"old confluent-kafka", []Scope{Oldest}, "oldest/python", "requirements.txt", makeVenv},
	{"old kafkajs", []Scope{Oldest}, "oldest/node", "package.json", npmInstall},
	{"old Kafka client", []Scope{Oldest}, "oldest/kafka", "pom.xml", copyJars},
	{"old RocketMQ client", []Scope{Oldest}, "oldest/rocketmq-client-4", "pom.xml", copyJars},
	{"old gRPC client", []Scope{Clients, Oldest}, "oldest/rocketmq-client-grpc", "pom.xml", copyJars},
	{"old rocketmq-spring", []Scope{Oldest}, "oldest/rocketmq-spring", "pom.xml", copyJars},
	{"old v5 starter", []Scope{Oldest}, "oldest/rocketmq-spring-grpc", "pom.xml", copyJars},
	{"Apache RocketMQ", []Scope{Servers, Migration}, "rocketmq", "pom.xml", copyJars},
	{"Apache RocketMQ 4", []Scope{Migration}, "rocketmq-4", "pom.xml", copyJars},
	{"Kafka's ecosystem", []Scope{Ecosystem, Migration}, "ecosystem", "pom.xml", copyJars},
	{"Spring for Kafka", []Scope{Ecosystem}, "spring", "pom.xml", copyJars},
	{"Apache Flink", []Scope{Ecosystem}, "flink", "pom.xml", copyJars},
	{"Quix Streams", []Scope{Ecosystem}, "quixstreams", "requirements.txt", makeVenv},
	{"PostgreSQL", []Scope{Ecosystem}, "postgresql", "download.sh", script("download.sh")},
	{"librdkafka's tests", []Scope{Librdkafka}, "librdkafka", "build.sh", script("build.sh")},
	{"Apache Avro", []Scope{Avro}, "avro", "pom.xml", copyJars},
}

// script runs the recipe's file as a shell script.
func script(file string) func(dir string) [][]string {
	return func(dir string) [][]string { return [][]string{{"sh", filepath.Join(dir, file)}} }
}

// npmInstall installs the dependencies of a package.json next to it.
func npmInstall(dir string) [][]string {
	return [][]string{{"npm", "install", "--prefix", dir, "--no-fund", "--no-audit", "--loglevel", "error",
		"--fetch-retries", "5"}}
}

// makeVenv installs Python packages into a virtual environment.
func makeVenv(dir string) [][]string {
	return [][]string{
		{"python3", "-m", "venv", "--clear", filepath.Join(dir, "venv")},
		{
			filepath.Join(dir, "venv/bin/pip"), "install", "--quiet", "--retries", "8", "--timeout", "60", "-r",
			filepath.Join(dir, "requirements.txt"),
		},
	}
}

// copyJars runs Maven to copy a pom's dependencies next to it.
func copyJars(dir string) [][]string {
	return [][]string{{"mvn", "-B", "-q", "-ntp", "-Dmaven.wagon.http.retryHandler.count=8",
		"-Daether.connector.http.retryHandler.count=8", "-f", filepath.Join(dir, "pom.xml"),
		"dependency:copy-dependencies",
		"-DincludeScope=runtime", "-DoutputDirectory=" + filepath.Join(dir, "jars")}}
}

// Install installs the scope's missing components into dir and writes status lines to progress.
func Install(ctx context.Context, scope Scope, dir string, progress io.Writer) (*Installation, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	i := &installer{dir: dir, progress: progress}
	if scope != Mosquitto {
		if err := i.packages(ctx, missingPackages()); err != nil {
			return nil, err
		}
	}
	var g errgroup.Group
	for _, r := range table {
		if slices.Contains(r.scope, scope) {
			g.Go(func() error { return i.install(ctx, r) })
		}
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	home := &Installation{Dir: dir, Python: filepath.Join(dir, "python/venv/bin/python"),
		Node: filepath.Join(dir, "node"), Kafka: filepath.Join(dir, "kafka/jars"),
		RocketMQ: filepath.Join(dir, "rocketmq/jars"), RocketMQ4: filepath.Join(dir, "rocketmq-client-4/jars"),
		RocketMQ5: filepath.Join(dir, "rocketmq-client-5/jars"), RocketMQGRPC: filepath.Join(dir,
			"rocketmq-client-grpc/jars"), RocketMQTools: filepath.Join(dir, "rocketmq-tools/jars"),
		Ecosystem: filepath.Join(dir, "ecosystem/jars"), Spring: filepath.Join(dir, "spring/jars"),
		Flink: filepath.Join(dir, "flink/jars"), Quix: filepath.Join(dir, "quixstreams/venv/bin/python"),
		Avro:               filepath.Join(dir, "avro/jars"),
		RocketMQ4Servers:   filepath.Join(dir, "rocketmq-4/jars"),
		PostgreSQL:         filepath.Join(dir, "postgresql"),
		HiveMQ:             filepath.Join(dir, "hivemq/jars"),
		Mosquitto:          filepath.Join(dir, "mosquitto/bin"),
		RocketMQSpring:     filepath.Join(dir, "rocketmq-spring/jars"),
		RocketMQSpringGRPC: filepath.Join(dir, "rocketmq-spring-grpc/jars"),
		Librdkafka:         filepath.Join(dir, "librdkafka/deps/librdkafka")}
	if scope != Mosquitto {
		home.Kcat, err = exec.LookPath("kcat")
	}
	return home, err
}

// Oldest returns the installation with each client that has an older recipe replaced by that version.
func (i Installation) Oldest() *Installation {
	for _, path := range []*string{
		&i.Python, &i.Node, &i.Kafka, &i.RocketMQ4, &i.RocketMQGRPC, &i.RocketMQSpring, &i.RocketMQSpringGRPC,
	} {
		*path = filepath.Join(i.Dir, "oldest", strings.TrimPrefix(*path, i.Dir))
	}
	return &i
}

type installer struct {
	dir string

	maven sync.Mutex // serializes Maven runs, which could corrupt their shared repository

	mu       sync.Mutex // guards progress
	progress io.Writer
}

func (i *installer) logf(format string, args ...any) {
	i.mu.Lock()
	defer i.mu.Unlock()
	fmt.Fprintf(i.progress, format+"\n", args...)
}

// install runs a recipe unless it is already installed.
func (i *installer) install(ctx context.Context, r recipe) error {
	want, err := recipes.ReadFile("recipes/" + r.dir + "/" + r.file)
	if err != nil {
		return err
	}
	dir := filepath.Join(i.dir, r.dir)
	done := filepath.Join(dir, "installed") // written last: a copy of the completed recipe
	if have, err := os.ReadFile(done); err == nil && bytes.Equal(have, want) {
		return nil
	}
	began := time.Now()
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, r.file), want, 0o644); err != nil {
		return err
	}
	for _, step := range r.steps(dir) {
		if step[0] == "mvn" {
			i.maven.Lock()
			defer i.maven.Unlock()
		}
		if err := i.runWithRetry(ctx, step...); err != nil {
			return fmt.Errorf("install %s: %w", r.name, err)
		}
	}
	i.logf("installed %-20s %6d ms", r.name, time.Since(began).Milliseconds())
	return os.WriteFile(done, want, 0o644)
}

// packages installs the missing Debian packages.
func (i *installer) packages(ctx context.Context, missing []string) error {
	if len(missing) == 0 {
		return nil
	}
	began := time.Now()
	if err := i.runWithRetry(ctx, "apt-get", "update", "-qq", "-o", "Acquire::Retries=8"); err != nil {
		return err
	}
	install := append([]string{"apt-get", "install", "-qq", "-y", "--no-install-recommends", "-o", "Acquire::Retries=8",
		"-o", "DPkg::Lock::Timeout=300"}, missing...)
	if err := i.runWithRetry(ctx, install...); err != nil {
		return err
	}
	i.logf("installed %v %d ms", missing, time.Since(began).Milliseconds())
	return nil
}

// missingPackages returns the Debian packages whose programs are not found.
func missingPackages() []string {
	var missing []string
	for _, p := range []struct{ program, pkg string }{
		{"kcat", "kcat"},
		{"javac", "openjdk-17-jdk-headless"},
		{"mvn", "maven"},
		{"node", "nodejs"},
		{"npm", "npm"},
		{"python3", "python3-venv"},
	} {
		if _, err := exec.LookPath(p.program); err != nil {
			missing = append(missing, p.pkg)
		}
	}
	return missing
}

// runWithRetry runs a command with a limited number of retries, backing off in case the registry is busy.
func (i *installer) runWithRetry(ctx context.Context, command ...string) error {
	for attempt := 1; ; attempt++ {
		cmd := exec.CommandContext(ctx, command[0], command[1:]...)
		cmd.Env = append(os.Environ(), "DEBIAN_FRONTEND=noninteractive")
		out, err := cmd.CombinedOutput()
		if err == nil {
			return nil
		}
		err = fmt.Errorf("%v: %w: %s", command, err, out)
		if attempt == attempts || errors.Is(err, exec.ErrNotFound) {
			return err
		}
		i.logf("%v; trying again", err)
		select {
		case <-time.After(time.Duration(attempt) * 5 * time.Second):
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		}
	}
}

// Version returns the version of Apache Kafka, RocketMQ or Avro that a recipe installs.
func Version(recipe string) string {
	text, err := recipes.ReadFile("recipes/" + recipe + "/pom.xml")
	if err != nil {
		return "?"
	}
	_, rest, _ := strings.Cut(string(text), "<"+recipe+".version>")
	version, _, _ := strings.Cut(rest, "<")
	return version
}
