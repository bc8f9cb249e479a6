package crc32c

import "testing"

// A processor with wide registers runs the code for narrower ones, too.
func TestUpdateWithoutAVX512(t *testing.T) {
	defer func(was bool) { canFold512 = was }(canFold512)
	canFold512 = false
	TestUpdateAgreesWithTheStandardLibrary(t)
}
