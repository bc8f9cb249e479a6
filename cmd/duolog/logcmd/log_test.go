package logcmd

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
)

func TestLinesInBothFormats(t *testing.T) {
	for format, want := range map[string]string{
		"text": "  frame index=7 key=a\\nb time=2023-11-14T22:13:20.000Z\n",
		"json": `{"what":"frame","index":7,"key":"a\nb","time":"2023-11-14T22:13:20.000Z"}` + "\n",
	} {
		var out strings.Builder
		newPrinter(&out, format).line("  frame", field{"index", 7}, field{"key", "a\nb"}, field{"time", clock(1.7e12)})
		if out.String() != want {
			t.Errorf("%s: %q, want %q", format, &out, want)
		}
	}
}

func TestLogsOfDirectory(t *testing.T) {
	for _, test := range []struct {
		files []string
		want  string
	}{
		{[]string{kraft.IdentityFile}, "[metadata] <nil>"},
		{[]string{kraft.IdentityFile, "shards/0/a", "shards/1/a"}, "[metadata shards/0 shards/1] <nil>"},
		{[]string{kraft.BackupFile, "shards/0/a"}, "[metadata shards/0] <nil>"},
		{[]string{logdirs.ManifestFile, "shards/1/a"}, "[shards/1] <nil>"},
		{[]string{"shards/0/a"}, "[] data is not a duolog data directory"},
	} {
		l := &logs{fs: vfs.NewMemory(), dataDir: "data"}
		for _, file := range test.files {
			name := path.Join(l.dataDir, file)
			must.OK(t, l.fs.MkdirAll(path.Dir(name)))
			must.OK(t, vfs.WriteFile(l.fs, name, nil))
		}
		if got := fmt.Sprint(l.names()); !strings.HasPrefix(got, test.want) {
			t.Errorf("%q: %s, want %s", test.files, got, test.want)
		}
	}
}

func TestRepairReportAsText(t *testing.T) {
	rewritten := []RepairedLog{{Log: "shards/0", Rewritten: []string{"a.log"}, Removed: []string{"a.index"}}}
	for _, test := range []struct {
		report RepairReport
		want   string
	}{
		{RepairReport{}, "nothing to repair"},
		{
			RepairReport{Logs: []RepairedLog{{Log: "metadata", Error: "why"}}},
			"metadata cannot be repaired and is unchanged: why",
		},
		{
			RepairReport{DryRun: true, Logs: rewritten},
			"would rewrite a.log would remove a.index no records would be lost",
		},
		{
			RepairReport{Logs: rewritten, Originals: "corrupt/1", Lost: []LostRecords{
				{Topic: "a", First: 3, Last: 4, Records: 2},
				{Topic: "b", First: -1, Last: -1, Records: 1},
				{Topic: "c", First: 0, Last: 9, Records: 10, Compacted: true},
				{Topic: "d", First: 5, Last: 6, Records: 2, Truncated: true},
			}},
			"rewrote a.log removed a.index records that are lost: TOPIC PARTITION OFFSETS RECORDS a 0 3-4 2 " +
				"b 0 none yet (delayed or transactional) 1 c 0 0-9 at most 10 d 0 5 to the end at least 2 " +
				"the original files and this report are in corrupt/1",
		},
	} {
		var out strings.Builder
		r := &repair{logs: &logs{}, dryRun: test.report.DryRun}
		must.OK(t, r.print(&out, &test.report))
		if got := strings.Join(strings.Fields(out.String()), " "); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}
