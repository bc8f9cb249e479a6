// Package system tests the binary as users run it: processes, real clients of both protocols, and what goes wrong. Each subject has files of
// its own:
//
//   - crash: a node is killed under load, again and again; the offline inspector then checks every byte. What an unsynced write is
//     worth when the power goes is tested on the faulty disks of internal/vfs, in raftlog and rocketcore;
//   - faults: three nodes are killed, paused, cut off and upgraded under load, transactions among it, or their disks fill up; nodes: they come and
//     go for good;
//     outage: what is said of those that are lost;
//   - balance: a cluster grows, balances itself and shrinks;
//   - roles, racks, listeners, properties: nodes of a cluster that are not alike;
//   - backup: clusters are backed up while clients write, and brought back;
//   - bounds: hostile clients; after each of them the node is alive, its memory under a bound, and ordinary clients are served;
//   - delay, transactions: messages that are shown later, or perhaps never, over the end of a node;
//   - shared_group, group_soak, consumer: members of groups come, go, crash and hang;
//   - metrics, errors: boards, alerts and docs/errors.md name what is there.
//
// Where a broker in this process will do, there is no other. Package load has the clients that use a cluster while it is harmed, and
// package history the judge.
//
//	go test ./test/system -run TestFaults -v -rounds 20 -faults kill,pause,cut,disk -namespaces
//	go test ./test/system -run TestCrowd -v -timers 20000
package system
