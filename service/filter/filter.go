package filter

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/filter/sql92"
)

// ErrParse is wrapped by every error for an invalid expression.
var ErrParse = errors.New("cannot parse the subscription")

// Types of expressions (class ExpressionType). The empty type is TypeTag.
const (
	TypeTag   = "TAG"
	TypeSQL92 = "SQL92"
)

// All is the expression that matches every message.
const All = "*"

// Limits of a tag expression.
const (
	maxExpressionBytes = 16 << 10
	maxTags            = 1024
)

// Filter is a parsed subscription expression.
type Filter struct {
	expression string
	tags       map[string]struct{} // nil: no tag filter
	hashes     map[int64]struct{}
	sql        *sql92.Expression // nil for type TAG
}

// Parse parses an expression of the given type. Tags are separated by "||" and trimmed; an empty expression or "*"
// matches everything (FilterAPI.buildSubscriptionData). Errors wrap ErrParse.
func Parse(kind, expression string) (*Filter, error) {
	switch kind {
	case "", TypeTag:
		return parseTags(expression)
	case TypeSQL92:
		sql, err := sql92.Parse(expression)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrParse, err)
		}
		return &Filter{expression: expression, sql: sql}, nil
	}
	return nil, fmt.Errorf("%w: unknown expression type %q; use %s or %s", ErrParse, shorten(kind), TypeTag, TypeSQL92)
}

func parseTags(expression string) (*Filter, error) {
	if len(expression) > maxExpressionBytes {
		return nil, fmt.Errorf("%w: the expression has %d bytes, the limit is %d", ErrParse, len(expression),
			maxExpressionBytes)
	}
	f := &Filter{expression: expression}
	if expression == "" || expression == All {
		return f, nil
	}
	f.tags, f.hashes = map[string]struct{}{}, map[int64]struct{}{}
	for tag := range strings.SplitSeq(expression, "||") {
		tag = strings.TrimSpace(tag)
		if tag == "" {
			continue
		}
		if len(f.tags) == maxTags {
			return nil, fmt.Errorf("%w: the expression has more than %d tags", ErrParse, maxTags)
		}
		f.tags[tag] = struct{}{}
		f.hashes[message.TagHash(tag)] = struct{}{}
	}
	if len(f.tags) == 0 {
		return nil, fmt.Errorf("%w: %q contains no tag", ErrParse, shorten(expression))
	}
	return f, nil
}

// Everything reports whether the filter matches every message.
func (f *Filter) Everything() bool { return f.tags == nil && f.sql == nil }

// Same reports whether two filters match the same messages. SQL92 expressions are compared as text.
func (f *Filter) Same(other *Filter) bool {
	if f.sql != nil || other.sql != nil {
		return f.sql != nil && other.sql != nil && f.expression == other.expression
	}
	return f.Everything() == other.Everything() && maps.Equal(f.tags, other.tags)
}

// Tags returns the filter's tags in no particular order. It is empty unless the filter is by tag.
func (f *Filter) Tags() []string { return slices.AppendSeq([]string{}, maps.Keys(f.tags)) }

// Hashes returns the sorted hashes of the filter's tags, as Apache RocketMQ reports them. It is empty unless the filter
// is by tag.
func (f *Filter) Hashes() []int32 {
	hashes := make([]int32, 0, len(f.hashes))
	for hash := range f.hashes {
		hashes = append(hashes, int32(hash))
	}
	slices.Sort(hashes)
	return hashes
}

// WantsHash reports whether a message with this tag hash can match. known is false if the hash is unavailable without
// reading the message.
func (f *Filter) WantsHash(hash int64, known bool) bool {
	if f.tags == nil || !known {
		return true
	}
	_, ok := f.hashes[hash]
	return ok
}

// ByTag reports whether the filter selects by tag.
func (f *Filter) ByTag() bool { return f.tags != nil }

// Wants reports whether a message with this tag can match; "" means no tag.
func (f *Filter) Wants(tag string) bool {
	if f.tags == nil {
		return true
	}
	_, ok := f.tags[tag]
	return ok
}

// Terms returns the number of terms that Matches evaluates, or 0 if there is no SQL92 expression.
func (f *Filter) Terms() int {
	if f.sql == nil {
		return 0
	}
	return f.sql.Terms()
}

// HasQuotedNames reports whether the filter has an SQL92 expression with a property name in double quotes.
func (f *Filter) HasQuotedNames() bool { return f.sql != nil && f.sql.HasQuotedNames() }

// Matches reports whether a message with these properties passes the SQL92 expression, if there is one.
func (f *Filter) Matches(p sql92.Properties) bool { return f.sql == nil || f.sql.Matches(p) }

func shorten(s string) string {
	const limit = 64
	if len(s) > limit {
		return s[:limit] + "…"
	}
	return s
}
