package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// runRebalance measures the rebalance time of a large group: from a membership change until every partition has an
// owner and the assignment is balanced. The members are franz-go clients in this process.
//
//	go run ./test/lab bench rebalance -kafka 127.0.0.1:9092 -members 200
func runRebalance(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("rebalance", flag.ExitOnError)
	kafka := f.String("kafka", "127.0.0.1:9092", "addresses of `brokers`, comma separated")
	members := f.Int("members", 200, "size of the group")
	partitions := f.Int("partitions", 400, "partitions of the temporary topic")
	classic := f.Bool("classic", false, "use the classic protocol with the cooperative-sticky assignor")
	rounds := f.Int("rounds", 5, "number of times that one member joins and one leaves")
	_ = f.Parse(args) // exits on error

	name := fmt.Sprintf("rebalance-%d", time.Now().Unix())
	seeds := kgo.SeedBrokers(strings.Split(*kafka, ",")...)
	client, err := kgo.NewClient(seeds)
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, int32(*partitions), -1, nil, name); err != nil {
		return err
	}
	balancer := kgo.ServerSideBalancer()
	if *classic {
		balancer = kgo.Balancers(kgo.CooperativeStickyBalancer())
	}
	c := &rebalanceGroup{
		partitions: *partitions, owners: map[int32]int{}, members: map[int]*kgo.Client{},
		changed: make(chan struct{}, 1),
		options: []kgo.Opt{seeds, kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), balancer, kgo.DisableAutoCommit()},
	}
	err = c.measure(ctx, *members, *rounds)
	c.leave(len(c.members))
	_, deleted := admin.DeleteTopic(context.WithoutCancel(ctx), name)
	return errors.Join(err, deleted)
}

// rebalanceGroup is the consumer group under test.
type rebalanceGroup struct {
	options    []kgo.Opt
	partitions int
	changed    chan struct{} // signals an assignment or revocation

	mu      sync.Mutex // guards the fields below
	owners  map[int32]int
	members map[int]*kgo.Client // by number, from first to next
	first   int
	next    int
	doubled int // partitions assigned to two members at once
}

// measure prints how long each change takes.
func (c *rebalanceGroup) measure(ctx context.Context, members, rounds int) error {
	const pause = 1700 * time.Millisecond // differs from the heartbeat interval and from half of it
	some := max(members/10, 1)
	steps := []struct {
		name   string
		times  int
		change func() error
	}{
		{fmt.Sprintf("%d members start", members), 1, func() error { return c.join(members) }},
		{"one joins", rounds, func() error { return c.join(1) }},
		{"one leaves", rounds, func() error { c.leave(1); return nil }},
		{fmt.Sprintf("%d leave", some), 1, func() error { c.leave(some); return nil }},
		{fmt.Sprintf("%d join", some), 1, func() error { return c.join(some) }},
	}
	for _, s := range steps {
		var sum, longest time.Duration
		for n := range s.times {
			began := time.Now()
			if err := s.change(); err != nil {
				return err
			}
			if err := c.awaitBalance(ctx); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			took := time.Since(began)
			sum, longest = sum+took, max(longest, took)
			select {
			case <-time.After(time.Duration(1+n) * pause):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		fmt.Printf("%-20s %5.2f s on average, %5.2f s at most\n", s.name, sum.Seconds()/float64(s.times),
			longest.Seconds())
	}
	if c.doubled > 0 {
		return fmt.Errorf("%d partitions had two owners at once", c.doubled)
	}
	return nil
}

func (c *rebalanceGroup) join(members int) error {
	for range members {
		c.mu.Lock()
		number := c.next
		c.next++
		c.mu.Unlock()
		client, err := kgo.NewClient(append([]kgo.Opt{
			kgo.OnPartitionsAssigned(c.on(func(p int32) {
				if _, had := c.owners[p]; had {
					c.doubled++
				}
				c.owners[p] = number
			})),
			kgo.OnPartitionsRevoked(c.on(func(p int32) { delete(c.owners, p) })),
			kgo.OnPartitionsLost(c.on(func(p int32) { delete(c.owners, p) })),
		}, c.options...)...)
		if err != nil {
			return err
		}
		c.mu.Lock()
		c.members[number] = client
		c.mu.Unlock()
		go func() {
			for !client.PollFetches(context.Background()).IsClientClosed() {
			}
		}()
	}
	return nil
}

// on returns a callback that records an assignment change.
func (c *rebalanceGroup) on(each func(partition int32)) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, partitions := range topics {
			for _, p := range partitions {
				each(p)
			}
		}
		select {
		case c.changed <- struct{}{}:
		default:
		}
	}
}

// leave closes the oldest members concurrently.
func (c *rebalanceGroup) leave(members int) {
	var going sync.WaitGroup
	for range members {
		c.mu.Lock()
		client := c.members[c.first]
		delete(c.members, c.first)
		c.first++
		c.mu.Unlock()
		going.Go(client.Close)
	}
	going.Wait()
}

// awaitBalance waits until every partition has an owner and the assignment is balanced.
func (c *rebalanceGroup) awaitBalance(ctx context.Context) error {
	patience := time.After(3 * time.Minute)
	for !c.balanced() {
		select {
		case <-c.changed:
		case <-patience:
			return errors.New("timed out waiting for a balanced assignment")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (c *rebalanceGroup) balanced() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.owners) < c.partitions {
		return false
	}
	has := map[int]int{}
	for _, member := range c.owners {
		has[member]++
	}
	least := c.partitions / len(c.members)
	for member := range c.members {
		if n := has[member]; n < least || n > least+1 {
			return false
		}
	}
	return true
}
