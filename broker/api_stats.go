package broker

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/route"
)

// Changed invalidates the cached statistics, so that the next listing reflects a caller's change.
func (a *API) Changed() { a.b.stats.Invalidate() }

// Nodes returns the statistics of the nodes that respond.
func (a *API) Nodes(ctx context.Context, c route.Caller) ([]stats.NodeStats, error) {
	if err := a.authorizeCluster(c, image.DescribeOp); err != nil {
		return nil, err
	}
	return a.b.stats.Collect(ctx, stats.Request{Nodes: true}).Nodes, nil
}

// Topics returns, by name, the statistics of the non-empty topics that a caller is authorized to describe, and the
// nodes that did not respond.
func (a *API) Topics(c route.Caller) (all map[string]stats.TopicStats, unreachable []int32) {
	found := a.b.stats.Topics()
	img := a.Image()
	all = make(map[string]stats.TopicStats, len(found.Topics))
	for _, t := range found.Topics {
		if sum := all[t.Name]; a.CanDescribeTopic(c, img, t.Name) {
			all[t.Name] = stats.TopicStats{
				Name: t.Name, Records: sum.Records + t.Records, Bytes: sum.Bytes + t.Bytes,
				Delayed: sum.Delayed + t.Delayed, Last: max(sum.Last, t.Last), Rate: sum.Rate + t.Rate,
			}
		}
	}
	return all, found.Unreachable
}

// CanDescribeTopic reports whether a listing may include a topic for the caller.
func (a *API) CanDescribeTopic(c route.Caller, img *image.Image, name string) bool {
	return a.canDescribe(c, img, image.TopicResource, name)
}

// CanDescribeConfigs reports whether a listing may include a topic's configs for the caller.
func (a *API) CanDescribeConfigs(c route.Caller, img *image.Image, topic string) bool {
	return a.b.authorizer.AuthorizeSilently(img, c.AuthClient(), image.DescribeConfigs, image.TopicResource, topic)
}

// WithKey filters topics to those that may contain a message with the key. It keeps all topics if a node does not
// respond. The result is not authorized and must not be shown to the caller: it only selects where to run the
// authorized search.
func (a *API) WithKey(ctx context.Context, topics []string, key string) []string {
	found, has := a.b.stats.Collect(ctx, stats.Request{Key: key}), map[string]bool{}
	if len(found.Unreachable) > 0 {
		return topics
	}
	for _, t := range found.Topics {
		has[t.Name] = true
	}
	img := a.Image()
	return slices.DeleteFunc(topics, func(name string) bool {
		t, ok := img.Resolve(name)
		return !ok || !has[t.Name]
	})
}

// Groups returns the groups that a caller is authorized to describe, with their lag in the topics that the caller is
// authorized to describe.
func (a *API) Groups(c route.Caller) (all []stats.GroupStats, unreachable []int32) {
	found := a.b.stats.Groups()
	img := a.Image()
	all = make([]stats.GroupStats, 0, len(found.Groups))
	hidden := func(l stats.TopicLag) bool { return !a.CanDescribeTopic(c, img, l.Topic) }
	for _, g := range found.Groups {
		if !a.canDescribe(c, img, image.GroupResource, g.Name) {
			continue
		}
		if slices.ContainsFunc(g.Lags, hidden) {
			g.Lags = slices.DeleteFunc(slices.Clone(g.Lags), hidden)
		}
		if len(g.Conflicts) > 0 {
			g.Conflicts = slices.DeleteFunc(slices.Clone(g.Conflicts), func(topic string) bool {
				return !a.CanDescribeTopic(c, img, topic)
			})
			g.Clash = len(g.Conflicts) > 0
		}
		all = append(all, g)
	}
	return all, found.Unreachable
}

// Subscriptions lists the subscriptions of a group's RocketMQ consumers. The caller must authorize the result.
func (a *API) Subscriptions(group string) []clients.Subscription {
	return a.b.stats.Subscriptions(group)
}

// Clients lists the client connections of all nodes.
func (a *API) Clients(ctx context.Context, c route.Caller) (all []stats.Client, unreachable []int32, err error) {
	if err := a.authorizeCluster(c, image.DescribeOp); err != nil {
		return nil, nil, err
	}
	found := a.b.stats.Collect(ctx, stats.Request{Clients: true})
	return found.Clients, found.Unreachable, nil
}

// Disconnect closes a client's connection to a node.
func (a *API) Disconnect(ctx context.Context, c route.Caller, node int32, address netip.AddrPort) error {
	if err := a.authorizeCluster(c, image.Alter); err != nil {
		return err
	}
	if _, ok := a.Image().Node(image.NodeID(node)); !ok {
		return fmt.Errorf("node %d %w", node, ErrNotFound)
	}
	granted := a.b.authorizer.Settings().Decide(a.Image(), c.AuthClient(), image.Alter, image.ClusterResource,
		image.ClusterName)
	a.b.authorizer.AuditChange(c.AuthClient(), "Disconnect", address.String(), granted)
	found, err := a.b.stats.Query(ctx, image.NodeID(node), stats.Request{Disconnect: address})
	switch {
	case err != nil:
		return fmt.Errorf("node %d: %w: %w", node, ErrNotReady, err)
	case len(found.Clients) == 0:
		return fmt.Errorf("connection from %s to node %d %w", address, node, ErrNotFound)
	}
	return nil
}

// Due counts delayed messages by their due times, from the indexes alone. Without Describe on the cluster, it counts
// only in the topics that the caller is authorized to read.
func (a *API) Due(
	ctx context.Context, c route.Caller, q stats.DueQuery,
) (sum stats.DueCounts, unreachable []int32, err error) {
	img := a.Image()
	guard := a.Service().Guard
	request := stats.Request{Due: q}
	operation := image.DescribeOp
	if !guard.Allows(&c, access.OnCluster(image.DescribeOp)) {
		operation = image.Read
	}
	sum.Counts = make([]int64, q.Buckets)
	switch {
	case q.Topic != "":
		if err := guard.Authorize(&c, access.OnTopic(operation, a.Service().Router.Resolve(img, q.Topic))); err != nil {
			return sum, nil, err
		}
		if _, ok := img.Resolve(q.Topic); !ok {
			return sum, nil, fmt.Errorf("topic %q %w", q.Topic, ErrNotFound)
		}
	case operation == image.Read:
		own, view := &stats.TopicsDueQuery{DueQuery: q}, guard.View(&c)
		topics, unreachable := a.Topics(c)
		for name, t := range topics {
			if t.Delayed > 0 && view.AllowsTopic(image.Read, name) {
				own.Topics = append(own.Topics, name)
			}
		}
		if len(own.Topics) == 0 {
			return sum, unreachable, nil
		}
		request = stats.Request{TopicsDue: own}
	}
	found := a.b.stats.Collect(ctx, request)
	for _, shard := range found.Due {
		sum.Partial = sum.Partial || shard.Partial
		for i := range min(q.Buckets, len(shard.Counts)) {
			sum.Counts[i] += shard.Counts[i]
		}
	}
	return sum, found.Unreachable, nil
}

// localStats serves the statistics requests of other nodes.
func (a *API) localStats(ctx context.Context, q stats.Request) (*stats.Response, error) {
	if !a.ready.Load() {
		return nil, ErrNotReady
	}
	return a.b.stats.Local(ctx, q)
}
