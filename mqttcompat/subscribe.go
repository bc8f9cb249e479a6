package mqttcompat

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
)

// Subscription is a topic filter with its options.
type Subscription struct {
	Filter            string `json:"filter"` // with the prefix $share/GROUP/, if it is shared
	QoS               byte   `json:"qos"`
	NoLocal           bool   `json:"noLocal,omitzero"`
	RetainAsPublished bool   `json:"retainAsPublished,omitzero"`
	ID                uint32 `json:"id,omitzero"` // subscription identifier
}

// storedSubscription is the stored form of a subscription.
type storedSubscription struct {
	Subscription
	// Topics are the topics that the filter mapped to when the session last followed the rules, existing or not.
	Topics []string `json:"topics"`
	// Starts has the ends of their partitions at the time of the SUBSCRIBE.
	Starts cluster.Positions `json:"starts,omitzero"`
}

// subscription is a subscription of a connected session, whose lock guards Topics, share and removed.
type subscription struct {
	storedSubscription
	session       *session
	group, filter string // the parts of Filter
	removed       bool
	share         *share
	leased        atomic.Int32 // messages of the share that the session holds
}

func (sub *subscription) shared() bool { return sub.group != "" }

func (s *session) newSubscription(stored storedSubscription) *subscription {
	sub := &subscription{storedSubscription: stored, session: s}
	sub.group, sub.filter, _ = mqtt.SplitShared(stored.Filter)
	return sub
}

func (s *session) unsharedSubscriptions() (all []*subscription) {
	for _, sub := range s.subs {
		if !sub.shared() {
			all = append(all, sub)
		}
	}
	return all
}

// addSubscription adds or replaces a subscription. A shared one receives messages only after joinShare.
func (s *session) addSubscription(sub *subscription) {
	f := s.front
	if old := s.subs[sub.Filter]; old != nil {
		s.removeSubscription(old)
	}
	if s.subs == nil {
		s.subs = map[string]*subscription{}
	}
	s.subs[sub.Filter] = sub
	f.count.subscriptions.Inc()
	if !sub.shared() {
		f.filtersMu.Lock()
		defer f.filtersMu.Unlock()
		f.filters.add(sub.filter, target{sub: sub})
	}
}

func (s *session) removeSubscription(sub *subscription) {
	f := s.front
	delete(s.subs, sub.Filter)
	f.count.subscriptions.Dec()
	sub.removed = true
	if sub.shared() {
		f.leaveShare(sub)
		return
	}
	f.filtersMu.Lock()
	defer f.filtersMu.Unlock()
	f.filters.remove(sub.filter, target{sub: sub})
}

// subscribing is a SUBSCRIBE in progress.
type subscribing struct {
	ack      *mqtt.SubAck
	added    []*subscription
	retained []*subscription // those that receive retained messages
}

