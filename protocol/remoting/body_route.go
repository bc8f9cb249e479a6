package remoting

import (
	"cmp"
	"slices"
)

// rocketmq-client-go extracts broker addresses from the raw route text by splitting at commas and colons, without
// trimming, so these bodies must contain no white space. Lists are sorted so that an unchanged route encodes to the
// same bytes.

// TopicRoute lists the brokers and queues of a topic (class TopicRouteData).
type TopicRoute struct {
	Brokers   []BrokerData `json:"brokerDatas"`
	Filters   struct{}     `json:"filterServerTable"`
	OrderConf string       `json:"orderTopicConf,omitempty"` // "broker:queues;…"
	Queues    []QueueData  `json:"queueDatas"`
}

// QueueData describes a topic's queues on one broker.
type QueueData struct {
	Broker       string `json:"brokerName"`
	Perm         int    `json:"perm"` // PermRead, PermWrite, PermInherit
	ReadQueues   int    `json:"readQueueNums"`
	TopicSysFlag int32  `json:"topicSysFlag"`
	WriteQueues  int    `json:"writeQueueNums"`
}

// BrokerData is one broker name and its addresses by broker id. Id 0 is the master, which accepts writes.
type BrokerData struct {
	Addresses    map[int64]string `json:"brokerAddrs"`
	Name         string           `json:"brokerName"`
	Cluster      string           `json:"cluster"`
	ActingMaster bool             `json:"enableActingMaster"`
}

// Encode returns the JSON body of a route response (request code 105).
func (r TopicRoute) Encode() []byte {
	r.Brokers = sortedBrokers(r.Brokers)
	r.Queues = append([]QueueData{}, r.Queues...)
	slices.SortFunc(r.Queues, func(a, b QueueData) int { return cmp.Compare(a.Broker, b.Broker) })
	return EncodeBody(r)
}

// ClusterInfo lists clusters and their brokers (class ClusterInfo).
type ClusterInfo struct {
	Brokers []BrokerData
	Aliases []string // additional cluster names under which the brokers are listed
}

// Encode returns the JSON body of a cluster info response (request code 106).
func (c ClusterInfo) Encode() []byte {
	body := struct {
		Brokers  map[string]BrokerData `json:"brokerAddrTable"`
		Clusters map[string][]string   `json:"clusterAddrTable"`
	}{map[string]BrokerData{}, map[string][]string{}}
	for _, b := range sortedBrokers(c.Brokers) {
		body.Brokers[b.Name] = b
		for _, cluster := range append([]string{b.Cluster}, c.Aliases...) {
			body.Clusters[cluster] = append(body.Clusters[cluster], b.Name)
		}
	}
	return EncodeBody(body)
}

func sortedBrokers(brokers []BrokerData) []BrokerData {
	sorted := append([]BrokerData{}, brokers...)
	slices.SortFunc(sorted, func(a, b BrokerData) int { return cmp.Compare(a.Name, b.Name) })
	return sorted
}

// EncodeTopicList writes a list of topic names (class TopicList). Without an address brokerAddr is null.
func EncodeTopicList(topics []string, brokerAddr string) []byte {
	body := struct {
		Address *string  `json:"brokerAddr"`
		Topics  []string `json:"topicList"`
	}{Topics: append([]string{}, topics...)}
	if brokerAddr != "" {
		body.Address = &brokerAddr
	}
	return EncodeBody(body)
}

// ConsumerList is the ids of a group's members (class GetConsumerListByGroupResponseBody).
type ConsumerList struct {
	IDs []string `json:"consumerIdList"`
}
