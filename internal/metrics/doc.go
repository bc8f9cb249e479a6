// Package metrics is the metrics registry: the counters, gauges and histograms served at /metrics.
//
// It is the only package that imports the Prometheus client library. Other packages declare their metrics in their own
// metrics.go, using the *Registry from their Config:
//
//	type counters struct {
//		appends metrics.Counter
//		sync    metrics.Histogram
//	}
//
//	func newCounters(r *metrics.Registry) counters {
//		return counters{
//			appends: r.Counter("duolog_core_appends_total", "Append commands that were applied."),
//			sync:    r.Histogram("duolog_log_sync_seconds", "Time of one fdatasync.", metrics.Latencies),
//		}
//	}
//
// A nil *Registry is valid: its metrics work but are not exported. Names have the form
// duolog_<component>_<subject>_<unit>, and counters end in _total. Label values must come from a set that the node
// bounds (an API name, a protocol), never from client input.
//
// The package does not aggregate or push metrics.
package metrics
