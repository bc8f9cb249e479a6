package remoting

import "fmt"

// Heartbeat is the registration that a client sends every thirty seconds (class HeartbeatData).
type Heartbeat struct {
	ClientID    string         `json:"clientID"`
	Producers   []ProducerData `json:"producerDataSet"`
	Consumers   []ConsumerData `json:"consumerDataSet"`
	Fingerprint Number         `json:"heartbeatFingerprint"`
	// WithoutSub is set if the subscriptions are omitted because they have not changed.
	WithoutSub Bool `json:"withoutSub"`
}

// ProducerData names one producer group.
type ProducerData struct {
	Group string `json:"groupName"`
}

// ConsumerData describes the client's membership in one consumer group.
type ConsumerData struct {
	Group         string             `json:"groupName"`
	Type          ConsumeType        `json:"consumeType"`
	Model         MessageModel       `json:"messageModel"`
	From          ConsumeFrom        `json:"consumeFromWhere"`
	Subscriptions []SubscriptionData `json:"subscriptionDataSet"`
	UnitMode      Bool               `json:"unitMode"`
}

// SubscriptionData is a group's subscription to one topic. The tag set and tag hash set are not decoded:
// rocketmq-client-go hashes bytes whereas Java hashes UTF-16, so the server derives both from the expression.
type SubscriptionData struct {
	Topic           string `json:"topic"`
	Expression      string `json:"subString"`
	ExpressionType  string `json:"expressionType"` // "", TAG or SQL92
	Version         Number `json:"subVersion"`     // ms in Java, ns in rocketmq-client-go
	ClassFilterMode Bool   `json:"classFilterMode"`
}

// DecodeSubscriptions decodes a consumer's subscriptions from its GET_CONSUMER_RUNNING_INFO response (class
// ConsumerRunningInfo).
func DecodeSubscriptions(body []byte) ([]SubscriptionData, error) {
	var info struct {
		Subscriptions []SubscriptionData `json:"subscriptionSet"`
	}
	err := DecodeBody(body, &info)
	if err == nil && len(info.Subscriptions) == 0 {
		err = fmt.Errorf("%w: no subscriptions", ErrBody)
	}
	return info.Subscriptions, err
}

// ClientConfig is a subscription that a client submits for validation (class CheckClientRequestBody, request code 46).
type ClientConfig struct {
	ClientID     string           `json:"clientId"`
	Group        string           `json:"group"`
	Subscription SubscriptionData `json:"subscriptionData"`
}

// ConsumeType is how a client gets messages (class ConsumeType).
type ConsumeType string

// Kinds of consumers.
const (
	ConsumeActively  ConsumeType = "CONSUME_ACTIVELY"  // pull consumers
	ConsumePassively ConsumeType = "CONSUME_PASSIVELY" // push consumers
	ConsumePop       ConsumeType = "CONSUME_POP"
)

// UnmarshalJSON accepts the name or, as C++ clients write it, the ordinal.
func (t *ConsumeType) UnmarshalJSON(b []byte) error {
	*t = ConsumeType(enumName(b, []string{string(ConsumeActively), string(ConsumePassively), string(ConsumePop)}))
	return nil
}

// MessageModel is how the members of a group share messages (class MessageModel).
type MessageModel string

// Models of a group.
const (
	Broadcasting MessageModel = "BROADCASTING"
	Clustering   MessageModel = "CLUSTERING"
)

// UnmarshalJSON accepts the name or the ordinal.
func (m *MessageModel) UnmarshalJSON(b []byte) error {
	*m = MessageModel(enumName(b, []string{string(Broadcasting), string(Clustering)}))
	return nil
}

// ConsumeFrom is the start position of a group without committed offsets (class ConsumeFromWhere). Clients apply it;
// the server only reports it.
type ConsumeFrom string

// ConsumeFromLast is the clients' default.
const ConsumeFromLast ConsumeFrom = "CONSUME_FROM_LAST_OFFSET"

var consumeFromNames = []string{
	string(ConsumeFromLast), "CONSUME_FROM_LAST_OFFSET_AND_FROM_MIN_WHEN_BOOT_FIRST", "CONSUME_FROM_MIN_OFFSET",
	"CONSUME_FROM_MAX_OFFSET", "CONSUME_FROM_FIRST_OFFSET", "CONSUME_FROM_TIMESTAMP",
}

// UnmarshalJSON accepts the name or the ordinal.
func (f *ConsumeFrom) UnmarshalJSON(b []byte) error {
	*f = ConsumeFrom(enumName(b, consumeFromNames))
	return nil
}

// DecodeHeartbeat reads the body of a heartbeat (request code 34).
func DecodeHeartbeat(body []byte) (Heartbeat, error) {
	var h Heartbeat
	err := DecodeBody(body, &h)
	return h, err
}
