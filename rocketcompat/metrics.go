package rocketcompat

import "github.com/duolog/duolog/internal/metrics"

// counters holds the front's metrics.
type counters struct {
	duplicateIDs metrics.Counter
	conflicts    metrics.Counter

	retries, dead, repeated metrics.Counter

	coldHeld metrics.Counter

	oversized, relayed, declined, unsigned metrics.Counter

	checks, checksUnsent, undecided metrics.Counter // for half messages; the engine counts stored and decided ones
	oldestPrepared                  metrics.Gauge
}

func newCounters(r *metrics.Registry) *counters {
	// Released metrics stay, so that existing queries keep working.
	r.Counter("duolog_rocketmq_pulls_read_ahead_total", "Deprecated and always 0: pulls are not prefetched.")
	return &counters{
		duplicateIDs: r.Counter("duolog_rocketmq_client_id_clashes_total",
			"Times that a group member registered with the client id of another member."),
		conflicts: r.Counter("duolog_rocketmq_subscription_clashes_total",
			"Times that a group member registered subscriptions that differ from another member's."),
		oversized: r.Counter("duolog_rocketmq_oversized_records_total",
			"Records skipped for RocketMQ consumers because they exceed the client frame limit."),
		declined: r.Counter("duolog_rocketmq_declined_messages_total",
			"Messages read for RocketMQ consumers that did not match their SQL92 expressions."),
		coldHeld: r.Counter("duolog_rocketmq_cold_pulls_held_total",
			"Cold data pulls delayed because their group or broker exceeded its threshold."),
		unsigned: r.Counter("duolog_rocketmq_refused_signatures_total",
			"RocketMQ requests rejected because the signature is missing or invalid."),
		relayed: r.Counter("duolog_rocketmq_relayed_requests_total",
			"Requests forwarded to the node that leads their broker."),
		retries: r.Counter("duolog_rocketmq_retries_total",
			"Messages scheduled for retry after a group failed to consume them."),
		dead: r.Counter("duolog_rocketmq_dead_letters_total", "Messages moved to a dead-letter topic."),
		repeated: r.Counter("duolog_rocketmq_retries_repeated_total",
			"Duplicate consumption failure reports for messages already stored for retry."),
		checks: r.Counter("duolog_rocketmq_transaction_questions_total",
			"Transaction checks sent to producers."),
		checksUnsent: r.Counter("duolog_rocketmq_transaction_questions_unheard_total",
			"Transaction checks not sent because no producer was connected."),
		undecided: r.Counter("duolog_rocketmq_transaction_undecided_total",
			"Times that a producer reported an unknown transaction state."),
		oldestPrepared: r.Gauge("duolog_half_oldest_seconds",
			"Age of the oldest undecided transactional message on this node's shards."),
	}
}
