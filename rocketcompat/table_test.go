package rocketcompat

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/manual/generated"
	"github.com/duolog/duolog/protocol/remoting"
)

const compatibility = "../docs/compatibility-rocketmq.md"

// TestCompatibilityPage checks that the tables in docs/compatibility-rocketmq.md match the request table.
func TestCompatibilityPage(t *testing.T) {
	generated.Part(t, compatibility, "rocketmq requests", requestCodesTable())
	generated.Part(t, compatibility, "rocketmq permissions", permissionsTable())
}

// requestCodesTable lists every request code and whether it is supported.
func requestCodesTable() string {
	var b strings.Builder
	b.WriteString("| Code | Name | Supported | Notes |\n|---:|---|---|---|\n")
	served := 0
	for _, code := range remoting.RequestCodes() {
		yes, row := "–", table[code]
		if row.served {
			yes = "yes"
			served++
		}
		fmt.Fprintf(&b, "| %d | %v | %s | %s |\n", code, code, yes, strings.ReplaceAll(row.note, "|", `\|`))
	}
	fmt.Fprintf(&b, "\n%d codes are supported.\n", served)
	return b.String()
}

// permissionsTable groups the supported requests by the ACLs that they require.
func permissionsTable() string {
	requests := map[string][]string{}
	for _, code := range remoting.RequestCodes() {
		if table[code].served {
			description := permissions[code].description
			requests[description] = append(requests[description], code.String())
		}
	}
	var b strings.Builder
	b.WriteString("| Permission | Requests |\n|---|---|\n")
	for _, description := range slices.Sorted(maps.Keys(requests)) {
		fmt.Fprintf(&b, "| %s | %s |\n", description, strings.Join(requests[description], ", "))
	}
	return b.String()
}
