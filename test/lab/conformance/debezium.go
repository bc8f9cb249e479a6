package conformance

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/apache/rocketmq-client-go/v2/consumer"

	"github.com/duolog/duolog/test/harness/node"
)

// unprivilegedUID runs servers that cannot run as root.
const unprivilegedUID = "65534"

// A database is a scenario's PostgreSQL server.
type database struct {
	*companion
	programs string // directory containing psql
	port     string
	env      []string
}

// postgreSQL unpacks Debian's server into a directory readable by an unprivileged user, creates a database and starts
// the server.
func (s *stage) postgreSQL() *database {
	root, err := os.MkdirTemp("", "duolog-postgresql-")
	s.check(err, "a folder for PostgreSQL")
	s.atEnd(func() { _ = os.RemoveAll(root) })
	s.check(os.Chmod(root, 0o755), "make %s world-readable", root)
	packages, _ := filepath.Glob(s.runner.installed.PostgreSQL + "/*.deb") // the pattern is valid
	for _, file := range packages {
		s.must("", "dpkg-deb", "--extract", file, root)
	}
	found, _ := filepath.Glob(root + "/usr/lib/postgresql/*/bin")
	s.equal("versions of PostgreSQL in "+s.runner.installed.PostgreSQL, len(found), 1)
	libraries, _ := filepath.Glob(root + "/usr/lib/*-linux-gnu")
	addresses, err := node.FreeAddresses(1)
	s.check(err, "a port for PostgreSQL")
	_, port, _ := strings.Cut(addresses[0], ":")
	db := &database{
		programs: found[0], port: port,
		env: append(os.Environ(), "LD_LIBRARY_PATH="+strings.Join(libraries, ":"), "LC_ALL=C"),
	}
	data := filepath.Join(root, "data")
	s.check(os.Mkdir(data, 0o700), "a folder for the data")
	if os.Geteuid() == 0 {
		s.check(exec.Command("chown", unprivilegedUID, data).Run(), "chown %s", data)
	}
	initdb := db.command("initdb", "-D", data, "-A", "trust", "-U", "postgres", "-E", "UTF8", "--no-sync")
	out, err := initdb.CombinedOutput()
	s.check(err, "initdb: %s", out)
	db.companion = s.launch("postgresql",
		db.command("postgres", "-D", data, "-p", port, "-c", "listen_addresses=127.0.0.1",
			"-c", "unix_socket_directories=", "-c", "wal_level=logical", "-c", "fsync=off"))
	db.expect("the database is ready", "1", func() (any, error) { return db.query("SELECT 1") })
	return db
}

// command returns a command that runs a PostgreSQL program as a non-root user.
func (db *database) command(program string, args ...string) *exec.Cmd {
	args = append([]string{filepath.Join(db.programs, program)}, args...)
	if os.Geteuid() == 0 { // changing the user clears the parent death signal, so set it again
		args = append([]string{"setpriv", "--reuid", unprivilegedUID, "--regid", unprivilegedUID, "--clear-groups",
			"--pdeathsig", "KILL"}, args...)
	}
	command := exec.Command(args[0], args[1:]...)
	command.Env, command.Dir = db.env, "/"
	return command
}

// query runs statements and returns the result of the last one.
func (db *database) query(statements string) (string, error) {
	out, err := db.command("psql", "-h", "127.0.0.1", "-p", db.port, "-U", "postgres", "-X", "-q", "-A", "-t", "-v",
		"ON_ERROR_STOP=1", "-c", statements).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

func (db *database) do(statements string) {
	_, err := db.query(statements)
	db.s.check(err, "%s", statements)
}

// debeziumPostgreSQL captures a table's changes with Debezium. A RocketMQ consumer reads them from duolog; with Apache
// Kafka, a Kafka consumer does.
func debeziumPostgreSQL(s *stage) {
	db := s.postgreSQL()
	db.do("CREATE TABLE orders (id int PRIMARY KEY, state text); INSERT INTO orders VALUES (1, 'new'), (2, 'neu'), " +
		"(3, '新')")
	w := s.connect()
	prefix := s.own("shop")
	w.add("orders", "connector.class", "io.debezium.connector.postgresql.PostgresConnector", "plugin.name", "pgoutput",
		"database.hostname", "127.0.0.1", "database.port", db.port, "database.user", "postgres", "database.password",
		"none", "database.dbname", "postgres",
		"topic.prefix", prefix, "topic.delimiter", "_", "table.include.list", "public.orders",
		"topic.creation.default.partitions", "1", "topic.creation.default.replication.factor", "1")
	topic := prefix + "_public_orders"
	changes := s.changes(w, topic)
	snapshot := []string{`{"id":1} r new`, `{"id":2} r neu`, `{"id":3} r 新`}
	w.expect("changes after the snapshot", snapshot, changes)
	db.do("INSERT INTO orders VALUES (4, 'new')")
	db.do("UPDATE orders SET state = 'paid' WHERE id = 4")
	db.do("DELETE FROM orders WHERE id = 1")
	w.expect("changes after an insert, an update and a delete",
		append(snapshot, `{"id":4} c new`, `{"id":4} u paid`, `{"id":1} d `, `{"id":1} tombstone`), changes)
}

// changes reads a Debezium topic and returns each record's key, operation ("r" for a snapshot row) and new row state.
func (s *stage) changes(w *connectWorker, topic string) func() (any, error) {
	if s.runner.nameServer == "" {
		records := s.follow(topic)
		return func() (any, error) {
			var changes []string
			for _, r := range records() {
				changes = append(changes, change(string(r.Key), r.Value))
			}
			return changes, nil
		}
	}
	w.expect("there is a topic "+topic, true, func() (any, error) {
		topics, err := s.admin().ListTopics(s.ctx, topic)
		return topics.Has(topic), err
	})
	g := s.rocketGo(topic)
	g.exists(topic)
	var b inbox
	g.consumer(g.group, topic, b.take, consumer.WithConsumerOrder(true))
	return func() (any, error) {
		var changes []string
		for _, m := range b.all() {
			changes = append(changes, change(m.GetKeys(), m.Body))
		}
		return changes, nil
	}
}

// change summarizes a Debezium record.
func change(key string, value []byte) string {
	if len(value) == 0 {
		return key + " tombstone"
	}
	var event struct {
		Op    string
		After struct{ State string }
	}
	if err := json.Unmarshal(value, &event); err != nil {
		return fmt.Sprintf("%s %v: %s", key, err, value)
	}
	return fmt.Sprintf("%s %s %s", key, event.Op, event.After.State)
}
