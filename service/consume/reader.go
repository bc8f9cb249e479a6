package consume

import (
	"bytes"
	"net/netip"
	"strings"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/filter"
	"github.com/duolog/duolog/service/route"
)

// reader converts and filters the records of one queue for a read.
type reader struct {
	request *Read
	at      route.Queue
	broker  string // that the client has addressed
	queueID int32
	host    netip.AddrPort // see delivery.Message.HolderHost
	access  *access.Copies
	limit   int // messages
	bytes   int
	last    delivery.Message // the message last returned by show

	Matcher
}

// Matcher applies a filter to the messages of one read.
type Matcher struct {
	Service   *Service
	Filter    *filter.Filter
	candidate candidate // the last message evaluated
	encoded   []byte    // buffer for its properties
	compared  int       // see comparedBytes
}

// checkStillEnabled fails if the group was paused while the read waited.
func (m *reader) checkStillEnabled() error {
	return checkNotPaused(route.GroupConfigs(m.Service.env.Image(), m.request.Group), m.request.Group, m.broker)
}

// show converts a record to the message that a consumer receives. The result is valid until the next call.
func (m *reader) show(found *rocketcore.Found, r *message.Record, a *message.Attributes) *delivery.Message {
	m.last.Set(m.Service.env, m.request.Topic.Name, m.queueID, found, r, a)
	m.last.HolderHost = m.host
	if m.request.WithRecord {
		m.last.Record = delivery.View(m.Service.env, found, r, a)
	}
	return &m.last
}

// MaxBodyBytes is the largest body that RocketMQ clients accept: their frame limit of 16 MiB, less space for the header
// and properties.
const MaxBodyBytes = 16<<20 - 128<<10

// isOversized reports and logs a message that must be skipped: a Kafka record that exceeds MaxBodyBytes.
func (m *reader) isOversized(d *delivery.Message) bool {
	if len(d.Body) <= MaxBodyBytes {
		return false
	}
	m.Service.oversized.Inc()
	m.Service.env.Log.Warn("skipping record that exceeds the RocketMQ frame limit", "topic", d.Topic,
		"queue", d.QueueID, "offset", d.Offset, "group", m.request.Group, "bytes", len(d.Body), "limit", MaxBodyBytes)
	return true
}

// comparedBytes limits the filter work of one queue read, measured as expression terms times property bytes. A typical
// expression reaches scannedBytes first; one with thousands of terms would otherwise occupy a core for seconds.
const comparedBytes = 256 << 20

// termBytes is the base cost of evaluating a term.
const termBytes = 64

// Wants reports whether the filter accepts a record's tag.
func (m *Matcher) Wants(r *message.Record) bool {
	return !m.Filter.ByTag() || m.Filter.Wants(r.Tag())
}

// Matches reports whether the filter accepts a message's properties.
func (m *Matcher) Matches(d *delivery.Message) bool {
	terms := m.Filter.Terms()
	if terms == 0 {
		return true
	}
	table := d.Table
	if len(d.Properties) > 0 {
		m.encoded = d.AppendTable(m.encoded[:0])
		table = m.encoded
	}
	m.candidate = candidate{table, m.Service.env.Options().DeliveryProperties(d.Batched)}
	m.compared += terms * (termBytes + len(table))
	matched := m.Filter.Matches(&m.candidate)
	if !matched {
		m.Service.declined.Inc()
	}
	return matched
}

// OverBudget reports whether the read has reached comparedBytes and must end with the current message.
func (m *Matcher) OverBudget() bool { return m.compared >= comparedBytes }

// candidate exposes a message to a filter, with the properties that its consumer would see.
type candidate struct {
	table []byte // encoded
	added string // see DeliveryProperties
}

// Property implements sql92.Properties. For duplicate names the last value wins, as in clients.
func (c *candidate) Property(name string) []byte {
	if strings.Contains(c.added, name) {
		for added, value := range rocketfmt.Properties(c.added) {
			if added == name {
				return []byte(value)
			}
		}
	}
	var found []byte
	for rest := c.table; len(rest) > 0; {
		end := bytes.IndexByte(rest, rocketfmt.ValueEnd)
		if end < 0 {
			break
		}
		if at := len(name); end > at+1 && rest[at] == rocketfmt.NameEnd && string(rest[:at]) == name {
			found = rest[at+1 : end]
		}
		rest = rest[end+1:]
	}
	return found
}