// subscribe handles SUBSCRIBE. The cursors are stopped while the shards report the start offsets together with the
// retained messages before them, so the client misses no message and gets none twice.
func (s *session) subscribe(p *mqtt.Subscribe) error {
	s.awaitTopics(p)
	if err := s.refresh(); err != nil {
		return err
	}
	request, err := s.checkSubscribe(p)
	if err != nil {
		return err
	}
	found, err := s.locateSubscriptions(request)
	if err != nil {
		return err
	}
	s.mu.Lock()
	pages := s.install(request, found)
	s.mu.Unlock()
	if err := s.save(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.send(request.ack, &request.ack.Properties)
	for _, page := range pages {
		s.queueRetained(page.scan, &page.Page)
	}
	for _, sub := range request.added {
		s.front.joinShare(sub, s.layout)
	}
	s.paused, s.stopped = false, true
	s.resume()
	return nil
}

// awaitTopics updates this node's metadata if it lacks a topic that a publisher may just have created on another node.
func (s *session) awaitTopics(p *mqtt.Subscribe) {
	f, l := s.front, s.front.layout()
	missing := func(topic string) bool { return l.topics[topic].partitions == 0 }
	if f.svc.Calls.Clustered() && slices.ContainsFunc(p.Subscriptions, func(given mqtt.Subscription) bool {
		return slices.ContainsFunc(l.mapping.Topics(given.Filter), missing)
	}) {
		ctx, cancel := f.svc.WithMetadataWait(s.ctx)
		defer cancel()
		_ = f.svc.Barrier(ctx) // otherwise the session reads the topic from its start, once it appears
	}
}

// checkSubscribe decides on each filter of a SUBSCRIBE, and stops the cursors.
func (s *session) checkSubscribe(p *mqtt.Subscribe) (*subscribing, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	request := &subscribing{ack: &mqtt.SubAck{Kind: mqtt.TypeSubAck, ID: p.ID}}
	count := len(s.subs)
	bytes := 0
	added := map[string]*subscription{}
	for filter := range s.subs {
		bytes += len(filter)
	}
	for _, given := range p.Subscriptions {
		sub := s.newSubscription(storedSubscription{Subscription: Subscription{
			Filter: given.Filter, QoS: given.QoS, NoLocal: given.NoLocal, RetainAsPublished: given.RetainAsPublished,
		}})
		if sub.shared() && sub.NoLocal {
			return nil, protocolError("a shared subscription cannot have the No Local option")
		}
		earlier := added[sub.Filter]
		isNew := s.subs[sub.Filter] == nil && earlier == nil
		err := s.checkSubscription(sub)
		limit := s.front.options().MaxSubscriptions
		full := count >= limit || bytes+len(sub.Filter) > maxFiltersBytes
		if err == nil && isNew && full {
			err = mqtt.Errorf(mqtt.QuotaExceeded, "a session can have %d subscriptions (mqtt.max.subscriptions) with "+
				"%d bytes of filters", limit, maxFiltersBytes)
		}
		if err != nil {
			cause := errorOf(err)
			request.ack.Reasons = append(request.ack.Reasons, cause.Reason)
			if !s.terse {
				request.ack.Properties.ReasonString = cmp.Or(request.ack.Properties.ReasonString, cause.Text)
			}
			continue
		}
		if ids := p.Properties.SubscriptionIDs; len(ids) > 0 {
			sub.ID = ids[0]
		}
		if sub.shared() {
			sub.QoS = min(sub.QoS, 1) // a QoS 2 message could not move to another member
		}
		request.ack.Reasons = append(request.ack.Reasons, mqtt.Reason(sub.QoS))
		if earlier != nil {
			earlier.Subscription = sub.Subscription
			continue
		}
		if isNew {
			count, bytes = count+1, bytes+len(sub.Filter)
		}
		added[sub.Filter], request.added = sub, append(request.added, sub)
		if !sub.shared() && wantsRetained(&given, isNew) {
			request.retained = append(request.retained, sub)
		}
	}
	s.paused = true
	for _, c := range s.cursors {
		c.stop()
	}
	return request, nil
}

func wantsRetained(given *mqtt.Subscription, isNew bool) bool {
	if given.RetainHandling == mqtt.SendRetainedIfNew {
		return isNew
	}
	return given.RetainHandling == mqtt.SendRetained
}

// checkSubscription validates and authorizes a subscription, and sets its topics. It is granted if the client may
// receive some of its messages; each delivery is authorized again.
func (s *session) checkSubscription(sub *subscription) error {
	guard, limit := s.front.svc.Guard, maxTopicBytes
	if sub.shared() {
		limit = maxSharedBytes
	}
	switch _, _, valid := mqtt.SplitShared(sub.Filter); {
	case !valid:
		return mqtt.Errorf(mqtt.InvalidTopicFilter, "%q is not a valid topic filter", fault.Clip(sub.Filter))
	case len(sub.Filter) > limit || strings.Count(sub.filter, "/") >= maxFilterLevels:
		return mqtt.Errorf(mqtt.InvalidTopicFilter, "a topic filter can have %d bytes and %d levels", limit,
			maxFilterLevels)
	}
	switch allowed, byRule := s.rules().Decide(rules.Subscribe, sub.filter); {
	case !allowed && byRule: // the code of a refusal whose reason the server does not reveal
		return mqtt.Errorf(mqtt.UnspecifiedError, "the subscription to %q is not accepted", fault.Clip(sub.filter))
	case !allowed:
		return fault.New(fault.Unauthorized, "%s is not authorized to subscribe to %q (mqtt.acl)",
			fault.Clip(s.caller.Principal), fault.Clip(sub.filter))
	}
	sub.Topics = s.layout.mapping.Topics(sub.filter)
	if !slices.ContainsFunc(sub.Topics, s.mayRead) {
		return guard.AuthorizeFound(&s.caller, image.Read, sub.Topics[0])
	}
	if sub.shared() {
		return guard.Authorize(&s.caller, access.OnGroup(image.Read, sub.group))
	}
	return nil
}

// locateSubscriptions returns the ends of the partitions of the unshared subscriptions, with the first retained
// messages, by shard. It also makes the session a member of the shared subscriptions.
func (s *session) locateSubscriptions(request *subscribing) ([]cluster.Result, error) {
	var topics []string
	var joins []func() ([]cluster.Result, error)
	for _, sub := range request.added {
		if sub.shared() {
			joins = append(joins, s.joinGroup(sub))
		} else {
			topics = append(topics, sub.Topics...)
		}
	}
	var scans []cluster.Scan
	for _, sub := range request.retained {
		scans = append(scans, cluster.Scan{Filter: sub.filter})
	}
	slices.Sort(topics)
	found, err := s.locate(startsAt(s.layout.partitions(slices.Compact(topics)), cluster.AtEnd), nil, scans)()
	for _, wait := range joins {
		_, joinErr := wait()
		err = cmp.Or(err, joinErr)
	}
	return found, err
}

// joinGroup begins to make the session a member of a shared subscription, and returns the function that waits for the
// result. A new group starts at the ends of its partitions. An existing group starts at the beginning of partitions
// that were added while none of its members was connected.
func (s *session) joinGroup(sub *subscription) func() ([]cluster.Result, error) {
	offsets, starts := s.front.svc.Offsets, startsAt(s.layout.partitions(sub.Topics), cluster.AtEnd)
	if slices.ContainsFunc(starts, func(start cluster.Start) bool { return start.Queue.Number > 0 }) {
		positions, err := offsets.Committed(s.ctx, sub.Filter)
		if err != nil {
			return func() ([]cluster.Result, error) {
				return nil, fault.New(fault.Unavailable, "cannot read the offsets of the shared subscription: %v", err)
			}
		}
		for i := range starts {
			if p := positions[message.Queue(starts[i].Queue)]; p != nil && p.Added {
				starts[i].Time = cluster.AtStart
			}
		}
	}
	wait := s.locate(starts, sub, nil)
	return func() ([]cluster.Result, error) {
		results, err := wait()
		for _, start := range starts {
			if err == nil && start.Queue.Number == 0 {
				offsets.NoteConsumer(s.ctx, sub.Filter, start.Queue.Topic)
			}
		}
		return results, err
	}
}

// firstPage is the first page of a subscription's retained messages in one shard.
type firstPage struct {
	cluster.Page
	scan *retainedScan
}

// install adds the subscriptions of a SUBSCRIBE with their cursors.
func (s *session) install(request *subscribing, found []cluster.Result) (pages []firstPage) {
	var ends cluster.Positions
	for _, result := range found {
		ends = append(ends, result.Offsets...)
	}
	for _, sub := range request.added {
		if old := s.subs[sub.Filter]; old != nil { // a replaced subscription loses no message
			sub.Starts = old.Starts
		} else if !sub.shared() {
			sub.Starts = ends
		}
		s.addSubscription(sub)
		s.saves.subscriptions = true
	}
	for _, end := range ends {
		if s.cursors[end.Queue] == nil {
			s.addCursor(end).feed = s.front.attach(end.Queue, s.layout.topicOf(end.Queue), end.Offset)
		}
	}
	for _, sub := range request.retained { // the new scan repeats an unfinished one
		s.cancelRetained(sub.Filter)
	}
	for _, result := range found {
		for i, page := range result.Pages {
			if len(page.Messages) > 0 || page.More {
				r := &retainedScan{}
				r.Filter, r.Before = request.retained[i].Filter, result.Offsets
				s.retained, pages = append(s.retained, r), append(pages, firstPage{page, r})
			}
		}
	}
	return pages
}

func (s *session) unsubscribe(p *mqtt.Unsubscribe) error {
	reasons, err := s.removeFilters(p.Filters)
	if err == nil {
		s.reply(&mqtt.SubAck{Kind: mqtt.TypeUnsubAck, ID: p.ID, Reasons: reasons}, nil)
	}
	return err
}

// removeFilters ends subscriptions. Messages that are already queued are still delivered.
func (s *session) removeFilters(filters []string) (reasons []mqtt.Reason, err error) {
	var groups []*subscription
	s.mu.Lock()
	for _, filter := range filters {
		sub := s.subs[filter]
		if sub == nil {
			reasons = append(reasons, mqtt.NoSubscriptionExisted)
			continue
		}
		reasons, s.saves.subscriptions = append(reasons, mqtt.Success), true
		s.cancelRetained(filter)
		s.removeSubscription(sub)
		if sub.shared() {
			groups = append(groups, sub)
		}
	}
	s.dropCursors()
	s.resume()
	s.mu.Unlock()
	if err := s.save(); err != nil {
		return nil, err
	}
	for _, sub := range groups {
		s.leave(s.owner, sub)
	}
	return reasons, nil
}
