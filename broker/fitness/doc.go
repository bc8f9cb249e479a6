// Package fitness decides whether a node's replicas are fit to lead, and which other replica should take over.
//
// A replica is fit to lead if neither its log directory (disk.go) nor its node's contact with the cluster (cluster.go)
// has a problem. Leadership transfers, elections, /readyz, the log and the metrics all use these two verdicts. They are
// never stored; see docs/decisions/leader-fitness.md.
package fitness
