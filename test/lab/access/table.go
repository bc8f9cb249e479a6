package access

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
)

// Credentials that a client comes with.
const (
	right   = "right"
	wrong   = "wrong"
	expired = "expired"
	missing = "missing"
)

// Topics that it writes to. It may see the denied one, so the write itself is what is refused.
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

// Outcomes besides the names of codes.
const (
	stored = "stored"
	cutOff = "cut-off" // the client tells no code; sarama forgets that of a failed login
)

// A try is one write of one client. Programs in other languages read it from a line; see String.
type try struct {
	client, listener, mechanism, credentials, topic string

	address string
	secret  string // a password, a token, or the file of a key and its certificate; "" if it is missing
}

// triesOf are all that a client makes by one way.
func triesOf(client, listener, mechanism, address string, s *secrets) (all []try) {
	for _, credentials := range []string{right, wrong, expired, missing} {
		for _, topic := range topics {
			all = append(all, try{client, listener, mechanism, credentials, topic, address, s.of(mechanism)[credentials]})
		}
	}
	return all
}

func (t try) tls() bool {
	return strings.HasSuffix(t.listener, "SSL") || strings.HasSuffix(t.listener, "TLS")
}

// row names the tries that differ in their topic alone.
func (t try) row() string {
	return strings.Join([]string{t.client, t.listener, t.mechanism, t.credentials}, " ")
}

// patienceMillis is when a client gives up. Some try again until then if they are cut off, so it is short where no answer is expected. That nothing of
// theirs was stored is checked apart.
func (t try) patienceMillis() int {
	if t.credentials == missing || t.mechanism == certificate && t.credentials != right {
		return 3_000
	}
	return 120_000
}

// String is the line for programs. They send the row as the message.
func (t try) String() string {
	return fmt.Sprintf("%s\t%s\t%t\t%s\t%s\t%s\t%d", t.row(), t.address, t.tls(), t.mechanism, t.secret, t.topic, t.patienceMillis())
}

// ours is the answer that a node of ours has to give where the original has given one.
func (t try) ours(original string) string {
	if strings.HasPrefix(t.listener, "remoting") && t.credentials != right {
		return "NO_PERMISSION" // Apache RocketMQ's name server asks for no signature, and tells anybody whether a topic exists
	}
	if strings.HasPrefix(t.listener, "gRPC") && original == cutOff {
		return "UNAUTHORIZED" // at the proxy, a producer that may not write fails without a code
	}
	return original
}

// table has outcomes by row and topic.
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
	_ = w.Flush() // into memory
	return out.Bytes()
}
