package kafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// API is one row of the table: an API key, its supported versions, and its handler.
type API struct {
	Key      kmsg.Key
	Min, Max int16 // versions that the handler understands
	Handle   Handler
	// ReuseRequest allows the request's memory to be reused once the reply is encoded. The handler must copy any
	// strings and bytes that it keeps, or hold a reference to Request.Memory.
	ReuseRequest bool
	// Serial delays the handler until the connection's earlier responses are written. It is for handlers that build a
	// response of any size in phase one, of which a client could otherwise queue hundreds.
	Serial bool
	// Expansion, if set, runs before the handler. It may remove redundant entries from the request, and returns the
	// memory that the request needs in addition to the cost of its entries.
	Expansion func(kmsg.Request) int64
	Note      string // behaviour note for docs/compatibility.md
}

// firstFlexible returns the first version with tagged fields, or Max+1 if there is none (KIP-482).
func (a API) firstFlexible() int16 {
	request := kmsg.RequestForKey(int16(a.Key))
	for v := a.Min; v <= a.Max; v++ {
		request.SetVersion(v)
		if request.IsFlexible() {
			return v
		}
	}
	return a.Max + 1
}

// Table lists the supported APIs. Any other API is neither advertised nor served.
type Table struct {
	rows  []API // sorted by key
	byKey map[int16]*API
}

// NewTable validates the rows: keys must be known and unique, the codec must support the versions, and ApiVersions must
// be present.
func NewTable(rows []API) (*Table, error) {
	t := &Table{rows: slices.Clone(rows), byKey: map[int16]*API{}}
	slices.SortFunc(t.rows, func(a, b API) int { return int(a.Key) - int(b.Key) })
	for i := range t.rows {
		row := &t.rows[i]
		request := kmsg.RequestForKey(int16(row.Key))
		switch {
		case request == nil || !hasLayout(row.Key):
			return nil, fmt.Errorf("kafka: no codec for key %d", row.Key)
		case row.Min < 0 || row.Max < row.Min || row.Max > request.MaxVersion():
			return nil, fmt.Errorf("kafka: %s: invalid version range %d to %d", row.Key.Name(), row.Min, row.Max)
		case row.Handle == nil:
			return nil, fmt.Errorf("kafka: %s has no handler", row.Key.Name())
		case t.byKey[int16(row.Key)] != nil:
			return nil, fmt.Errorf("kafka: duplicate API %s", row.Key.Name())
		}
		t.byKey[int16(row.Key)] = row
	}
	if t.byKey[int16(kmsg.ApiVersions)] == nil {
		return nil, fmt.Errorf("kafka: table must include ApiVersions")
	}
	return t, nil
}

// Rows returns the table, sorted by key. It must not be changed.
func (t *Table) Rows() []API { return t.rows }
