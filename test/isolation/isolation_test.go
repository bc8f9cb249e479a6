package isolation

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// front is a protocol under test.
type front struct {
	name string
	// served lists the requests that a node serves. It must come from the product, not from the entries.
	served  func(c *cluster) []string
	entries func() []entry
	literal bool // its errors never suggest a name
}

// scope is a set of resource types.
type scope uint8

const (
	topic scope = 1 << iota
	group
	transaction
)

// expectation says how a request treats restricted users, and what it returns to the authorized user.
type expectation int

const (
	denied      expectation = iota // succeeds for the authorized user
	deniedRead                     // returns a marker to the authorized user
	filtered                       // succeeds without markers; returns a marker to the authorized user
	ignored                        // has any status; changes hidden state for the authorized user
	unrelated                      // returns no marker to any user
	clusterOnly                    // is unrelated, and denied without a permission on the cluster
)

// entry is one form of a request.
type entry struct {
	request string
	want    expectation
	// hide lists the types of resources that the request refers to. The entry runs once for each, with that one hidden.
	// If it is empty, the entry runs once, with visible resources.
	hide  scope
	build func(t *target) call

	changes       bool     // needs resources of its own
	creates       bool     // would create a misspelled topic
	fixedNames    bool     // cannot refer to a misspelled topic
	publishes     bool     // makes the authorized user write to the hidden topic meanwhile
	optionalTopic bool     // is also sent with an empty topic name
	mayDeny       bool     // may be denied instead of filtered
	accepts       string   // matches the status of a request that was authorized and failed for an expected reason
	granted       []string // restricted users whose permission on the cluster covers the request
}

// call sends a request as a user to a node, in each version of the protocol until yield returns false.
type call func(user string, node int, yield func(reply) bool)

// reply is the outcome of one request.
type reply struct {
	sent, received string
	status         string
	ok, denied     bool
	redirected     bool // the node refers the client to another
}

// changing gives the entry its own topic, group and transactional id.
func (e entry) changing() entry { e.changes = true; return e }

func (e entry) creating() entry { e.creates = true; return e }

func (e entry) orDenied() entry { e.mayDeny = true; return e }

func (e entry) accepting(status string) entry { e.accepts = status; return e }

// authorized reports whether a request succeeded, or failed for an expected reason.
func (e *entry) authorized(r reply) bool {
	return r.ok || e.accepts != "" && regexp.MustCompile(e.accepts).MatchString(r.status)
}

// byCluster marks a request that a permission on the cluster grants for all resources without a deny rule.
func (e entry) byCluster() entry { e.granted = []string{observer}; return e }

// exempt marks a request that a permission on the cluster grants in spite of deny rules. docs/security.md lists these.
func (e entry) exempt() entry { e.granted = []string{observer, blocked}; return e }

func TestIsolation(t *testing.T) {
	c := startCluster(t)
	for _, f := range []front{kafkaFront, remotingFront, grpcFront, httpFront, mqttFront, registryFront} {
		t.Run(f.name, func(t *testing.T) {
			c.t = t
			entries := f.entries()
			for _, request := range f.served(c) {
				if !slices.ContainsFunc(entries, func(e entry) bool { return e.request == request }) {
					t.Errorf("%s has no entry", request)
				}
			}
			suggested := false
			for _, e := range entries {
				t.Run(e.request, func(t *testing.T) {
					c.t = t
					suggested = c.run(&e) || suggested
				})
			}
			if !suggested && !f.literal {
				t.Error("no error suggests the hidden topic to the authorized user")
			}
		})
	}
	c.t = t
	c.checkLookups()
	// At most one of the two nodes leads the topics' shard.
	if !forwarded.MatchString(c.http(owner, 0, "GET /metrics").received + c.http(owner, 1, "GET /metrics").received) {
		t.Error("no request was forwarded")
	}
}

var forwarded = regexp.MustCompile(`(?m)^duolog_rocketmq_relayed_requests_total [1-9]`)

