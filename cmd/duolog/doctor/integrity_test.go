package doctor

import (
	"strings"
	"testing"
)

func TestDoctorReportsIntegrity(t *testing.T) {
	const reason = `log is corrupt: shards/0/1/log/a.log at byte 4208 (entry 9): "x"`
	row := func(replicated string) string {
		return "duolog_corrupt_files 1\nduolog_corrupt_file_info{error=\"" + strings.ReplaceAll(reason, `"`, `\"`) +
			`",replicated="` + replicated + "\"} 1\n"
	}
	for _, c := range []struct {
		name, metrics string
		verdict       Verdict
		says, mend    string
	}{
		{"no pass yet", "duolog_corrupt_files 0\n", OK, "has not completed a pass", ""},
		{
			"scrubbed", "duolog_corrupt_files 0\nduolog_scrub_last_pass_timestamp_seconds 1.7e+09\n", OK,
			"2023-11-14T22:13:20Z", "",
		},
		{
			"repaired", "duolog_corrupt_files 0\nduolog_corruptions_repaired_total 2\n", Warning,
			"2 corrupt files repaired", "disk",
		},
		{"replicated", row("true"), Wrong, reason, "automatic"},
		{"only replica", row("false"), Wrong, reason, "duolog log repair --data-dir /var/lib/duolog"},
	} {
		v := &nodeCheck{doctor: &doctor{}, node: "node 1", settings: map[string]string{"data.dir": "/var/lib/duolog"}}
		v.checkIntegrity(gauges(strings.NewReader(c.metrics)), c.metrics)
		if f := v.findings[0]; f.Verdict != c.verdict || !strings.Contains(f.Message, c.says) ||
			!strings.Contains(f.Remedy, c.mend) {
			t.Errorf("%s: got %+v", c.name, f)
		}
	}
}
