package crc32c

import "testing"

// Tests the 256-bit code on a CPU that would use the 512-bit code.
func TestUpdateWithoutAVX512(t *testing.T) {
	defer func(was bool) { canFold512 = was }(canFold512)
	canFold512 = false
	TestUpdateAgreesWithTheStandardLibrary(t)
}
