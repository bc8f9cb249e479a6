package demo

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/test/harness/history"
)

// wantedTag is the tag that the filtering group subscribes to.
const wantedTag = "paid"

var tags = []string{"created", wantedTag, "shipped", "returned"}

// An order is the content of one record. It is derived from the producer and sequence number, so a consumer can verify
// it.
type order struct {
	source string // the client that wrote it
	number int
}

func (o order) key() string { return fmt.Sprintf("order-%s-%d", o.source, o.number) }
func (o order) tag() string { return tags[o.number%len(tags)] }

func (o order) body() []byte {
	return fmt.Appendf(nil, `{"source":%q,"number":%d,"note":%q}`, o.source, o.number,
		strings.Repeat("grüße ", o.number%7))
}

// headers returns the record's headers other than TAGS, in order.
func (o order) headers() [][2]string {
	return [][2]string{{"source", o.source}, {"number", strconv.Itoa(o.number)}, {"région", "华东"}}
}

// parseKey finds the order that has this key.
func parseKey(key string) (order, error) {
	var o order
	parts := strings.Split(key, "-")
	if len(parts) != 3 {
		return o, fmt.Errorf("key %q was never written", key)
	}
	n, err := strconv.Atoi(parts[2])
	o = order{parts[1], n}
	if err != nil || o.key() != key {
		return o, fmt.Errorf("key %q was never written", key)
	}
	return o, nil
}

// check compares a received record with the order.
func (o order) check(body []byte, tag string, header func(name string) string) error {
	if !bytes.Equal(body, o.body()) {
		return fmt.Errorf("%s: body is %q, %q was written", o.key(), body, o.body())
	}
	if tag != o.tag() {
		return fmt.Errorf("%s: tag is %q, %q was written", o.key(), tag, o.tag())
	}
	for _, h := range o.headers() {
		if got := header(h[0]); got != h[1] {
			return fmt.Errorf("%s: header %q is %q, %q was written", o.key(), h[0], got, h[1])
		}
	}
	return nil
}

// A groupTally tracks the records that one group has received and those it expects.
type groupTally struct {
	*history.Tally
	group   string
	wanted  func(order) bool
	records []string // keys of all expected records
}

// newGroupTally expects every order from sources that wanted accepts.
func newGroupTally(group string, sources map[string]int, wanted func(order) bool) *groupTally {
	r := &groupTally{Tally: history.NewTally(), group: group, wanted: wanted}
	for source, n := range sources {
		for i := range n {
			if o := (order{source, i}); wanted(o) {
				r.records = append(r.records, o.key())
			}
		}
	}
	return r
}

// take verifies and counts a record. A mismatch fails the group.
func (r *groupTally) take(key string, body []byte, tag string, header func(name string) string) error {
	o, err := parseKey(key)
	if err == nil {
		err = o.check(body, tag, header)
	}
	if err == nil && !r.wanted(o) {
		err = fmt.Errorf("%s does not match the subscription", key)
	}
	if err != nil {
		r.Fail(err)
		return fmt.Errorf("group %s: %w", r.group, err)
	}
	r.Got(key)
	return nil
}

// result returns nil if exactly the expected records arrived, once each.
func (r *groupTally) result() error {
	if err := r.Check(1, slices.Values(r.records)); err != nil {
		return fmt.Errorf("group %s: %w", r.group, err)
	}
	return nil
}
