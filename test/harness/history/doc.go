// Package history checks a cluster's behavior against the history that its clients observed. Clients log every request
// before sending it and every response after receiving it. [Check] reads the logs and decides whether a correct broker
// could have returned those responses. It is independent of protocol and cluster, so it can check any broker. Package
// load provides clients that write such logs, and `go run ./test/lab judge` checks them.
//
// # Log format
//
// A log is text with one event per line, in chronological order: the Unix time in nanoseconds, the client, the
// operation and its arguments, separated by single spaces. Names contain no spaces. Logs of several clients are merged
// by time, so their clocks must be synchronized. QUEUE is a partition number, or broker:queueId for RocketMQ clients.
// RECORD is the producer and its sequence number, such as franz/17, which a reader takes from the record key.
//
//	TIME CLIENT is GUARANTEE,…                      the client's guarantees, see below
//	TIME CLIENT send RECORD [DUE]                   about to send a record, which must not be visible before DUE
//	TIME CLIENT ack RECORD TOPIC QUEUE OFFSET       acknowledged at this position; - - - if the response has none
//	TIME CLIENT withdraw RECORD                     rolled back: the record must never be visible
//	TIME CLIENT fail RECORD REASON…                 the record may or may not be stored
//
//	TIME CLIENT join GROUP                          consumes in a group that started at each queue's first record
//	TIME CLIENT start TOPIC QUEUE OFFSET            starts reading a queue; - for the group's committed offset
//	TIME CLIENT read TOPIC QUEUE OFFSET RECORD      received a record; - for a non-client record, such as a control record
//
//	TIME CLIENT commit GROUP TOPIC QUEUE OFFSET     about to commit the next offset to read
//	TIME CLIENT committed GROUP TOPIC QUEUE OFFSET  the response
//	TIME CLIENT ask GROUP TOPIC QUEUE               about to fetch the committed offset
//	TIME CLIENT told GROUP TOPIC QUEUE OFFSET       the response; -1 for none
//	TIME CLIENT look TOPIC QUEUE                    about to query the end offset
//	TIME CLIENT end TOPIC QUEUE OFFSET              the response: the offset of the next record
//
//	TIME CLIENT begin TRANSACTION                   begins a transaction, such as franz.4, with records franz.4/1, franz.4/2, …
//	TIME CLIENT try TRANSACTION commit              about to commit or abort
//	TIME CLIENT done TRANSACTION commit             the response
//
//	TIME CLIENT found TOPIC QUEUE OFFSET RECORD     the audit read a record
//	TIME CLIENT damaged TOPIC QUEUE OFFSET RECORD   a record is corrupt
//	TIME CLIENT note WORDS…                         free text, such as an injected fault
//
// The audit is a final client that reads every queue from start to end. Its result is taken as the cluster's content. A
// request without a response has an unknown outcome.
//
// Producer guarantees: "once" means no duplicates, because the client is idempotent or never retries; "ordered" means
// that a queue's records are in send order; "counted" means that every send attempt is logged, and a record is stored
// at most that many times. A group member declares "once" if no member of the group crashes or hangs; the group must
// then receive no record twice.
//
// A "transactional" client sends records and commits the offsets of its exclusive group in transactions. It reads with
// read_committed isolation, as does the audit of the topics that such clients write. It fetches its group's offsets
// after the cluster has completed its last abandoned transaction, so the response reveals the outcome. transactions.go
// lists the checks.
//
// # Rules
//
// [Rules] lists and describes the rules. Memory is bounded: data that is compared across the whole history is sorted,
// on disk if it is large. Only names, transactions and per-queue state of each client and group stay in memory.
package history
