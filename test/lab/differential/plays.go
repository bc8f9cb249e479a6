package differential

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A play is a sequence of requests, in which later ones depend on earlier answers. It is played by clients of every age:
// age 3 sends each request in version 3, or in the nearest that both brokers advertise.
type play struct {
	name string
	ages [2]int16 // the youngest and the oldest client
	act  func(s *stage)
}

// stage is one broker's side of a play.
type stage struct {
	ctx     context.Context
	broker  *broker
	common  map[int16]versionRange
	age     int16
	answers []answer // in the order in which they were asked for
	err     error    // the first thing that went wrong; nothing is asked after it
}

// answer is what was said to one request of a play.
type answer struct {
	api, probe string
	version    int16
	flat       flat
}

// ask sends a request and notes the answer under a name; the answer is nil if the connection was closed.
func (s *stage) ask(what string, req kmsg.Request) kmsg.Response {
	return s.start(what, req)()
}

// start sends a request that may be answered late, and returns what waits for the answer.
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

// version is the one in which a client of this age sends a request.
func (s *stage) version(key int16) int16 {
	r := s.common[key]
	return min(max(s.age, r.min), r.max)
}

// play lets clients of all ages play on both sides and compares what they were answered.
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
				break // the sides have parted; the answer before tells why
			}
			c.pairs++
			c.compare(theirs.api, p.name+": "+theirs.probe, theirs.version, theirs.flat, mine.flat)
		}
	}
	return nil
}

// plays ends with those of records, whose last one leaves Apache Kafka without a coordinator for groups.
func plays() []play { return slices.Concat(groupPlays(), transactionPlays(), recordPlays()) }
