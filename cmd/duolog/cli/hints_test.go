package cli

import (
	"strings"
	"testing"
)

func TestDenialHintQuotesPrincipal(t *testing.T) {
	got := completeDenial(`User:CN=Order Service is not authorized to Write Topic "a" (duolog acl explain says why)`)
	if want := "duolog acl explain 'User:CN=Order Service' write topic:a)"; !strings.HasSuffix(got, want) {
		t.Errorf("got %s, want the suffix %s", got, want)
	}
}
