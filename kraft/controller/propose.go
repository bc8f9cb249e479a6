package controller

import "context"

// Proposer appends commands to the metadata log. Propose returns a pointer to the command's result, nil if it has none,
// or an error.
type Proposer interface {
	Propose(ctx context.Context, cmd Command) (any, error)
}

// CommandWithResult is a command whose result type is R.
type CommandWithResult[R any] interface {
	Command
	resultType(*R)
}

// Propose proposes a command and returns its typed result.
func Propose[R any](ctx context.Context, p Proposer, cmd CommandWithResult[R]) (*R, error) {
	result, err := p.Propose(ctx, cmd)
	if err != nil {
		return nil, err
	}
	return result.(*R), nil
}

func (*CreateTopics) resultType(*CreateTopicsResult)      {}
func (*DeleteTopics) resultType(*DeleteTopicsResult)      {}
func (*GrowTopics) resultType(*GrowTopicsResult)          {}
func (*AlterTopicConfigs) resultType(*AlterConfigsResult) {}
func (*AlterGroupConfigs) resultType(*AlterConfigsResult) {}
func (*AlterNodeSettings) resultType(*AlterConfigsResult) {}
func (*AlterUsers) resultType(*AlterConfigsResult)        {}
func (*CreateACLs) resultType(*AlterConfigsResult)        {}
func (*DisableUser) resultType(*AlterConfigsResult)       {}
func (*AlterQuotas) resultType(*AlterConfigsResult)       {}
func (*DeleteACLs) resultType(*DeleteACLsResult)          {}
func (*CreateShard) resultType(*CreateShardResult)        {}
func (*AdmitNode) resultType(*AdmitNodeResult)            {}
func (*AllocateProducerIDs) resultType(*ProducerIDs)      {}
func (*MovePartitions) resultType(*MovePartitionsResult)  {}
func (*AdvanceMove) resultType(*AdvanceMoveResult)        {}
