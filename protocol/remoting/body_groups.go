package remoting

import (
	"encoding/json"
	"strconv"
	"strings"
)

// SubscriptionGroup is the configuration of a consumer group (class SubscriptionGroupConfig).
type SubscriptionGroup struct {
	Attributes        map[string]string `json:"attributes"`
	BrokerID          int64             `json:"brokerId"`
	BroadcastEnable   bool              `json:"consumeBroadcastEnable"`
	ConsumeEnable     bool              `json:"consumeEnable"`
	FromMinEnable     bool              `json:"consumeFromMinEnable"`
	Orderly           bool              `json:"consumeMessageOrderly"`
	ConsumeTimeout    int               `json:"consumeTimeoutMinute"`
	Name              string            `json:"groupName"`
	RetryPolicy       GroupRetryPolicy  `json:"groupRetryPolicy"`
	SysFlag           int32             `json:"groupSysFlag"`
	NotifyChange      bool              `json:"notifyConsumerIdsChangedEnable"`
	RetryMax          int32             `json:"retryMaxTimes"`
	RetryQueues       int32             `json:"retryQueueNums"`
	WhichBrokerIfSlow int64             `json:"whichBrokerWhenConsumeSlowly"`
}

// NewSubscriptionGroup returns a group with Java's defaults, which apply to fields that a body omits.
func NewSubscriptionGroup(name string) SubscriptionGroup {
	return SubscriptionGroup{
		Attributes: map[string]string{}, BroadcastEnable: true, ConsumeEnable: true, FromMinEnable: true,
		ConsumeTimeout: 15,
		Name:           name, RetryPolicy: GroupRetryPolicy{Type: RetryCustomized}, NotifyChange: true, RetryMax: 16,
		RetryQueues:       1,
		WhichBrokerIfSlow: 1,
	}
}

// GroupRetryPolicy is the retry backoff for a group's failed messages (class GroupRetryPolicy). A customized policy
// without a list uses the delay levels.
type GroupRetryPolicy struct {
	Type        string            `json:"type"`
	Customized  *CustomizedRetry  `json:"customizedRetryPolicy,omitempty"`
	Exponential *ExponentialRetry `json:"exponentialRetryPolicy,omitempty"`
}

// Types of retry policies (class GroupRetryPolicyType).
const (
	RetryCustomized  = "CUSTOMIZED"
	RetryExponential = "EXPONENTIAL"
)

// CustomizedRetry lists retry delays in ms; the first failure uses the third entry (class CustomizedRetryPolicy).
type CustomizedRetry struct {
	Next []int64 `json:"next"`
}

// ExponentialRetry is an exponential backoff, in ms (class ExponentialRetryPolicy).
type ExponentialRetry struct {
	Initial    int64 `json:"initial"`
	Max        int64 `json:"max"`
	Multiplier int64 `json:"multiplier"`
}

// DecodeSubscriptionGroup reads the body of UPDATE_AND_CREATE_SUBSCRIPTIONGROUP.
func DecodeSubscriptionGroup(body []byte) (SubscriptionGroup, error) {
	g := NewSubscriptionGroup("")
	err := DecodeBody(body, &g)
	return g, err
}

// UnmarshalJSON applies defaults to fields that the body omits.
func (l *SubscriptionGroupList) UnmarshalJSON(b []byte) error {
	var raw struct {
		Groups []json.RawMessage `json:"groupConfigList"`
	}
	if err := json.Unmarshal(b, &raw); err != nil {
		return err
	}
	l.Groups = make([]SubscriptionGroup, len(raw.Groups))
	for i := range raw.Groups {
		l.Groups[i] = NewSubscriptionGroup("")
		if err := json.Unmarshal(raw.Groups[i], &l.Groups[i]); err != nil {
			return err
		}
	}
	return nil
}

// SubscriptionGroupList creates or updates several groups (class SubscriptionGroupList, request code 225).
type SubscriptionGroupList struct {
	Groups []SubscriptionGroup `json:"groupConfigList"`
}

// SubscriptionGroupTable lists all groups (class SubscriptionGroupWrapper, request code 201). Forbidden is keyed by
// group and topic.
type SubscriptionGroupTable struct {
	Version   DataVersion                  `json:"dataVersion"`
	Forbidden map[string]map[string]int    `json:"forbiddenTable"`
	Groups    map[string]SubscriptionGroup `json:"subscriptionGroupTable"`
}

// GroupForbidden reports whether a group may read a topic (class GroupForbidden, request code 353).
type GroupForbidden struct {
	Group    string `json:"group"`
	Readable bool   `json:"readable"`
	Topic    string `json:"topic"`
}

// Text returns the policy as the value of a group config, or levels if it has no delays of its own. An exponential
// policy without parameters uses Apache RocketMQ's defaults: 5 s, doubled up to 2 h.
func (p *GroupRetryPolicy) Text(levels string) string {
	switch e := p.Exponential; {
	case p.Type == RetryExponential && e == nil:
		return "exponential:5000,7200000,2"
	case p.Type == RetryExponential:
		return "exponential:" + joinNumbers(e.Initial, e.Max, e.Multiplier)
	case p.Type != "" && p.Type != RetryCustomized:
		return p.Type
	case p.Customized != nil && len(p.Customized.Next) > 0:
		return "customized:" + joinNumbers(p.Customized.Next...)
	}
	return levels
}

func joinNumbers(numbers ...int64) string {
	texts := make([]string, len(numbers))
	for i, n := range numbers {
		texts[i] = strconv.FormatInt(n, 10)
	}
	return strings.Join(texts, ",")
}
