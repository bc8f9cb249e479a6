package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/broker/tiering"
)

func TestDoctorReportsObjectStore(t *testing.T) {
	const healthy = "duolog_remote_info{store=\"s3://b\",history=\"h\"} 1\nduolog_remote_up 1\n"
	const lost = `duolog_remote_lost_offsets{topic="a|b",partition="2",first="5",end="9",object="o",cause="c"} 4` + "\n"
	foreign := fmt.Sprintf("duolog_remote_failure{task=\"probe\",error=%q} 1\n", tiering.ErrForeignStore) +
		`duolog_remote_identity_info{identity="abc"} 1`
	for metrics, want := range map[string]string{
		"":      "",
		healthy: "s3://b is readable",
		`duolog_remote_info{store="",history="h"} 1`:                                 "this node cannot read",
		healthy + `duolog_remote_failure{task="upload",error="put \"x\": denied"} 1`: `upload failed: put "x": denied`,
		healthy + `duolog_remote_upload_lag_seconds{shard="a"} 3600`:                 "1h0m0s behind",
		healthy + "duolog_remote_backup_interval_seconds 60\n":                       "no scheduled backup",
		healthy + lost: `topic "a|b", partition 2, offsets 5 to 8 have unreadable records`,
		lost + healthy: "duolog topic trim --offset 9 -p 2 'a|b'",
		healthy + `duolog_remote_uploads_stopped{topic="t",reason="why; how"} 1`: `"t" is not uploaded: why`,
		healthy + foreign: "duolog config set --all-nodes remote.log.storage.replace=abc",
		`duolog_erasure_pending_bytes{place="disk"} 100`:    "about 100 bytes of deleted records wait",
		`duolog_erasure_overdue_seconds{place="shared"} 60`: "1m0s overdue",
		foreign: "the identity of the cluster's store is abc",
	} {
		v := &nodeCheck{doctor: &doctor{}}
		v.checkRemote(gauges(strings.NewReader(metrics)), metrics)
		v.checkErasure(gauges(strings.NewReader(metrics)))
		if got := fmt.Sprint(v.findings); !strings.Contains(got, want) || want == "" && len(v.findings) > 0 {
			t.Errorf("%s: got %s, want %q", metrics, got, want)
		}
	}
}

func TestDoctorAdvisesOnFailedTasks(t *testing.T) {
	lost := &backups.TieredReport{Objects: 1, Problems: []backups.TieredProblem{{Topic: "t", Object: "o"}}}
	for _, test := range []struct{ task, failure, want string }{
		{"probe", tiering.ErrUnbound.Error(), "compare remote.log.storage.url"},
		{"probe", fmt.Sprintf("%v: %v", tiering.ErrUnbound, tiering.ErrReadOnly), "storage.read.only=false"},
		{"backup", lost.Err().Error(), "#missing-and-corrupt-objects"},
		{"backup", "backup failed: denied", "check the bucket"},
	} {
		v := &nodeCheck{doctor: &doctor{}}
		v.noteRemoteProblem(fmt.Sprintf("duolog_remote_failure{task=%q,error=%q} 1", test.task, test.failure), "abc")
		if got := fmt.Sprint(v.findings); !strings.Contains(got, test.want) || strings.Count(got, "failed:") != 1 {
			t.Errorf("%s: got %s, want %q", test.failure, got, test.want)
		}
	}
}
