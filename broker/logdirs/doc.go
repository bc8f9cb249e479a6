// Package logdirs manages a node's log directories: it locks them, assigns shard replicas to them, watches their free
// space, and takes a failed one offline. See docs/decisions/log-directories.md.
package logdirs
