package cluster

import (
	"slices"
	"strings"

	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/fault"
)

// Scan selects a page of a shard's retained messages, in the order of their names.
type Scan struct {
	Filter string `json:"filter"`
	After  string `json:"after,omitzero"`
	// Before limits the scan to messages below these offsets; a subscriber gets later ones from the log. If it is nil,
	// the offsets of the Locate apply.
	Before Positions `json:"before,omitzero"`
	// Dollar lets a leading wildcard match names that begin with $.
	Dollar bool `json:"dollar,omitzero"`
	// Visible marks an administrator's scan, in which Before lists the partitions that the caller may read. The names
	// in other partitions are then skipped entirely, because Page.Last would reveal them.
	Visible bool `json:"visible,omitzero"`
}

// Page is the result of a Scan. If More is set, the scan continues after Last.
type Page struct {
	Messages []Retained `json:"messages,omitzero"`
	Last     string     `json:"last,omitzero"`
	More     bool       `json:"more,omitzero"`
}

// Retained is a retained message, with the position of its copy in the log.
type Retained struct {
	Position
	Name   string         `json:"name"`
	Record message.Record `json:"-"`
}

const (
	// retainedOverhead approximates the memory of a retained message beyond its name and record.
	retainedOverhead = 256
	// maxPageBytes limits the pages of one operation.
	maxPageBytes = 256 << 10
)

func (l *shardLeader) loadRetained(key string, value []byte) error {
	name, ok := strings.CutPrefix(key, records.MQTTRetained)
	if !ok {
		return nil
	}
	stored, err := records.DecodeRetained(value)
	if err == nil {
		l.retained.set(newRetainedEntry(name, stored))
	}
	return err
}

func newRetainedEntry(name string, stored records.Retained) retainedEntry {
	at := Position{Queue(stored.Queue), stored.Offset}
	return retainedEntry{name, at, stored.Expires, retainedOverhead + len(name) + len(stored.Batch)}
}

// reserveRetained rejects a retained message that would grow the shard beyond its limit.
func (r *round) reserveRetained(name string, recordBytes int) error {
	growth := int64(retainedOverhead + len(name) + recordBytes)
	if old := r.retained.get(name); old != nil {
		growth -= int64(old.size)
	}
	limit := r.Options().MaxRetainedBytes
	if growth > 0 && r.retained.bytes+r.appends.retained+growth > limit {
		return fault.New(fault.Throttled,
			"the shard has reached its limit of %d bytes of retained messages (mqtt.max.retained.bytes)", limit)
	}
	r.appends.retained += max(growth, 0)
	return nil
}

// retain makes a stored message the retained one of its name.
func (r *round) retain(op *Op, offset message.Offset) {
	if old := r.retained.get(op.Name); old != nil && old.Queue == op.Queue && old.Offset >= offset {
		return // a repeated QoS 2 message
	}
	if len(op.Record.Value) == 0 {
		r.unretain(op.Name)
		return
	}
	stored := records.Retained{
		Queue: message.Queue(op.Queue), Offset: offset, Expires: op.Expires,
		Batch: message.Build([]message.Record{op.Record}, message.BuildOptions{}),
	}
	r.put(records.MQTTRetained+op.Name, stored.Encode())
	r.retained.set(newRetainedEntry(op.Name, stored))
}

func (r *round) unretain(name string) (found bool) {
	if found = r.retained.remove(name); found {
		r.delete(records.MQTTRetained + name)
	}
	return found
}

// sweepRetained deletes the retained messages that have expired or belong to deleted topics.
func (r *round) sweepRetained(deleted []message.TopicID) {
	if len(deleted) == 0 && r.retained.expiring == 0 {
		return
	}
	var names []string
	for e := range r.retained.from("") {
		if e.expired(r.clock()) || slices.Contains(deleted, e.Queue.Topic) {
			names = append(names, e.name)
		}
	}
	for _, name := range names {
		r.unretain(name)
		r.split()
	}
}

func (r *round) scan(op *Op, result *Result, budget *responseBudget) {
	if result.Status != OK {
		return
	}
	own := responseBudget{bytes: min(maxPageBytes, budget.bytes), names: min(20_000, budget.names)}
	granted := own
	for _, s := range op.Scans {
		if s.Before == nil {
			s.Before = result.Offsets
		}
		result.Pages = append(result.Pages, r.page(&s, &own))
	}
	budget.bytes, budget.names = budget.bytes-granted.bytes+own.bytes, budget.names-granted.names+own.names
}

func (r *round) page(s *Scan, budget *responseBudget) Page {
	page, prefix := Page{Last: s.After}, mqtt.LiteralPrefix(s.Filter)
	exact := prefix == s.Filter
	if s.Filter == prefix+"#" { // a/# also matches a
		prefix = strings.TrimSuffix(prefix, "/")
	}
	for e := range r.retained.from(max(prefix, s.After)) {
		switch {
		case e.name == s.After:
			continue
		case !strings.HasPrefix(e.name, prefix) || exact && e.name != prefix:
			return page
		case budget.bytes <= 0 || budget.names <= 0:
			page.More = true
			return page
		}
		before, included := s.Before.Of(e.Queue)
		if s.Visible && !included {
			continue
		}
		page.Last, budget.names = e.name, budget.names-1
		matches := mqtt.Match(s.Filter, e.name) || s.Dollar && mqtt.Covers(s.Filter, e.name)
		if !matches || e.Offset >= before || e.expired(r.clock()) {
			continue
		}
		value, _ := r.store.Records().Get(records.MQTTRetained + e.name)
		if stored, err := records.DecodeRetained(value); err == nil {
			if decoded, err := decodeBatch(stored.Batch, 1); err == nil {
				page.Messages = append(page.Messages, Retained{e.Position, e.name, decoded[0]})
				budget.bytes -= e.size
			}
		}
	}
	return page
}
