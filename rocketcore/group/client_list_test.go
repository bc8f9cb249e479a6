package group

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// TestClientScripts runs testdata/clients/*.txt, which exercise client lists and their followers. A client is
// NODE/SESSION.
//
//	set LIST NODE/SESSION [id=ID] [consumes=(GROUP,…)] [listener=L]   without groups, the client departs
//	follow FOLLOWER LIST [parts=N]                                    prints the changes; stops after N parts
//	consumers LIST GROUP
//	begin LIST ID                                                     an empty list, as on a restarted node
func TestClientScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/clients", func(t *testing.T, path string) {
		datadriven.RunTest(t, path,
			(&clientScript{lists: map[string]*ClientList{}, followers: map[string]*Follower{}}).run)
	})
}

type clientScript struct {
	t         *testing.T
	lists     map[string]*ClientList
	followers map[string]*Follower
	out       strings.Builder
}

func (s *clientScript) run(t *testing.T, d *block) string {
	s.t = t
	s.out.Reset()
	name := d.CmdArgs[0].Key
	switch d.Cmd {
	case "begin":
		id, _ := strconv.ParseUint(d.CmdArgs[1].Key, 10, 64)
		s.lists[name] = NewClientList(id)
	case "set":
		s.printf("%s", map[bool]string{true: "news", false: "nothing new"}[s.lists[name].Set(clientOf(d))])
	case "follow":
		s.follow(name, s.lists[d.CmdArgs[1].Key], arg(d, "parts", ""))
	case "consumers":
		for _, c := range s.lists[name].Consumers(d.CmdArgs[1].Key) {
			s.printf("%s at %s", c.ID, c.Host)
		}
	default:
		s.t.Fatalf("%s: unknown command %q", d.Pos, d.Cmd)
	}
	if s.out.Len() == 0 {
		return "ok\n"
	}
	return s.out.String()
}

func (s *clientScript) printf(format string, args ...any) { fmt.Fprintf(&s.out, format+"\n", args...) }

func (s *clientScript) follow(name string, l *ClientList, parts string) {
	f := s.followers[name]
	if f == nil {
		f = NewFollower()
		s.followers[name] = f
	}
	for part := 1; ; part++ {
		changes, news := l.After(f.cursor)
		if !news {
			break
		}
		for _, c := range f.Take(&changes) {
			s.printf("%d/%d %s", c.Node, c.Session, orGone(c.ID))
		}
		if strconv.Itoa(part) == parts {
			break
		}
	}
}

func orGone(id string) string {
	if id == "" {
		return "is gone"
	}
	return "is " + id
}

func clientOf(d *block) Client {
	node, session, _ := strings.Cut(d.CmdArgs[1].Key, "/")
	c := Client{Listener: arg(d, "listener", "ROCKETMQ")}
	n, _ := strconv.Atoi(node)
	c.Node = int32(n)
	c.Session, _ = strconv.ParseInt(session, 10, 64)
	groups := values(d, "consumes")
	if groups == nil {
		return Client{ClientKey: c.ClientKey}
	}
	c.ID, c.Host = arg(d, "id", "a"), "host"+node
	for _, name := range groups {
		c.Consumes = append(c.Consumes, Consumes{Group: name})
	}
	size := 0
	if large := arg(d, "bytes", ""); large != "" {
		size, _ = strconv.Atoi(large)
	}
	c.Details = json.RawMessage(strconv.Quote(c.ID + strings.Join(groups, "+") + strings.Repeat(".", size)))
	return c
}

// TestFollowersAgree: a follower converges on the list's clients, however rarely it polls, even after the list has
// dropped departed clients.
func TestFollowersAgree(t *testing.T) {
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 1))
		l, here := NewClientList(rng.Uint64()), map[ClientKey]string{}
		type reader struct {
			*Follower
			known map[ClientKey]string
		}
		readers := []reader{
			{NewFollower(), map[ClientKey]string{}}, {NewFollower(), map[ClientKey]string{}},
			{NewFollower(), map[ClientKey]string{}},
		}
		read := func(r reader) {
			for {
				changes, news := l.After(r.cursor)
				if !news {
					return
				}
				for _, c := range r.Take(&changes) {
					if len(c.Details) == 0 {
						delete(r.known, c.ClientKey)
					} else {
						r.known[c.ClientKey] = c.ID
					}
				}
			}
		}
		for step := range 20_000 {
			key := ClientKey{Node: int32(rng.IntN(3)), Session: int64(step/10 + rng.IntN(20))}
			c := Client{ClientKey: key}
			delete(here, key)
			if rng.IntN(3) > 0 {
				c.ID = strconv.Itoa(rng.IntN(5))
				c.Details = json.RawMessage(c.ID)
				here[key] = c.ID
			}
			l.Set(c)
			for i, r := range readers {
				if rng.IntN([]int{2, 50, 5000}[i]) == 0 {
					read(r)
				}
			}
		}
		for i, r := range readers {
			read(r)
			if !maps.Equal(r.known, here) {
				t.Fatalf("seed %d: reader %d knows %d clients, there are %d", seed, i, len(r.known), len(here))
			}
		}
		if len(l.changes) > 64+2*len(l.clients) || len(l.clients) > 2*len(here)+maxGone+1 {
			t.Errorf("seed %d: %d changes and %d clients are kept for %d", seed, len(l.changes), len(l.clients),
				len(here))
		}
	}
}

// TestLargeListsArePaginated: a large list arrives in parts without duplicates, and an interrupted follower resumes.
func TestLargeListsArePaginated(t *testing.T) {
	l := NewClientList(1)
	for i := range 100 {
		l.Set(Client{ClientKey: ClientKey{1, int64(i)}, ID: "a", Details: slices.Repeat([]byte{'1'}, changesBytes/10)})
	}
	f, parts, received := NewFollower(), 0, 0
	for changes, news := l.After(f.cursor); news; changes, news = l.After(f.cursor) {
		parts++
		received += len(f.Take(&changes))
		if f.whole != !changes.More {
			t.Errorf("part %d: whole is %v, more %v", parts, f.whole, changes.More)
		}
	}
	if received != 100 || parts < 10 || parts > 12 {
		t.Errorf("%d clients in %d parts", received, parts)
	}
}
