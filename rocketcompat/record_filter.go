package rocketcompat

import (
	"github.com/duolog/duolog/rocketcompat/filter"
	"github.com/duolog/duolog/rocketcore/message"
)

// RecordFilter applies an SQL92 expression to records delivered to Kafka consumers. It evaluates the same properties
// that RocketMQ consumers see.
type RecordFilter struct{ filter *filter.Filter }

// ParseRecordFilter parses an expression. Errors wrap filter.ErrParse.
func ParseRecordFilter(expression string) (*RecordFilter, error) {
	f, err := filter.Parse(filter.TypeSQL92, expression)
	if err != nil {
		return nil, err
	}
	return &RecordFilter{f}, nil
}

// Wants reports whether a record matches. a holds its RocketMQ attributes, and is nil if a Kafka client wrote it.
func (f *RecordFilter) Wants(r *message.Record, a *message.Attributes) bool {
	m := message.FromRecord(*r, a)
	return f.filter.Matches(propertiesOf(m.Properties))
}

// propertiesOf exposes a message's properties to a filter. For duplicate names the last value wins.
type propertiesOf []message.Property

// Property implements sql92.Properties.
func (p propertiesOf) Property(name string) (value []byte) {
	for i := range p {
		if p[i].Name == name {
			value = []byte(p[i].Value)
		}
	}
	return value
}
