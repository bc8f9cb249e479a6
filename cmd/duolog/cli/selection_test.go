package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/admin"
)

func fixedNames(names ...string) Resource {
	return Resource{"topic", kerr.UnknownTopicOrPartition, func(context.Context, *admin.Client) ([]string, error) {
		return slices.Clone(names), nil
	}}
}

func TestSelectionExpandsNames(t *testing.T) {
	for _, test := range []struct {
		args            string
		regex, ifExists bool
		want            string
	}{
		{args: "b a b", want: "[b a] <nil>"},
		{args: "orders", regex: true, want: "[orders] <nil>"},
		{args: "orders|orders-eu", regex: true, want: "[orders orders-eu] <nil>"},
		{args: "ref.* .*-eu", regex: true, want: "[orders-eu refunds] <nil>"},
		{args: "order x", regex: true, want: "[] no topic matches order or x"},
		{args: "order", regex: true, ifExists: true, want: "[] <nil>"},
		{args: "(", regex: true, want: `[] usage: invalid regular expression "("`},
	} {
		s := Selection{Resource: fixedNames("orders", "orders-eu", "refunds"), regex: test.regex,
			ifExists: test.ifExists}
		names, err := s.expand(t.Context(), nil, strings.Fields(test.args))
		if got := fmt.Sprint(names, err); !strings.HasPrefix(got, test.want) {
			t.Errorf("%+v: %s", test, got)
		}
	}
}

func TestUnknownNameIsExplained(t *testing.T) {
	for name, want := range map[string]string{
		"ordrs":  `topic "ordrs" does not exist; did you mean "orders"?`,
		"ord*":   "a pattern needs --regex",
		"zzzzzz": "there are 2 topics",
	} {
		err := fixedNames("orders", "refunds").Explain(t.Context(), nil, name, kerr.UnknownTopicOrPartition)
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}
