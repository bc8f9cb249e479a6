package main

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
		verdict       verdict
		says, mend    string
	}{
		{"no pass yet", "duolog_corrupt_files 0\n", well, "has not completed a pass", ""},
		{"scrubbed", "duolog_corrupt_files 0\nduolog_scrub_last_pass_timestamp_seconds 1.7e+09\n", well, "2023-11-14T22:13:20Z", ""},
		{"repaired", "duolog_corrupt_files 0\nduolog_corruptions_repaired_total 2\n", dubious, "2 corrupt files repaired", "disk"},
		{"replicated", row("true"), wrong, reason, "automatic"},
		{"only replica", row("false"), wrong, reason, "duolog log repair --data-dir /var/lib/duolog"},
	} {
		v := &visit{doctor: &doctor{}, node: "node 1", settings: map[string]string{"data.dir": "/var/lib/duolog"}}
		v.lookAtIntegrity(gauges(strings.NewReader(c.metrics)), c.metrics)
		if f := v.findings[0]; f.Verdict != c.verdict || !strings.Contains(f.Says, c.says) || !strings.Contains(f.Mend, c.mend) {
			t.Errorf("%s: got %+v", c.name, f)
		}
	}
}
