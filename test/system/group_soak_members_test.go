package system

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
)

// soakMember is a consumer in a group.
type soakMember interface {
	leave() // gracefully
	crash() // without leaving the group
	hang(time.Duration)
}

// plug is a member's network link. When pulled its connections fail, and when held they stall.
type plug struct {
	mu     sync.Mutex
	pulled bool
	held   chan struct{} // closed on release; nil unless held
	conns  []net.Conn
}

var errPulled = errors.New("the plug is out")

// pass waits while the plug is held.
func (p *plug) pass() error {
	for {
		p.mu.Lock()
		pulled, held := p.pulled, p.held
		p.mu.Unlock()
		if pulled {
			return errPulled
		}
		if held == nil {
			return nil
		}
		<-held
	}
}

// Dial opens a connection. It also implements sarama's proxy.Dialer.
func (p *plug) Dial(network, address string) (net.Conn, error) {
	if err := p.pass(); err != nil {
		return nil, err
	}
	c, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	p.conns = append(p.conns, c)
	p.mu.Unlock()
	return &plugged{c, p}, nil
}

func (p *plug) pull() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pulled = true
	for _, c := range p.conns {
		_ = c.Close() // it may be closed already
	}
	p.release()
}

// hold stalls all connections for d. mu must not be held.
func (p *plug) hold(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pulled || p.held != nil {
		return
	}
	held := make(chan struct{})
	p.held = held
	time.AfterFunc(d, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.held == held {
			p.release()
		}
	})
}

// release resumes the connections. The caller holds mu.
func (p *plug) release() {
	if p.held != nil {
		close(p.held)
		p.held = nil
	}
}

// plugged is a connection through a plug.
type plugged struct {
	net.Conn
	plug *plug
}

func (c *plugged) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if held := c.plug.pass(); held != nil {
		return 0, held
	}
	return n, err
}

func (c *plugged) Write(b []byte) (int, error) {
	if err := c.plug.pass(); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// session returns the member's session timeout.
func (s *membership) session() time.Duration {
	if s.rough {
		return roughSession
	}
	return gentleSession
}

// franzMember is a group member that uses franz-go.
type franzMember struct {
	*membership
	plug   plug
	client *kgo.Client
	end    context.CancelFunc // cancels all client operations
	done   chan struct{}
}

func startFranz(s *soak, at *membership, cooperative bool) *franzMember {
	s.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	m := &franzMember{membership: at, end: cancel, done: make(chan struct{})}
	balancer := kgo.RangeBalancer()
	if cooperative {
		balancer = kgo.CooperativeStickyBalancer()
	}
	var err error
	m.client, err = kgo.NewClient(
		kgo.WithContext(ctx), kgo.Dialer(func(_ context.Context, network, host string) (net.Conn, error) {
			return m.plug.Dial(network, host)
		}),
		kgo.SeedBrokers(s.kafka), kgo.ClientID(at.name), kgo.ConsumerGroup(at.group), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.Balancers(balancer),
		kgo.HeartbeatInterval(200*time.Millisecond),
		kgo.SessionTimeout(at.session()), kgo.RebalanceTimeout(30*time.Second), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.AutoCommitMarks(), kgo.AutoCommitInterval(300*time.Millisecond), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(_ context.Context, c *kgo.Client, all map[string][]int32) {
			_, generation := c.GroupMetadata()
			m.enter(generation, all[topic])
		}),
		kgo.OnPartitionsRevoked(func(ctx context.Context, c *kgo.Client, all map[string][]int32) {
			m.revoke(all[topic], func() bool { return c.CommitMarkedOffsets(ctx) == nil })
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, all map[string][]int32) {
			m.revoke(all[topic], nil)
		}),
	)
	must.OK(s.t, err)
	go m.run(ctx)
	return m
}

func (m *franzMember) run(ctx context.Context) {
	defer close(m.done)
	defer m.client.AllowRebalance()
	for {
		fetches := m.client.PollRecords(ctx, 200)
		if fetches.IsClientClosed() || ctx.Err() != nil {
			return
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if m.process(r.Partition, r.Offset, binary.BigEndian.Uint64(r.Value)) {
				m.client.MarkCommitRecords(r)
			}
		})
		m.client.AllowRebalance()
	}
}

func (m *franzMember) leave() {
	m.client.CloseAllowingRebalance()
	m.end()
	<-m.done
}

func (m *franzMember) crash() {
	m.markFaulted(true)
	m.plug.pull()
	m.end()
	<-m.done // otherwise the last poll would block Close
	m.client.Close()
}

func (m *franzMember) hang(d time.Duration) {
	m.markFaulted(false)
	m.plug.hold(d)
}

// saramaMember is a group member that uses sarama.
type saramaMember struct {
	*membership
	plug     plug
	consumer sarama.ConsumerGroup
	stop     context.CancelFunc
	done     chan struct{}
}

func startSarama(s *soak, at *membership) *saramaMember {
	s.t.Helper()
	m := &saramaMember{membership: at, done: make(chan struct{})}
	cfg := sarama.NewConfig()
	cfg.ClientID = "sarama"
	cfg.Net.Proxy.Enable, cfg.Net.Proxy.Dialer = true, &m.plug
	cfg.Consumer.Offsets.Initial = sarama.OffsetOldest
	cfg.Consumer.Offsets.AutoCommit.Interval = 300 * time.Millisecond
	cfg.Consumer.Group.Heartbeat.Interval = 200 * time.Millisecond
	cfg.Consumer.Group.Session.Timeout = at.session()
	cfg.Consumer.Group.Rebalance.Timeout = 30 * time.Second
	cfg.Consumer.Group.Rebalance.Retry.Backoff = 50 * time.Millisecond
	cfg.Consumer.MaxWaitTime = 200 * time.Millisecond
	cfg.Metadata.Retry.Backoff = 50 * time.Millisecond
	var err error
	if m.consumer, err = sarama.NewConsumerGroup([]string{s.kafka}, at.group, cfg); err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.stop = cancel
	go func() {
		defer close(m.done)
		for ctx.Err() == nil {
			// Errors show up in the processing history; a member that hung is fenced.
			_ = m.consumer.Consume(ctx, []string{topic}, m)
		}
	}()
	return m
}

func (m *saramaMember) Setup(s sarama.ConsumerGroupSession) error {
	m.enter(s.GenerationID(), s.Claims()[topic])
	return nil
}

// Cleanup commits explicitly. It runs before the session's final commit, whose result sarama does not report.
func (m *saramaMember) Cleanup(s sarama.ConsumerGroupSession) error {
	m.revoke(s.Claims()[topic], func() bool { s.Commit(); return false })
	return nil
}

func (m *saramaMember) ConsumeClaim(s sarama.ConsumerGroupSession, c sarama.ConsumerGroupClaim) error {
	for {
		select {
		case r, ok := <-c.Messages():
			if !ok || !m.process(r.Partition, r.Offset, binary.BigEndian.Uint64(r.Value)) {
				return nil
			}
			s.MarkMessage(r, "")
		case <-s.Context().Done():
			return nil
		}
	}
}

func (m *saramaMember) leave() {
	m.stop()
	<-m.done
	if err := m.consumer.Close(); err != nil && !m.isFaulted() {
		m.t.Errorf("%s: %v", m.name, err)
	}
}

func (m *saramaMember) crash() {
	m.markFaulted(true)
	m.plug.pull()
	m.stop()
	<-m.done
	_ = m.consumer.Close() // it cannot send LeaveGroup
}

func (m *saramaMember) hang(d time.Duration) {
	m.markFaulted(false)
	m.plug.hold(d)
}
