package rocketcompat

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
)

// backlogNode opens a node whose topic T has count messages, every third with tag a. Its consumers always qualify for
// read-ahead, however slow the machine.
func backlogNode(t *testing.T, count int, size func(i int) int) (*testNode, *testClient) {
	n := openNode(t, vfs.NewMemory(), nil)
	e := n.front.expected
	e.mu.Lock()
	e.within = time.Hour
	e.mu.Unlock()
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	for i := range count {
		properties := fmt.Sprintf("TAGS\x01%c\x02n\x01%d\x02", "abc"[i%3], i%5)
		wantCode(t, c.call(sendV2("T", 0, strings.Repeat("x", size(i)), properties)), remoting.Success)
	}
	return n, c
}

// awaitReadAhead waits until no reader is busy, and returns the number and size of the buffered responses.
func (n *testNode) awaitReadAhead() (responses int, bytes int64) {
	e := n.front.expected
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, p := range e.pulls {
		if b := p.backlog; b != nil {
			for b.queued.Load() {
				runtime.Gosched()
			}
			responses, bytes = responses+len(b.responses), bytes+b.bytes.Load()
		}
	}
	return responses, bytes
}

// wantAsUnexpected pulls and compares the response with that for a group that has never pulled.
func wantAsUnexpected(t *testing.T, c *testClient, offset int64, changes ...remoting.Field) *remoting.Command {
	t.Helper()
	got := c.call(pullRequest("T", 0, offset, changes...))
	want := c.call(pullRequest("T", 0, offset,
		append(slices.Clone(changes), with("consumerGroup", fmt.Sprint("new", got.Opaque)))...))
	if got.Code != want.Code || got.Remark != want.Remark || !slices.Equal(got.Fields, want.Fields) ||
		!bytes.Equal(got.Body, want.Body) {
		t.Fatalf("at %d: %s %v and %d bytes, want %s %v and %d", offset, got.Remark, got.Fields, len(got.Body),
			want.Remark, want.Fields, len(want.Body))
	}
	return got
}

func TestReadAheadDoesNotChangeResponses(t *testing.T) {
	const count = 900
	for name, changes := range map[string][]remoting.Field{
		"everything": nil,
		"a tag":      {with("subscription", "a"), with("maxMsgNums", "8")},
		"SQL92":      {with("subscription", "n > 2"), with("expressionType", "SQL92"), with("maxMsgNums", "8")},
		"few bytes":  {with("maxMsgBytes", "9000")},
	} {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(1, 2))
			n, c := backlogNode(t, count, func(i int) int {
				if i%400 == 399 {
					return aheadBytes + 1
				}
				return 200 + rng.IntN(200)
			})
			waited := 0
			for at := int64(0); at < count-3; {
				if rng.IntN(2) == 0 { // the other pulls race with the reader
					responses, bytes := n.awaitReadAhead()
					if waited += responses; responses > aheadResponses || bytes > 2*aheadBytes {
						t.Fatalf("%d responses of %d bytes are buffered", responses, bytes)
					}
				}
				at = number(t, wantAsUnexpected(t, c, at, changes...), "nextBeginOffset")
			}
			if waited == 0 {
				t.Error("nothing was read ahead")
			}
		})
	}
}

func TestPullSeesChangesAfterReadAhead(t *testing.T) {
	const next = 2 * defaultPullMessages
	for name, c := range map[string]struct {
		meanwhile func(*testNode, *testClient)
		offset    int64
		changes   []remoting.Field
		used      bool
	}{
		"nothing":              {offset: next, used: true},
		"another offset":       {offset: next + 1},
		"another subscription": {offset: next, changes: []remoting.Field{with("subscription", "b")}},
		"fewer messages":       {offset: next, changes: []remoting.Field{with("maxMsgNums", "3")}},
		"fewer bytes":          {offset: next, changes: []remoting.Field{with("maxMsgBytes", "300")}},
		"a new message": {offset: next, used: true, meanwhile: func(n *testNode, c *testClient) {
			wantCode(n.t, c.call(sendV2("T", 0, "new", "")), remoting.Success)
		}},
		"the messages are deleted": {offset: next, meanwhile: func(n *testNode, _ *testClient) {
			_, err := n.store.Trim(n.t.Context(), queueOf(n, "T", 0), next+1)
			must.OK(n.t, err)
		}},
		"the cluster's name": {offset: next, meanwhile: func(n *testNode, _ *testClient) {
			o := n.front.Options()
			o.ClusterName = "renamed"
			must.OK(n.t, n.front.Configure(o))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			n, client := backlogNode(t, 400, func(int) int { return 100 })
			used := &tally{Counter: n.front.counters.readAhead}
			n.front.counters.readAhead = used
			client.call(pullRequest("T", 0, 0))
			client.call(pullRequest("T", 0, defaultPullMessages))
			if responses, _ := n.awaitReadAhead(); responses != aheadResponses {
				t.Fatalf("%d responses are buffered, want %d", responses, aheadResponses)
			}
			if c.meanwhile != nil {
				c.meanwhile(n, client)
			}
			wantAsUnexpected(t, client, c.offset, c.changes...)
			if got := used.n.Load() > 0; got != c.used {
				t.Errorf("the read-ahead response was used: %v, want %v", got, c.used)
			}
		})
	}
}

// tally is a counter whose value can be read.
type tally struct {
	metrics.Counter
	n atomic.Int64
}

func (c *tally) Inc() { c.n.Add(1) }

func TestExpectedPullsAreBoundedAndExpire(t *testing.T) {
	e, began := newExpectedPulls(), time.Unix(1_700_000_000, 0)
	key := func(i int) pullKey { return pullKey{offset: int64(i)} }
	for i := range maxExpected {
		if !e.add(key(i), nil, began) || e.add(key(i), nil, began) {
			t.Fatalf("pull %d is not expected once", i)
		}
	}
	if _, inTime := e.arrived(key(0), began.Add(expectedWithin)); !inTime {
		t.Error("a pull that comes at the last moment is late")
	}
	if e.add(key(-1), nil, began) || !e.add(key(-2), new(backlog), began) {
		t.Error("a consumer whose pull is here has not kept its place")
	}
	e.leave()
	late := began.Add(expectedWithin + 1)
	if b, inTime := e.arrived(key(-2), late); b != nil || inTime {
		t.Error("a late pull gets stale responses")
	}
	if !e.add(key(-3), nil, late) || !e.add(key(-4), nil, late) || len(e.pulls) != 2 {
		t.Errorf("%d pulls are expected, of which only two are not late", len(e.pulls))
	}
	if e.expire(began.Add(-time.Hour)); len(e.pulls) != 0 {
		t.Error("responses are kept after the clock was set back")
	}
}
