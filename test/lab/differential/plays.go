package differential

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A scenario is a sequence of requests in which later requests depend on earlier responses. It runs once for each
// client age: age 3 sends each request in version 3, or in the nearest version that both brokers advertise.
type play struct {
	name string
	ages [2]int16 // the lowest and highest age
	act  func(s *stage)
}

// scenarioRun is the execution of a scenario against one broker.
type stage struct {
	ctx     context.Context
	broker  *broker
	common  map[int16]versionRange
	age     int16
	answers []answer // in request order
	err     error    // the first error; no further requests are sent after it
}

// response is the result of one request in a scenario.
type answer struct {
	api, probe string
	version    int16
	flat       flat
}

// request sends a request and records the response under a name. It returns nil if the connection was closed.
func (s *stage) ask(what string, req kmsg.Request) kmsg.Response {
	return s.start(what, req)()
}

// start sends a request whose response may be delayed, and returns a function that waits for it.
func (s *stage) start(what string, req kmsg.Request) func() kmsg.Response {
	at := len(s.answers)
	s.answers = append(s.answers, answer{})
	if s.err != nil {
		return func() kmsg.Response { return nil }
	}
	version := s.version(req.Key())
	req.SetVersion(version)
	type result struct {
		resp kmsg.Response
		err  error
	}
	done := make(chan result, 1)
	sent := time.Now()
	go func() {
		resp, err := s.broker.ask(s.ctx, req)
		done <- result{resp, err}
	}()
	return func() kmsg.Response {
		r := <-done
		a := answer{api: kmsg.NameForKey(req.Key()), probe: what, version: version, flat: noAnswer(r.err)}
		if r.err != nil && a.flat == nil && s.err == nil {
			s.err = fmt.Errorf("%s: %w", what, r.err)
		}
		if r.err == nil {
			a.flat = s.broker.flatten(r.resp)
		}
		if fetch, ok := req.(*kmsg.FetchRequest); ok && fetch.MaxWaitMillis > 0 && a.flat != nil {
			a.flat["answered"] = map[bool]string{true: "after its wait", false: "at once"}[time.Since(sent) >= time.Duration(fetch.MaxWaitMillis)*time.Millisecond]
		}
		s.answers[at] = a
		return r.resp
	}
}

// version returns the version that a client of this age uses for an API.
func (s *stage) version(key int16) int16 {
	r := s.common[key]
	return min(max(s.age, r.min), r.max)
}

// runScenario runs a scenario on both brokers for every client age and compares the responses.
func (c *comparison) play(ctx context.Context, p play) error {
	common := map[int16]versionRange{}
	for key, k := range c.kafka.versions {
		if o, both := c.ours.versions[key]; both {
			common[key] = versionRange{max(k.min, o.min), min(k.max, o.max)}
		}
	}
	for age := p.ages[0]; age <= p.ages[1]; age++ {
		var sides [2]*stage
		for i, b := range []*broker{c.kafka, c.ours} {
			sides[i] = &stage{ctx: ctx, broker: b, common: common, age: age}
			p.act(sides[i])
			if sides[i].err != nil {
				return fmt.Errorf("%s, a client of age %d, %s: %w", p.name, age, b.name, sides[i].err)
			}
		}
		for i := range min(len(sides[0].answers), len(sides[1].answers)) {
			theirs, mine := &sides[0].answers[i], &sides[1].answers[i]
			if theirs.flat == nil || mine.flat == nil || theirs.probe != mine.probe {
				break // the brokers diverged; the previous response shows why
			}
			c.pairs++
			c.compare(theirs.api, p.name+": "+theirs.probe, theirs.version, theirs.flat, mine.flat)
		}
	}
	return nil
}

// scenarios returns the record scenarios last, because the final one leaves Apache Kafka without a group coordinator.
func plays() []play { return slices.Concat(groupPlays(), transactionPlays(), recordPlays()) }
