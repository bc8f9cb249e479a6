// Package nullbroker is the minimal broker that a benchmark client accepts. It counts and discards produced data, and
// returns the same bytes to every fetch. It uses no disk and validates nothing.
//
// A client's rate against it is the limit of that client and machine, because a broker that stores messages does more
// work.
//
// With a Log it is the bare broker: it writes produced data to a file, optionally syncs it, and returns the same bytes
// to consumers. It still does no validation, conversion or replication. It represents the cost of a broker's writes and
// syncs alone, under the same client.
package nullbroker
