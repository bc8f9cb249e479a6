package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestDoctorReportsObjectStore(t *testing.T) {
	const healthy = "duolog_remote_info{store=\"s3://b\",history=\"h\"} 1\nduolog_remote_up 1\n"
	for metrics, want := range map[string]string{
		"":      "",
		healthy: "s3://b is readable",
		`duolog_remote_info{store="",history="h"} 1`:                                 "this node cannot read",
		healthy + `duolog_remote_failure{task="upload",error="put \"x\": denied"} 1`: `upload failed: put "x": denied`,
		healthy + `duolog_remote_upload_lag_seconds{shard="a"} 3600`:                 "1h0m0s behind",
		healthy + "duolog_remote_backup_interval_seconds 60\n":                       "no scheduled backup",
	} {
		v := &nodeCheck{doctor: &doctor{}}
		v.checkRemote(gauges(strings.NewReader(metrics)), metrics)
		if got := fmt.Sprint(v.findings); !strings.Contains(got, want) || want == "" && len(v.findings) > 0 {
			t.Errorf("%s: got %s, want %q", metrics, got, want)
		}
	}
}
