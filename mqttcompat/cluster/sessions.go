package cluster

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/fault"
)

// Session is the stored record of a session, without its subscriptions and progress.
type Session struct {
	Owner
	Connection Connection `json:"connection"` // the latest one
	// Metadata is the metadata version of the connection's node when it claimed the session.
	Metadata  uint64 `json:"metadata"`
	Principal string `json:"principal"`
	Address   string `json:"address"`
	Listener  string `json:"listener"`
	Version   byte   `json:"version"` // protocol level
	// Times in ms. Disconnected is 0 while the connection lasts, and the session ends Expiry later.
	Connected    int64 `json:"connected"`
	Disconnected int64 `json:"disconnected,omitzero"`
	Expiry       int64 `json:"expiry"`
	Will         *Will `json:"will,omitzero"`
}

// Update is the state that a connection stores for its session. A nil field is left unchanged.
type Update struct {
	Subscriptions json.RawMessage `json:"subscriptions,omitzero"`
	Progress      json.RawMessage `json:"progress,omitzero"`

	// For Close.
	Expiry   *int64 `json:"expiry,omitzero"`
	DropWill bool   `json:"dropWill,omitzero"`
	// Connection identifies the owner if the result of its claim is unknown.
	Connection *Connection `json:"connection,omitzero"`
}

// entry is a session in the leader's table.
type entry struct {
	Session
	timer      *time.Timer // for the will or the expiry
	publishing bool        // the will is queued or being published
}

func (e *entry) stopTimer() {
	if e.timer != nil {
		e.timer.Stop()
		e.timer = nil
	}
}

func (e *entry) snapshot() []*Session { return []*Session{new(e.Session)} }

func (l *shardLeader) stopTimers() {
	for _, e := range l.sessions {
		e.stopTimer()
	}
}

func (l *shardLeader) loadSession(key string, value []byte) error {
	client, ok := strings.CutPrefix(key, records.MQTTSession)
	if !ok {
		return nil
	}
	e := &entry{}
	if err := json.Unmarshal(value, &e.Session); err != nil {
		return err
	}
	l.sessions[client] = e
	return nil
}

func (r *round) putSession(e *entry) {
	record, _ := json.Marshal(&e.Session) // all fields can be encoded
	r.put(records.MQTTSession+e.Client, record)
}

func (r *round) removeSession(e *entry) {
	e.stopTimer()
	delete(r.sessions, e.Client)
	r.delete(records.MQTTSession + e.Client)
	r.delete(records.MQTTSubscriptions + e.Client)
	r.delete(records.MQTTProgress + e.Client)
}

// epochBits is the part of an epoch that counts within a term.
const epochBits = 36

func (r *round) claim(op *Op, result *Result, budget *responseBudget) {
	claimed := *op.Session
	e := r.sessions[claimed.Client]
	if e != nil && e.Connection == claimed.Connection && e.Disconnected == 0 { // a repeated request
		r.reads = append(r.reads, func() { r.describe(claimed.Client, result, budget) })
		return
	}
	if node, ok := r.svc.Image().Node(claimed.Connection.Node); !ok || node.Fenced ||
		ConnectionOn(node, claimed.Connection.Number) != claimed.Connection {
		*result = failure(fault.New(fault.Unavailable, "node %d is fenced", claimed.Connection.Node))
		return
	}
	if e != nil && !r.vacate(e, op, result) {
		r.confirm()
		return
	}
	r.epochs++
	claimed.Epoch, claimed.Connected = r.term<<epochBits|r.epochs, r.clock()
	claimed.ID = claimed.Epoch
	e = r.sessions[claimed.Client]
	if e != nil {
		e.stopTimer()
		claimed.ID = e.ID
	} else if limit := r.Options().MaxSessions; len(r.sessions) >= limit {
		*result = failure(fault.New(fault.Throttled,
			"the shard has reached its limit of %d sessions (mqtt.max.sessions)", limit))
		return
	}
	e = &entry{Session: claimed}
	r.sessions[claimed.Client] = e
	r.putSession(e)
	r.reads = append(r.reads, func() {
		if r.sessions[claimed.Client] != e { // deleted or claimed again in this round
			result.Status = Fenced
			return
		}
		r.describe(claimed.Client, result, budget)
	})
}

// vacate prepares an existing session for a claim, and removes it unless the claim resumes it. It returns false, with a
// result, if the claim cannot proceed.
func (r *round) vacate(e *entry, op *Op, result *Result) bool {
	sameUser := e.Principal == op.Session.Principal
	switch {
	case !sameUser && e.Principal != sasl.Anonymous:
		*result = failure(fault.New(fault.Unauthorized, "the client id belongs to another user"))
		return false
	case e.Disconnected == 0 && op.Evict != e.Epoch:
		*result = Result{Status: Held, Sessions: e.snapshot()}
		return false
	case e.Disconnected == 0:
		e.Disconnected = r.clock()
	}
	if op.Clean || !sameUser {
		e.Expiry = 0
	}
	// A will that is due must be stored before the new connection can publish, or it would replace a newer status.
	if e.Will != nil && (e.publishing || e.willDue() <= r.clock()) {
		r.putSession(e)
		r.advance(e)
		result.Status = WillPending
		return false
	}
	if e.Disconnected+e.Expiry <= r.clock() || e.Expiry == 0 {
		r.removeSession(e)
	}
	return true
}

