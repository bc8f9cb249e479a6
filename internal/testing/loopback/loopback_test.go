package loopback

import (
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// TestFreeAddresses checks that successive calls return different addresses.
func TestFreeAddresses(t *testing.T) {
	var all []string
	for range 10 {
		some, err := FreeAddresses(10)
		must.OK(t, err)
		all = append(all, some...)
	}
	slices.Sort(all)
	if different := slices.Compact(slices.Clone(all)); len(different) != len(all) {
		t.Errorf("of %d addresses %d are different", len(all), len(different))
	}
	if _, err := FreeAddresses(blockSize); err == nil {
		t.Error("there are more addresses than a block has")
	}
}
