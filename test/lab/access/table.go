package access

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
)

// Kinds of client credentials.
const (
	right   = "right"
	wrong   = "wrong"
	expired = "expired"
	missing = "missing"
)

// Target topics. The client can describe the denied topic, so the write itself is denied.
const (
	allowed = "allowed"
	denied  = "denied"
	unknown = "unknown"
)

var topics = []string{allowed, denied, unknown}

// Mechanisms without a password.
const (
	certificate = "certificate"
	oauthBearer = "OAUTHBEARER"
)

// Outcomes other than error code names.
const (
	stored = "stored"
	cutOff = "cut-off" // the client reports no code; sarama drops the code of an authentication failure
)

// An attempt is one write by one client. Programs in other languages read it as a line; see String.
type attempt struct {
	client, listener, mechanism, credentials, topic string

	address string
	secret  string // password, token, or path of a key and certificate; "" if missing
}

// attemptsOf returns all attempts of a client for one listener and mechanism.
func attemptsOf(client, listener, mechanism, address string, s *secrets) (all []attempt) {
	for _, credentials := range []string{right, wrong, expired, missing} {
		for _, topic := range topics {
			all = append(all,
				attempt{client, listener, mechanism, credentials, topic, address, s.of(mechanism)[credentials]})
		}
	}
	return all
}

func (t attempt) tls() bool {
	return strings.HasSuffix(t.listener, "SSL") || strings.HasSuffix(t.listener, "TLS")
}

// row returns the table key shared by attempts that differ only in their topic.
func (t attempt) row() string {
	return strings.Join([]string{t.client, t.listener, t.mechanism, t.credentials}, " ")
}

// timeoutMillis returns the client timeout. Some clients retry until the timeout when disconnected, so it is short if
// no response is expected. checkStored verifies separately that such writes were not stored.
func (t attempt) timeoutMillis() int {
	if t.credentials == missing || t.mechanism == certificate && t.credentials != right {
		return 3_000
	}
	return 120_000
}

// String returns the input line for external programs. They send the row key as the message.
func (t attempt) String() string {
	return fmt.Sprintf("%s\t%s\t%t\t%s\t%s\t%s\t%d", t.row(), t.address, t.tls(), t.mechanism, t.secret, t.topic,
		t.timeoutMillis())
}

// expected returns the outcome required of duolog, given the Apache broker's outcome.
func (t attempt) expected(original string) string {
	if strings.HasPrefix(t.listener, "remoting") && t.credentials != right {
		return "NO_PERMISSION" // Apache RocketMQ's name server requires no signature and reveals whether a topic exists
	}
	if strings.HasPrefix(t.listener, "gRPC") && original == cutOff {
		return "UNAUTHORIZED" // with Apache's proxy, an unauthorized producer fails without a code
	}
	return original
}

// table holds outcomes by row and topic.
type table map[string]map[string]string

func (t table) set(row, topic, outcome string) {
	if t[row] == nil {
		t[row] = map[string]string{}
	}
	t[row][topic] = outcome
}

const heading = "client listener mechanism credentials"

func parseTable(text string) table {
	t, named := table{}, len(strings.Fields(heading))
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) == named+len(topics) {
			for i, topic := range topics {
				t.set(strings.Join(words[:named], " "), topic, words[named+i])
			}
		}
	}
	delete(t, heading)
	return t
}

func (t table) text() []byte {
	var out bytes.Buffer
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	line := func(row string, cells ...string) {
		fmt.Fprintln(w, strings.Join(append(strings.Fields(row), cells...), "\t"))
	}
	line(heading, topics...)
	for _, row := range slices.Sorted(maps.Keys(t)) {
		line(row, t[row][allowed], t[row][denied], t[row][unknown])
	}
	_ = w.Flush() // writes to memory
	return out.Bytes()
}