// willDue returns the time of a disconnected session's will. A will without a delay is due on every clock.
func (e *entry) willDue() int64 {
	if delay := min(e.Will.Delay, e.Expiry); delay > 0 {
		return e.Disconnected + delay
	}
	return 0
}

func (r *round) describe(client string, result *Result, budget *responseBudget) {
	e := r.sessions[client]
	switch {
	case e == nil:
		*result = failure(noSession(client))
	case budget.bytes <= 0:
		result.Status = uncertain // a claim has taken effect
	default:
		stored := &Update{}
		stored.Subscriptions, _ = r.store.Records().Get(records.MQTTSubscriptions + client)
		stored.Progress, _ = r.store.Records().Get(records.MQTTProgress + client)
		result.Sessions, result.Stored = e.snapshot(), stored
		budget.bytes -= len(stored.Subscriptions) + len(stored.Progress)
	}
}

func noSession(client string) error {
	return fault.New(fault.NotFound, "client %q has no MQTT session", fault.Clip(client))
}

func (r *round) save(op *Op, result *Result) {
	e, u := r.sessions[op.Owner.Client], op.Update
	owns := e != nil && (e.Epoch == op.Owner.Epoch || u.Connection != nil && e.Connection == *u.Connection)
	savesAfterClose := owns && e.Disconnected != 0 && op.Kind == Save
	if !owns || savesAfterClose {
		result.Status = Fenced
		r.confirm()
		return
	}
	if u.Subscriptions != nil {
		r.put(records.MQTTSubscriptions+e.Client, u.Subscriptions)
	}
	if u.Progress != nil {
		r.put(records.MQTTProgress+e.Client, u.Progress)
	}
	if op.Kind == Save {
		return
	}
	if u.Expiry != nil && e.Expiry != 0 {
		e.Expiry = *u.Expiry
	}
	if u.DropWill && !e.publishing {
		e.Will = nil
	}
	r.disconnect(e)
}

func (r *round) disconnect(e *entry) {
	if e.Disconnected == 0 {
		e.Disconnected = r.clock()
	}
	r.advance(e)
	if r.sessions[e.Client] == e {
		r.putSession(e)
	}
}

// advance takes the next step of a disconnected session: it publishes the will, removes the session, or waits for the
// time of either.
func (r *round) advance(e *entry) {
	e.stopTimer()
	if e.Disconnected == 0 || e.publishing {
		return
	}
	due := e.Disconnected + e.Expiry
	if e.Will != nil {
		due = e.willDue()
	}
	switch l := r.shardLeader; {
	case due > r.clock() && e.Expiry > 0:
		e.timer = time.AfterFunc(millis(due-r.clock()), func() {
			l.post(func(r *round) {
				if r.sessions[e.Client] == e {
					r.advance(e)
				}
			})
		})
	case e.Will != nil:
		e.publishing = true
		r.wills.waiting = append(r.wills.waiting, e)
	default:
		r.removeSession(e)
		r.split()
	}
}

// disconnectOrphans disconnects the sessions of nodes that are fenced, have restarted or were removed. It returns the
// live nodes, and does nothing if they are those of the previous call.
func (r *round) disconnectOrphans(img *image.Image, previous map[Connection]bool) map[Connection]bool {
	live := map[Connection]bool{}
	for node := range img.Nodes() {
		live[ConnectionOn(node, 0)] = !node.Fenced
	}
	if previous != nil && maps.Equal(live, previous) {
		return live
	}
	checked := live
	for _, e := range r.sessions {
		switch {
		case e.Disconnected != 0 || live[Connection{Node: e.Connection.Node, Incarnation: e.Connection.Incarnation}]:
		case img.Version() < e.Metadata: // the image may predate the node's start
			checked = nil
		default:
			r.disconnect(e)
			r.split()
		}
	}
	return checked
}

func (r *round) list(op *Op, result *Result) {
	// The list runs in a round, which publishes wait for, so it never sorts more than two pages.
	var clients []string
	beyond := "" // a client id that is too high for the page
	for client := range r.sessions {
		inPage := client > op.Owner.Client && (beyond == "" || client <= beyond)
		if !inPage || !strings.HasPrefix(client, op.Name) {
			continue
		}
		clients = append(clients, client)
		if len(clients) > 2*op.Limit {
			slices.Sort(clients)
			clients, beyond = clients[:op.Limit], clients[op.Limit]
		}
	}
	slices.Sort(clients)
	for _, client := range clients[:min(len(clients), op.Limit)] {
		s := r.sessions[client].Session
		if s.Will != nil {
			s.Will = &Will{Name: s.Will.Name, Delay: s.Will.Delay}
		}
		result.Sessions = append(result.Sessions, &s)
	}
}

// deleteSession ends a session, which publishes its will. The result has the session as it was.
func (r *round) deleteSession(client string, result *Result) {
	e := r.sessions[client]
	if e == nil {
		*result = failure(noSession(client))
		r.confirm()
		return
	}
	result.Sessions, e.Expiry = e.snapshot(), 0
	r.disconnect(e)
}
