package rocketcompat

import (
	"github.com/duolog/duolog/protocol/remoting"
)

// clusterInfo serves GET_BROKER_CLUSTER_INFO.
func clusterInfo(r *request) *remoting.Command {
	info := r.front.brokers(r.endpoint())
	if len(info.Aliases) > 0 && r.searchesByCluster() {
		r.front.session(r.conn).sawBothNames.Store(true)
	}
	return r.body(info.Encode(), nil)
}

// firstSearchByCluster is V5_3_1. From then on Java's tools search for messages only at brokers whose route names the
// cluster that they were given, and fail if there is none (MQAdminImpl.queryMessage).
const firstSearchByCluster = 475

func (r *request) searchesByCluster() bool {
	return r.forwarded == nil && r.Language == remoting.LanguageJava && r.Version >= firstSearchByCluster
}

// routeAsDefaultCluster reports whether a client's routes must name DefaultCluster. RocketMQ Dashboard lists the
// clusters, searches the first of the two names, which in Java's order is DefaultCluster, and fails if no route names
// it. Tools that have not listed the clusters search the name that the user gave.
func (r *request) routeAsDefaultCluster() bool {
	return r.searchesByCluster() && r.front.session(r.conn).sawBothNames.Load()
}

// brokers lists every broker that has a reachable replica. Tools use the list to send a request to all brokers, so it
// must include brokers that currently have no leader. A node with a replica serves the request, forwards it, or reports
// the leader.
func (f *Front) brokers(endpoint Endpoint) remoting.ClusterInfo {
	img := f.cluster.Image()
	info := remoting.ClusterInfo{Aliases: f.options().clusterNames()[1:]}
	for s := range img.Shards() {
		broker, ok := f.brokerData(img, endpoint, s)
		for i := 0; !ok && i < len(s.Replicas); i++ {
			broker, ok = f.brokerAt(img, endpoint, s, s.Replicas[i].Node)
		}
		if ok {
			info.Brokers = append(info.Brokers, broker)
		}
	}
	return info
}

// brokerMembers serves GET_BROKER_MEMBER_GROUP.
func brokerMembers(r *request) *remoting.Command {
	fields := r.Reader()
	cluster, broker := fields.String("clusterName"), fields.String("brokerName")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	var response remoting.BrokerMemberGroup
	response.Members.Name, response.Members.Cluster, response.Members.Addresses = broker, cluster, map[int64]string{}
	for _, b := range r.front.brokers(r.endpoint()).Brokers {
		if b.Name == broker && r.front.IsCluster(cluster) {
			response.Members.Addresses = b.Addresses
		}
	}
	return r.body(remoting.EncodeBody(response), nil)
}
