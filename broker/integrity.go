package broker

import (
	"fmt"
	"path"
	"strings"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/raftlog/integrity"
)

// newIntegrity creates the registry of corrupt files that a node's logs share, and exports it as metrics.
func newIntegrity(o *config.Options, registry *metrics.Registry) *integrity.Tracker {
	in := &integrity.Tracker{
		OfflineRepair: "duolog log repair --data-dir " + o.DataDir, InjectedNoRepair: o.Storage.Scrub.InjectedNoRepair,
	}
	if len(o.ExtraDirs) > 0 {
		in.OfflineRepair = "duolog log repair --data-dir LOG_DIRECTORY"
	}
	registry.GaugeFunc("duolog_corrupt_files", "Corrupt files on this node that are not repaired yet.",
		func() float64 { return float64(len(in.Corruptions())) })
	registry.CounterFunc("duolog_corruptions_detected_total", "Files that failed verification.",
		func() float64 { detected, _ := in.Counts(); return float64(detected) })
	registry.CounterFunc("duolog_corruptions_repaired_total", "Corrupt files that were repaired, replaced or deleted.",
		func() float64 { _, repaired := in.Counts(); return float64(repaired) })
	info := &metrics.Family{
		Name: "duolog_corrupt_file_info", Labels: []string{"replicated", "error"},
		Help: "1 for each of the first 10 corrupt files; the error names file and position.",
	}
	registry.Rows(func(show metrics.Show) {
		all := in.Corruptions()
		for _, c := range all[:min(len(all), 10)] {
			// Long labels are truncated, and the position must survive that.
			reason, _, _ := strings.Cut(c.Err.Error(), "; no other replica exists")
			show(info, 1, fmt.Sprint(!c.Unreplicated), strings.ReplaceAll(reason, " "+path.Clean(o.DataDir)+"/", " "))
		}
	})
	return in
}
