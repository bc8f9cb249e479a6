package mqttcompat

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/mqtt/report"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

// The methods in this file and in admin_retained.go serve administrators on any broker. Their errors have a fault.Kind.

func infoOf(s *cluster.Session) report.Session {
	info := report.Session{
		ClientID: s.Client, Principal: s.Principal, Connected: s.Disconnected == 0, Node: int32(s.Connection.Node),
		Address: s.Address, Listener: s.Listener, Version: mqtt.Version(s.Version).String(), ConnectedAt: s.Connected,
		DisconnectedAt: s.Disconnected, ExpiryMs: s.Expiry,
	}
	if s.Will != nil {
		info.WillTopic = s.Will.Name
	}
	return info
}

func (s *Subscription) report() report.Subscription {
	return report.Subscription{
		Filter: s.Filter, QoS: int(s.QoS), NoLocal: s.NoLocal, RetainAsPublished: s.RetainAsPublished, ID: s.ID,
	}
}

func (s *session) details() report.SessionDetails {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := report.SessionDetails{Subscriptions: []report.Subscription{}, InFlight: len(s.inFlight), Queued: len(s.queue)}
	for _, filter := range slices.Sorted(maps.Keys(s.subs)) {
		d.Subscriptions = append(d.Subscriptions, s.subs[filter].report())
	}
	return d
}

// checkLevel returns an error while some node may not serve MQTT state.
func (f *Front) checkLevel() error {
	if img := f.svc.Image(); !controller.MQTT(img) {
		return fault.New(fault.Unavailable, "MQTT %s", controller.NeedsHigherLevel)
	}
	return nil
}

// onAllShards runs an operation on every shard.
func (f *Front) onAllShards(ctx context.Context, op cluster.Op) (results []cluster.Result, err error) {
	if err := f.checkLevel(); err != nil {
		return nil, err
	}
	var waits []func(context.Context) cluster.Result
	for shard := range f.svc.Image().Shards() {
		waits = append(waits, f.cluster.Begin(shard.ID, op))
	}
	for _, wait := range waits {
		result := wait(ctx)
		results = append(results, result)
		err = cmp.Or(err, result.Err())
	}
	return results, err
}

func (f *Front) onSession(ctx context.Context, op cluster.Op) (cluster.Result, error) {
	if err := f.checkLevel(); err != nil {
		return cluster.Result{}, err
	}
	result := f.cluster.Begin(f.cluster.ShardOf(op.Owner.Client), op)(ctx)
	return result, result.Err()
}

func pageSize(limit int) int {
	if limit <= 0 {
		return report.MaxPage
	}
	return min(limit, report.MaxPage)
}

// Sessions lists up to limit sessions whose client id has a prefix and sorts after another.
func (f *Front) Sessions(ctx context.Context, prefix, after string, limit int) (page report.SessionPage, err error) {
	limit = pageSize(limit)
	op := cluster.Op{Kind: cluster.List, Name: prefix, Owner: cluster.Owner{Client: after}, Limit: limit + 1}
	results, err := f.onAllShards(ctx, op)
	if err != nil {
		return page, err
	}
	page.Sessions = []report.Session{}
	for _, result := range results {
		for _, s := range result.Sessions {
			page.Sessions = append(page.Sessions, infoOf(s))
		}
	}
	slices.SortFunc(page.Sessions, func(a, b report.Session) int { return cmp.Compare(a.ClientID, b.ClientID) })
	if len(page.Sessions) > limit {
		page.Sessions, page.Next = page.Sessions[:limit], page.Sessions[limit-1].ClientID
	}
	return page, nil
}

// Session describes a session.
func (f *Front) Session(ctx context.Context, client string) (d report.SessionDetails, err error) {
	found, err := f.onSession(ctx, cluster.Op{Kind: cluster.Describe, Owner: cluster.Owner{Client: client}})
	if err != nil {
		return d, err
	}
	s := found.Sessions[0]
	if s.Disconnected == 0 { // only its node knows the subscriptions of a session that ends with the connection
		if d, err = f.callOwner(ctx, &controlRequest{Connection: s.Connection}); err == nil {
			d.Session = infoOf(s)
			return d, nil
		}
	}
	subs, p, err := decodeState(found.Stored)
	d = report.SessionDetails{Session: infoOf(s), Subscriptions: []report.Subscription{}, InFlight: len(p.InFlight)}
	for _, sub := range subs {
		d.Subscriptions = append(d.Subscriptions, sub.report())
	}
	return d, err
}

func (f *Front) callOwner(ctx context.Context, r *controlRequest) (report.SessionDetails, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	return f.control.CallNode(ctx, r.Connection.Node, r)
}

// DeleteSession disconnects a client and ends its session, which publishes its will.
func (f *Front) DeleteSession(ctx context.Context, client string) error {
	found, err := f.onSession(ctx, cluster.Op{Kind: cluster.Delete, Owner: cluster.Owner{Client: client}})
	if err == nil && found.Sessions[0].Disconnected == 0 {
		// If the node does not respond, its watchOwnership closes the connection.
		_, _ = f.callOwner(ctx, &controlRequest{
			Connection: found.Sessions[0].Connection, Disconnect: mqtt.AdministrativeAction,
		})
	}
	return err
}

func noSubscription(client, filter string) error {
	return fault.New(fault.NotFound, "client %q has no subscription %q", fault.Clip(client), fault.Clip(filter))
}

// DeleteSubscription ends a subscription without notifying the client.
func (f *Front) DeleteSubscription(ctx context.Context, client, filter string) error {
	found, err := f.onSession(ctx, cluster.Op{Kind: cluster.Describe, Owner: cluster.Owner{Client: client}})
	if err != nil {
		return err
	}
	s := found.Sessions[0]
	if s.Disconnected == 0 && filter != "" {
		_, err := f.callOwner(ctx, &controlRequest{Connection: s.Connection, Unsubscribe: filter})
		return err
	}
	subs, _, err := decodeState(found.Stored)
	i := slices.IndexFunc(subs, func(sub storedSubscription) bool { return sub.Filter == filter })
	if err != nil || i < 0 {
		return cmp.Or(err, noSubscription(client, filter))
	}
	update := &cluster.Update{}
	update.Subscriptions, _ = json.Marshal(slices.Delete(subs, i, i+1)) // all fields can be encoded
	if result, err := f.onSession(ctx, cluster.Op{Kind: cluster.Close, Owner: s.Owner, Update: update}); err != nil {
		if result.Status == cluster.Fenced {
			return fault.New(fault.Busy, "client %q has just reconnected; try again", fault.Clip(client))
		}
		return err
	}
	if group, _, _ := mqtt.SplitShared(filter); group != "" {
		_, err = f.onAllShards(ctx, cluster.Op{Kind: cluster.Leave, Owner: s.Owner, Groups: []string{filter}})
	}
	return err
}
