// Package system tests the binary as users run it: as processes, with real clients of both protocols, and under faults.
// Files are grouped by subject:
//
//   - crash: a node is killed repeatedly under load, and the offline inspector then verifies its data. Power loss is
//     tested in raftlog and rocketcore, on the faulty disks of internal/vfs;
//   - faults: three nodes are killed, paused, partitioned, restarted or run out of disk space under a load that includes
//     transactions;
//   - upgrade: a cluster and a single node are upgraded, rolled back and finalized under load; see make upgrade;
//   - nodes: nodes join and leave permanently;
//   - outage: diagnostics during a node outage;
//   - balance: a cluster grows, rebalances and shrinks;
//   - roles, racks, listeners, properties: heterogeneous clusters;
//   - backup: clusters are backed up under load and restored;
//   - registry: schemas are registered concurrently while nodes are killed;
//   - bounds: after each abusive client the node is alive, within a memory bound, and serves normal clients;
//   - expensive: requests at the limits of each protocol leave a small node below its memory cap;
//   - delay, transactions: delayed and transactional messages across a node crash;
//   - shared_group, group_soak, consumer: group members join, leave, crash and hang;
//   - metrics, errors: dashboards, alerts and docs/errors.md refer to existing metrics and errors.
//
// Tests use an embedded broker where that suffices. Package load provides the workload and package history the checker.
//
//	go test ./test/system -run TestFaults -v -rounds 20 -faults kill,pause,cut,disk -namespaces
//	go test ./test/system -run TestCrowd -v -timers 20000
//	go test ./test/system -run TestExpensiveRequests -v -every-request
package system
