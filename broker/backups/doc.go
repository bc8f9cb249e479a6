// Package backups takes, verifies and restores backups, for both the commands and the schedule. docs/format/backup.md
// specifies the layouts.
//
// On a node, Copies makes a copy of every log, and a Server offers these copies and holds their tiered objects.
//
// A Job reads an offer into a Target, which is a Directory or a Bucket. It verifies each file as the target has stored
// it, whether the file is new or reused, with the code that Contents.Verify runs later. duolog backup runs a Job over
// the network, and Server.RunSchedule runs one on the node.
//
// A Repository is a target that a user has named. A Verifier checks its backups, and a Restore turns one into a data
// directory, which FirstStart completes when the node starts.
package backups
