package httpapi

import (
	"slices"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting/client"
)

type transactions struct {
	HalfMessages []halfMessage `json:"halfMessages"`
	Kafka        []transaction `json:"kafka"`
	TopicNames   topicNames    `json:"topicNames,omitempty"`
}

type transaction struct {
	admin.Transaction
	Operations operations `json:"operations"` // on the transactional id
}

type halfMessage struct {
	Position  string `json:"position"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Group     string `json:"group"`
	Prepared  int64  `json:"prepared"`
	Checks    int    `json:"checks"`
	Bytes     uint32 `json:"bytes"`
	UniqKey   string `json:"uniqKey"`
	Keys      string `json:"keys"`
	Tag       string `json:"tag"`

	Operations operations `json:"operations"` // on the topic
}

func listTransactions(c *call, r *client.Client, in limited) (out transactions, err error) {
	waiting, err := admin.HalfMessages(c.ctx, r, "", in.limit())
	if err != nil {
		return out, err
	}
	out.HalfMessages = make([]halfMessage, len(waiting))
	for i, m := range waiting {
		out.HalfMessages[i] = halfMessage{
			m.Location(), m.Topic, admin.PartitionOf(m.Partition, m.QueueID), m.Group, m.Prepared, m.Checks, m.Bytes,
			m.UniqKey, m.Keys, m.Tag, c.topicOperations(m.Topic),
		}
		c.addNames(&out.TopicNames, m.Topic)
	}
	open, err := withKafka(oldestTransactions)(c, in)
	out.Kafka = make([]transaction, len(open))
	for i, t := range open {
		out.Kafka[i] = transaction{t, c.operationsOn(image.TransactionalIDResource, t.ID)}
		for _, p := range t.Partitions {
			c.addNames(&out.TopicNames, p.Topic)
		}
	}
	return out, err
}

func oldestTransactions(c *call, k *admin.Client, in limited) ([]admin.Transaction, error) {
	open, err := k.OpenTransactions(c.ctx)
	slices.SortStableFunc(open, by(func(t admin.Transaction) int64 { return t.Started }))
	return open[:min(len(open), in.limit())], err
}

type resolution struct {
	Position string `json:"position"`
	Decision string `json:"decision"`
}

func resolveHalfMessage(c *call, r *client.Client, in struct{ Body resolution }) (none, error) {
	if in.Body.Decision != "commit" && in.Body.Decision != "rollback" {
		return none{}, invalid("decision is %.100q, must be commit or rollback", in.Body.Decision)
	}
	_, err := admin.Resolve(c.ctx, r, in.Body.Position, in.Body.Decision == "commit")
	return none{}, err
}

type ofTransaction struct {
	ID string `json:"transactionalId"`
}

func abortTransaction(c *call, k *admin.Client, in struct{ Body ofTransaction }) (none, error) {
	return none{}, k.AbortTransaction(c.ctx, in.Body.ID)
}
