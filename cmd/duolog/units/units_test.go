package units

import "testing"

func TestValuesWithUnits(t *testing.T) {
	for _, test := range []struct{ name, value, plain, readable string }{
		{"retention.ms", "7d", "604800000", "7d"},
		{"retention.ms", "1.5d", "129600000", "1d12h"},
		{"retention.ms", "2w1h30m", "1215000000", "14d1h30m"},
		{"retention.ms", "-1", "-1", ""},
		{"retention.ms", "9223372036854775807", "9223372036854775807", ""},
		{"retention.ms", "999999999d", "", ""},
		{"retention.ms", "1GiB", "", ""},
		{"log.retention.hours", "7d", "168", "7d"},
		{"log.retention.hours", "90m", "", ""},
		{"offsets.retention.minutes", "1h", "60", "1h"},
		{"retention.bytes", "1.5 GiB", "1610612736", "1.5GiB"},
		{"max.message.bytes", "1MB", "1000000", "976.6KiB"},
		{"retention.bytes", "7d", "", ""},
		{"rocketmq.alias", "7d", "7d", ""},
	} {
		plain, err := PlainNumber(test.name, test.value)
		if err != nil {
			plain = ""
		}
		if readable := WithUnit(test.name, plain); plain != test.plain || readable != test.readable {
			t.Errorf("%+v: %q, %q, %v", test, plain, readable, err)
		}
	}
}
