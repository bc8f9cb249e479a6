package conformance

import "slices"

// scenarios returns the Kafka client scenarios.
func scenarios() []scenario {
	return slices.Concat(exchanges(), kcatScenarios(), libraryScenarios(), transactionScenarios(), shareScenarios(),
		toolScenarios())
}
