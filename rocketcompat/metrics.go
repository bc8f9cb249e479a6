package rocketcompat

import "github.com/duolog/duolog/internal/metrics"

// counters are what the front counts.
type counters struct {
	twins   metrics.Counter
	clashes metrics.Counter

	retries, dead, repeated metrics.Counter

	coldHeld, readAhead metrics.Counter

	oversized, relayed, declined, unsigned metrics.Counter

	asked, unheard, undecided metrics.Counter // of prepared messages; the engine counts those that are stored and decided
	oldestPrepared            metrics.Gauge
}

func newCounters(r *metrics.Registry) *counters {
	return &counters{
		twins: r.Counter("duolog_rocketmq_client_id_clashes_total",
			"Times that a second member of a group came with the client id of another."),
		clashes: r.Counter("duolog_rocketmq_subscription_clashes_total",
			"Times that a member of a group came with other subscriptions than another member."),
		oversized: r.Counter("duolog_rocketmq_oversized_records_total",
			"Records that RocketMQ consumers stepped over, because they are larger than a frame of theirs."),
		declined: r.Counter("duolog_rocketmq_declined_messages_total",
			"Messages that were read for RocketMQ consumers and did not match their SQL92 expressions."),
		coldHeld: r.Counter("duolog_rocketmq_cold_pulls_held_total",
			"Pulls of cold data that had to wait, because their group or their broker was over its threshold."),
		readAhead: r.Counter("duolog_rocketmq_pulls_read_ahead_total",
			"Pulls whose messages were read while the consumer was still busy with the last ones."),
		unsigned: r.Counter("duolog_rocketmq_refused_signatures_total",
			"Requests of RocketMQ clients whose signature is missing or does not fit."),
		relayed: r.Counter("duolog_rocketmq_relayed_requests_total",
			"Requests that came here although another node leads their broker, and were passed on to it."),
		retries: r.Counter("duolog_rocketmq_retries_total", "Messages that a group failed to consume and will get again."),
		dead:    r.Counter("duolog_rocketmq_dead_letters_total", "Messages that a group failed to consume for the last time."),
		repeated: r.Counter("duolog_rocketmq_retries_repeated_total",
			"Failures to consume that were reported again after the message had been stored for its retry."),
		asked: r.Counter("duolog_rocketmq_transaction_questions_total",
			"Times that a producer was asked about a transactional message."),
		unheard: r.Counter("duolog_rocketmq_transaction_questions_unheard_total",
			"Times that no connected producer could be asked about a transactional message."),
		undecided: r.Counter("duolog_rocketmq_transaction_undecided_total",
			"Times that a producer said that it does not know yet."),
		oldestPrepared: r.Gauge("duolog_half_oldest_seconds",
			"How long the oldest transactional message of this node's shards has been waiting for a decision."),
	}
}