// run checks an entry, and reports whether a misspelled topic led to a suggestion for the authorized user.
func (c *cluster) run(e *entry) (suggested bool) {
	for _, hide := range []scope{0, topic, group, transaction} {
		if e.hide&hide == 0 && e.hide != hide {
			continue
		}
		t := c.target(hide, e.changes)
		send := e.build(t)
		c.restrict(e, t, send, true)
		if hide == topic && !e.creates && !e.fixedNames {
			typo := t.misspelled()
			send := e.build(typo)
			c.restrict(e, typo, send, false)
			if !e.changes {
				send(owner, 0, func(r reply) bool {
					suggested = suggested || strings.Contains(r.received, "did you mean") && t.revealed(r) != ""
					return false
				})
			}
		}
		if hide == topic && e.optionalTopic {
			all := t.misspelled()
			all.topic = "" // can mean all topics, and matches a wildcard ACL but no deny rule
			c.restrict(e, all, e.build(all), false)
		}
		c.control(e, t, send)
	}
	return suggested
}

// restrict sends a request as each restricted user to each node. If strict is false, it may have any status.
func (c *cluster) restrict(e *entry, t *target, send call, strict bool) {
	before := t.hiddenState()
	for _, user := range []string{blocked, observer, tenant} {
		if slices.Contains(e.granted, user) {
			continue
		}
		succeeded, wasDenied, problem, last := false, false, "", reply{}
		for node := range c.nodes {
			send(user, node, func(r reply) bool {
				if marker := t.revealed(r); marker != "" {
					problem = fmt.Sprintf("node %d reveals %s", node+1, marker)
				} else if strict && e.want <= deniedRead && !r.denied && !r.redirected {
					problem = cmp.Or(problem, fmt.Sprintf("node %d does not deny the request: %s", node+1, r.status))
				}
				succeeded, wasDenied, last = succeeded || e.authorized(r), wasDenied || r.denied, r
				return true
			})
		}
		if strict && e.want == filtered && !e.mayDeny && user == blocked && !succeeded {
			problem = cmp.Or(problem, "the request fails instead of omitting hidden resources: "+last.status)
		}
		if strict && e.want <= deniedRead && !wasDenied {
			problem = cmp.Or(problem, "no node denies the request: "+last.status)
		}
		if e.want == clusterOnly && user == tenant && (succeeded || !wasDenied) {
			problem = cmp.Or(problem, "the request needs no permission on the cluster: "+last.status)
		}
		if problem != "" {
			c.t.Errorf("%s, %v: %s", user, t, problem)
		}
	}
	if after := t.hiddenState(); after != before && !e.publishes {
		c.t.Errorf("%v: hidden state changed from\n%s\nto\n%s", t, before, after)
	}
}

// control sends a request as the authorized user, until it reaches the data on some node.
func (c *cluster) control(e *entry, t *target, send call) {
	if e.want >= unrelated && len(e.granted) > 0 {
		return // the permission on the cluster covers whatever the response names
	}
	if e.want >= unrelated {
		for node := range c.nodes {
			send(owner, node, func(r reply) bool {
				if marker := t.revealed(r); marker != "" {
					c.t.Errorf("node %d returns %s, so the entry must expect a filtered response", node+1, marker)
				}
				return true
			})
		}
		return
	}
	var statuses []string
	reached, before := false, ""
	if e.want == ignored {
		before = t.hiddenState()
	}
	for node := 0; node < len(c.nodes) && !reached; node++ {
		send(owner, node, func(r reply) bool {
			marker := t.revealed(r)
			switch e.want {
			case denied:
				reached = e.authorized(r)
			case ignored:
				reached = r.ok && t.hiddenState() != before
			default:
				reached = r.ok && marker != ""
			}
			statuses = append(statuses, r.status+marker)
			return !reached
		})
	}
	if !reached {
		c.t.Errorf("%v: unexpected result for the authorized user: %q", t, slices.Compact(statuses))
	}
}

var markers = regexp.MustCompile(`qz(topic|group|txn|key|tag|body)(-\d{3})?`)

// revealed returns a marker that is in the response and not in the request, with its context, or "".
func (t *target) revealed(r reply) string {
	// DescribeConfigs on the cluster shows all settings, including the topic names that an operator has put in them.
	r.received = strings.ReplaceAll(r.received, mqttRules, "")
	known := markers.FindAllString(r.sent+t.encoded, -1)
	for _, at := range markers.FindAllStringIndex(r.received, -1) {
		if !slices.Contains(known, r.received[at[0]:at[1]]) {
			return fmt.Sprintf("%q", r.received[max(at[0]-80, 0):min(at[1]+40, len(r.received))])
		}
	}
	if id := string(t.stored.ID[:]); t.hide == topic && strings.Contains(r.received, id) &&
		!strings.Contains(r.sent, id) {
		return "the topic id"
	}
	return ""
}
