package grpcapi

import (
	"strings"
	"testing"
)

// FuzzSignature checks that a header verifies exactly if it contains the HMAC of the time, in upper or lower case.
func FuzzSignature(f *testing.F) {
	const time, secret, right = "20260102T030405Z", "pencil", "0128363a94438b034ff0253053b0d45e35636fb8"
	const before = "MQv2-HMAC-SHA1 Credential=alice/region/service, SignedHeaders=x-mq-date-time, Signature="
	if s := parseSignature(before + right); s != (signature{"alice", right}) {
		f.Errorf("a client's header is read as %+v", s)
	}
	for _, given := range []string{right, strings.ToUpper(right), right + "x", right[:38], ""} {
		f.Add(before + given)
	}
	f.Fuzz(func(t *testing.T, header string) {
		if s := parseSignature(header); s.verify(time, secret) != strings.EqualFold(s.hex, right) ||
			s.verify(time, "pen") {
			t.Errorf("%+v is judged wrongly", s)
		}
	})
}
