// Package httpserver serves a node's HTTP listeners: the probes, the metrics, the profiles and the name server lookup.
// It also identifies the callers of the HTTP API and of the schema registry, whose handlers are in other packages.
package httpserver
