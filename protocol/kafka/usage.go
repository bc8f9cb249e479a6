package kafka

import (
	"strconv"
	"sync"

	"github.com/duolog/duolog/internal/metrics"
)

// usage counts requests by client software, API and version, so that operators can tell which clients an upgrade would
// break. Clients report their own software name (KIP-511) and can send anything, so only the first maxSoftware names
// get their own label.
type usage struct {
	requests *metrics.CounterFamily

	mu       sync.Mutex // guards the fields below
	software map[software]bool
}

const (
	maxSoftware      = 100
	maxSoftwareBytes = 64 // per name or version; longer ones are counted as "other"
)

// software is the name and version that a client reported; empty if it reported none.
type software struct{ name, version string }

func newUsage(r *metrics.Registry) *usage {
	return &usage{software: map[software]bool{}, requests: r.Counters("duolog_kafka_client_requests_total",
		"Kafka requests by self-reported client software, API and version.", "software", "software_version", "api",
		"api_version")}
}

// admit returns the software labels under which a client is counted.
func (u *usage) admit(s software) software {
	if s.name == "" {
		return software{"unknown", ""}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.software[s] {
		return s
	}
	if len(u.software) == maxSoftware || len(s.name) > maxSoftwareBytes || len(s.version) > maxSoftwareBytes {
		return software{"other", ""}
	}
	u.software[s] = true
	return s
}

// connUsage caches the counters of one connection. Only the connection's reader goroutine accesses it.
type connUsage struct {
	by       software
	counters map[usageKey]metrics.Counter
}

type usageKey struct{ key, version int16 }

// count counts a request.
func (u *usage) count(c *Conn, row *servedAPI, version int16) {
	k := usageKey{int16(row.api.Key), version}
	if now := c.currentSoftware(); c.usage.counters == nil || c.usage.by != now {
		c.usage = connUsage{by: now, counters: map[usageKey]metrics.Counter{}}
	}
	counter, ok := c.usage.counters[k]
	if !ok {
		s := u.admit(c.usage.by)
		counter = u.requests.With(s.name, s.version, row.api.Key.Name(), strconv.Itoa(int(version)))
		c.usage.counters[k] = counter
	}
	counter.Inc()
}
