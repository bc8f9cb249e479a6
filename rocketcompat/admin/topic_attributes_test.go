package admin

import (
	"strings"
	"testing"
)

// TestAttributes checks that a topic attribute sets a config, is accepted as the fixed behavior, or is rejected with an
// explanation.
func TestAttributes(t *testing.T) {
	for _, tc := range []struct{ change, value, sets, rejected string }{
		{"+message.type", "FIFO", "message.type=FIFO", ""},
		{"+message.type", "UNSPECIFIED", "message.type=UNSPECIFIED", ""},
		{"+message.type", "PRIORITY", "message.type=PRIORITY", ""},
		{"+message.type", "LITE", "", "a tag in place of the lite topic's name"},
		{"-message.type", "", "message.type-", ""},
		{"+cleanup.policy", "DELETE", "cleanup.policy=delete", ""},
		{"+cleanup.policy", "delete", "cleanup.policy=delete", ""},
		{"+cleanup.policy", "COMPACTION", "cleanup.policy=compact", ""},
		{"+cleanup.policy", "compact,delete", "cleanup.policy=compact,delete", ""},
		{"+cleanup.policy", "BOTH", "", "only DELETE and COMPACTION"},
		{"-cleanup.policy", "", "cleanup.policy-", ""},
		{"+queue.type", "SimpleCQ", "", ""},
		{"-queue.type", "", "", ""},
		{"+queue.type", "BatchCQ", "", "only SimpleCQ"},
		{"+reserve.time", "-1", "", ""},
		{"+reserve.time", "72", "", "retention.ms"},
		{"+lite.topic.expiration", "30", "", "lite topics are not supported"},
		{"+retention.ms", "60000", "retention.ms=60000", ""},
		{"message.type", "FIFO", "", "must begin with + or -"},
	} {
		ops, configs, err := attributeChanges(map[string]string{tc.change: tc.value})
		sets := ""
		for _, op := range ops {
			sets = op.Name + "-"
			if op.Value != nil {
				sets = op.Name + "=" + *op.Value
			}
		}
		if rejected := err != nil; sets != tc.sets || rejected != (tc.rejected != "") ||
			rejected && !strings.Contains(err.Error(), tc.rejected) {
			t.Errorf("%s=%s sets %q, %v", tc.change, tc.value, sets, err)
		}
		if created := len(configs) == 1; created != strings.Contains(tc.sets, "=") {
			t.Errorf("%s=%s: a new topic has %v", tc.change, tc.value, configs)
		}
	}
}
