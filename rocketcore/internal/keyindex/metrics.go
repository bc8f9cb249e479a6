package keyindex

import "github.com/duolog/duolog/internal/metrics"

// counters holds an index's metrics. All shards of a node add to the same metrics.
type counters struct {
	filterReads, rowReads, scans, files, lost metrics.Counter
}

func newCounters(r *metrics.Registry) counters {
	return counters{
		filterReads: r.Counter("duolog_core_find_filter_reads_total",
			"Bloom filter blocks read by searches, one per key index file."),
		rowReads: r.Counter("duolog_core_find_row_reads_total",
			"Key index rows read by searches after a filter hit."),
		scans: r.Counter("duolog_core_find_scans_total",
			"Segments that searches scanned because their keys were not indexed."),
		files: r.Counter("duolog_core_key_files_total", "Key index files written."),
		lost: r.Counter("duolog_core_key_files_lost_total",
			"Key index files rebuilt because they were corrupt."),
	}
}
