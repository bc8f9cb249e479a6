package controller

import "context"

// Proposer appends commands to the metadata log. Propose returns a pointer to the command's result, nil if it has none,
// or an error.
type Proposer interface {
	Propose(ctx context.Context, cmd Command) (any, error)
}

// CommandWithResult is a command whose result type is R.
type Answered[R any] interface {
	Command
	answers(*R)
}

// Propose proposes a command and returns its typed result.
func Propose[R any](ctx context.Context, p Proposer, cmd Answered[R]) (*R, error) {
	result, err := p.Propose(ctx, cmd)
	if err != nil {
		return nil, err
	}
	return result.(*R), nil
}

func (*CreateTopics) answers(*CreateTopicsResult)      {}
func (*DeleteTopics) answers(*DeleteTopicsResult)      {}
func (*GrowTopics) answers(*GrowTopicsResult)          {}
func (*AlterTopicConfigs) answers(*AlterConfigsResult) {}
func (*AlterGroupConfigs) answers(*AlterConfigsResult) {}
func (*AlterNodeSettings) answers(*AlterConfigsResult) {}
func (*AlterUsers) answers(*AlterConfigsResult)        {}
func (*CreateACLs) answers(*AlterConfigsResult)        {}
func (*DisableUser) answers(*AlterConfigsResult)       {}
func (*AlterQuotas) answers(*AlterConfigsResult)       {}
func (*DeleteACLs) answers(*DeleteACLsResult)          {}
func (*CreateShard) answers(*CreateShardResult)        {}
func (*AdmitNode) answers(*AdmitNodeResult)            {}
func (*AllocateProducerIDs) answers(*ProducerIDs)      {}
