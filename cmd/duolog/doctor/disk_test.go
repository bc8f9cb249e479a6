package doctor

import (
	"strings"
	"testing"
)

func TestDoctorDiskAdvice(t *testing.T) {
	const full = "duolog_disk_used_ratio 0.96\nduolog_disk_size_bytes 1e+10\nduolog_disk_free_bytes " +
		"4e+08\nduolog_disk_data_bytes 9e+09\n"
	row := func(kind, topic, bytes string) string {
		return `duolog_disk_topic_bytes{kind="` + kind + `",topic="` + topic + `"} ` + bytes + "\n"
	}
	tests := []struct {
		name, metrics string
		verdict       Verdict
		want, not     string
	}{
		{"space", "duolog_disk_used_ratio 0.5\nduolog_disk_free_bytes 1e+09\n", OK, "50 % full", "enlarge"},
		{
			"near the watermark", "duolog_disk_used_ratio 0.88\nduolog_disk_free_bytes 1e+09\n", Warning,
			"at 95 % or more", "topics",
		},
		{"reserve", "duolog_disk_used_ratio 0.6\nduolog_disk_free_bytes 1e+06\nduolog_disk_reserve_bytes 2097152\n",
			Wrong, "2 MiB are reserved", "95 %"},
		{
			"stalled", "duolog_disk_used_ratio 1\nduolog_disk_stalled_writes 2\n", Wrong,
			"waiting for free space", "topics",
		},
		{"compacted", full + row("compacted", "prices", "8e+09") + row("retention", "orders", "1e+06"), Wrong,
			"delete keys with tombstones", "orders"},
		{
			"retention", full + row("retention", "orders", "8e+09"), Wrong,
			"topic alter orders --config retention.ms", "tombstones",
		},
		{"unlimited", full + row("unlimited", "archive", "8e+09"), Wrong, "topic purge archive", "shorten"},
		{"delayed", full + row("delayed", "jobs", "5e+09") + row("retention", "orders", "3e+09"), Wrong,
			"delay list jobs), then recall or flush them; shorten the retention of orders", "purge"},
		{"other files", full + "duolog_disk_data_bytes 1e+08\n" + row("retention", "orders", "1e+08"), Wrong,
			"remove other files", "shorten"},
	}
	for _, test := range tests {
		v := &nodeCheck{doctor: &doctor{}, settings: map[string]string{"log.disk.high.watermark": "95"}}
		v.checkDisk(gauges(strings.NewReader(test.metrics)))
		f := v.findings[0]
		if text := f.Message + " " + f.Remedy; f.Verdict != test.verdict || !strings.Contains(text, test.want) ||
			strings.Contains(text, test.not) {
			t.Errorf("%s: %+v", test.name, f)
		}
	}
}
