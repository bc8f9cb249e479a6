package clients

import (
	"cmp"
	"net/netip"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
)

// CheckTransaction sends a check to a producer, which responds with END_TRANSACTION on the same connection.
func (s *LocalSession) CheckTransaction(q *produce.TransactionCheck) error {
	return s.registry.sendCheck(s, s.conn.Local(), q)
}

// CheckTransaction sends a check to a producer, which responds through its own node.
func (s *remoteSession) CheckTransaction(q *produce.TransactionCheck) error {
	return s.peers.registry.sendCheck(s, netip.AddrPort{}, q)
}

// sendCheck sends CHECK_TRANSACTION_STATE (classes Broker2Client, CheckTransactionStateRequestHeader). local is this
// node's address as seen by the producer, if known.
func (f *Registry) sendCheck(s Session, local netip.AddrPort, q *produce.TransactionCheck) error {
	host := f.service.Router.BrokerHost(f.service.Image(), f.Endpoint(s.ListenerName(), local), q.Broker)
	body, err := translate.Messages(f.service.Options(), []delivery.Message{q.Message}, host)
	if err != nil {
		return err
	}
	id := q.Message.UniqKey()
	check := remoting.NewRequest(remoting.CheckTransactionState).Field("topic", q.Message.Topic).
		IntField("tranStateTableOffset", q.Number()).IntField("commitLogOffset", int64(q.Message.Position)).
		Field("msgId", id).Field("transactionId", id).
		Field("offsetMsgId", rocketfmt.OffsetMessageID(host, int64(q.Message.Position))).Field("bname", q.Broker)
	check.Body = body
	return s.Push(check)
}

// writers implements produce.Producers.
func (f *Registry) writers(group string, id image.UUID) (producers []produce.Producer) {
	topic, exists := f.service.Image().TopicByID(id)
	for _, s := range f.producersOf(group, func(c *client) bool {
		caller := route.Caller{Principal: cmp.Or(c.principal, sasl.Anonymous), Remote: c.sessionOf.Remote()}
		return exists &&
			f.service.Guard.Allows(&caller,
				access.Requirement{Operation: image.Write, Resource: image.TopicResource, Name: topic.Name})
	}) {
		producers = append(producers, s)
	}
	return producers
}
