package config

import (
	"math"
	"time"
)

const (
	secondMs = int64(time.Second / time.Millisecond)
	minuteMs = 60 * secondMs
	hourMs   = 60 * minuteMs

	maxSetting = math.MaxInt32 // for numbers without a natural limit

	rackAware = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
)

// sections is the table of all settings. They are applied in table order, so a setting must follow those that it refers
// to.
var sections = withListenerAliases([]Section{
	nodeSection,
	listenerSection,
	authorizationSection,
	tlsSection,
	authenticationSection,
	topicSection,
	compactionSection,
	storageSection,
	remoteSection,
	delaySection,
	consumerGroupSection,
	{"Share groups", shareSettings()},
	kafkaTransactionSection,
	rocketMQSection,
	mqttSettings,
})
