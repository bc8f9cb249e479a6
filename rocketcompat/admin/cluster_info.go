package admin

import (
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/route"
)

// ClusterInfo serves GET_BROKER_CLUSTER_INFO.
func ClusterInfo(r *handler.Request) *remoting.Command {
	info := brokers(r.Node, r.Caller.Endpoint)
	return r.WithBody(info.Encode(), nil)
}

// firstSearchByCluster is V5_3_1. From then on Java's tools search for messages only at brokers whose route names the
// cluster that they were given, and fail if there is none (MQAdminImpl.queryMessage).
const firstSearchByCluster = 475

// RouteCluster returns the cluster name in a client's routes. A route has only one. Clients that search by it get
// DefaultCluster while that is a name of the cluster, because scripts and RocketMQ Dashboard use that name.
func RouteCluster(r *handler.Request) string {
	if r.Language == remoting.LanguageJava && r.Version >= firstSearchByCluster &&
		r.Node.Router.IsCluster(env.ApacheDefaultCluster) {
		return env.ApacheDefaultCluster
	}
	return r.Node.Options().ClusterName
}

// brokers lists every broker that has a reachable replica. Tools use the list to send a request to all brokers, so it
// must include brokers that currently have no leader. A node with a replica serves the request, forwards it, or reports
// the leader.
func brokers(f *handler.Node, endpoint route.Endpoint) remoting.ClusterInfo {
	img := f.Image()
	info := remoting.ClusterInfo{Aliases: f.Options().ClusterNames()[1:]}
	for s := range img.Shards() {
		address, ok := f.Router.BrokerAddress(img, endpoint, s)
		for i := 0; !ok && i < len(s.Replicas); i++ {
			address, ok = f.Router.BrokerAt(img, endpoint, s, s.Replicas[i].Node)
		}
		if ok {
			info.Brokers = append(info.Brokers, translate.Broker(f.Options().ClusterName, s.Name, address))
		}
	}
	return info
}

// BrokerMembers serves GET_BROKER_MEMBER_GROUP.
func BrokerMembers(r *handler.Request) *remoting.Command {
	fields := r.Reader()
	cluster := fields.String("clusterName")
	broker := fields.String("brokerName")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	var response remoting.BrokerMemberGroup
	response.Members.Name = broker
	response.Members.Cluster = cluster
	response.Members.Addresses = map[int64]string{}
	for _, b := range brokers(r.Node, r.Caller.Endpoint).Brokers {
		if b.Name == broker && r.Node.Router.IsCluster(cluster) {
			response.Members.Addresses = b.Addresses
		}
	}
	return r.WithBody(remoting.EncodeBody(response), nil)
}
