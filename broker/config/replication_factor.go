package config

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
)

// kafkaReplicationFactor is Kafka's name for shard.replication.factor. DescribeConfigs reports the actual number of
// replicas under it, because tools use that value to create topics.
const kafkaReplicationFactor = "default.replication.factor"

// replicationField is the setting shard.replication.factor.
var replicationField = field{controller.TypeInt, func(o *Options) string {
	return strconv.Itoa(o.Placement.ReplicationFactor)
}, func(o *Options, text string) (err error) {
	if text == "4" {
		return errors.New("4 replicas tolerate no more failures than 3; use 3 or 5")
	}
	o.Placement.ReplicationFactor, err = strconv.Atoi(text)
	return err
}}

// readReplicationFactor rounds Kafka's default.replication.factor to a replica count that a shard supports. Values
// below 3 are common in development configurations and must not reduce a cluster's redundancy.
func readReplicationFactor(_ *Options, text string) (string, error) {
	n, err := strconv.Atoi(strings.TrimSpace(text))
	switch {
	case err != nil:
		return "", fmt.Errorf("%q is not a number", text)
	case n > 3:
		return "5", nil
	}
	return "3", nil
}

// warnUnmetReplicationFactor warns if default.replication.factor exceeds the actual number of replicas.
func (o *Options) warnUnmetReplicationFactor(given []GivenSetting) {
	for _, a := range given {
		n, _ := strconv.Atoi(strings.TrimSpace(a.Value))
		switch {
		case !strings.EqualFold(a.Name, kafkaReplicationFactor):
		case n > 1 && !inCluster(o):
			o.warn("%s is %d, but a single node keeps one replica; list the other nodes in controller.quorum.voters",
				a.Name, n)
		case n > o.Placement.ReplicationFactor:
			o.warn("%s is %d, but shards have at most %d replicas", a.Name, n, o.Placement.ReplicationFactor)
		}
	}
}
