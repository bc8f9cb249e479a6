// Package rocketsource reads a RocketMQ 4.9 or 5 cluster, or a duolog cluster through its name server, for a mirror.
package rocketsource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// Source implements source.Source.
type Source struct {
	config source.Config

	mu     sync.Mutex // guards the fields below
	client *client.Client
	next   int // index of the name server to try next

	cache    sync.Mutex // guards the fields below, which save requests in later catalogs
	backlogs map[queueKey]backlog
	firsts   map[queueKey]source.Partition
}

// New returns a source, which connects on first use.
func New(c source.Config) *Source {
	return &Source{config: c, backlogs: map[queueKey]backlog{}}
}

// Close implements source.Source.
func (s *Source) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disconnect()
}

func (s *Source) disconnect() {
	if s.client != nil {
		_ = s.client.Close() // pending requests fail
		s.client = nil
	}
}

// broker is a broker's master.
type broker struct {
	client.Broker
	client *client.Client
}

// brokers returns the brokers of the selected clusters, sorted by name.
func (s *Source) brokers(ctx context.Context) ([]broker, error) {
	all, err := s.allBrokers(ctx)
	return slices.DeleteFunc(all, s.ignores), err
}

func (s *Source) ignores(b broker) bool {
	return len(s.config.Clusters) > 0 && !slices.Contains(s.config.Clusters, b.Cluster)
}

// allBrokers asks the name servers in turn for the brokers, sorted by name.
func (s *Source) allBrokers(ctx context.Context) (all []broker, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range len(s.config.Addresses) + 1 { // the first attempt may find a connection that has failed
		var listed []client.Broker
		if listed, err = s.list(ctx); err == nil {
			for _, b := range listed {
				all = append(all, broker{b, s.client})
			}
			return all, nil
		}
		s.disconnect()
		s.next++
		if ctx.Err() != nil {
			break
		}
	}
	return nil, fmt.Errorf("list brokers: %w", err)
}

func (s *Source) list(ctx context.Context) (_ []client.Broker, err error) {
	ctx, cancel := context.WithTimeout(ctx, source.RequestTimeout/3)
	defer cancel()
	if c := &s.config; s.client == nil {
		as := client.Identity{AccessKey: c.User, Secret: c.Password}
		if s.client, err = client.DialAs(ctx, c.Dial, as, c.Addresses[s.next%len(c.Addresses)]); err != nil {
			return nil, err
		}
	}
	return s.client.Brokers(ctx)
}

// call sends a request to the broker. It returns an error unless the response code is Success or is in accepted.
func (b *broker) call(
	ctx context.Context, r *remoting.Command, accepted ...remoting.ResponseCode,
) (*remoting.Command, error) {
	if b.Address() == "" {
		return nil, fmt.Errorf("broker %q has no master", b.Name)
	}
	limited, cancel := context.WithTimeout(ctx, source.RequestTimeout)
	defer cancel()
	response, err := b.client.CallBroker(limited, b.Broker, r, accepted...)
	if err == nil {
		return response, nil
	}
	if limited.Err() != nil && ctx.Err() == nil { // a connection to a host that has lost power never fails by itself
		b.client.Disconnect(b.Broker)
	}
	return nil, fmt.Errorf("%v at broker %q: %w", remoting.RequestCode(r.Code), b.Name, err)
}

// get decodes the JSON response to a request without fields.
func (b *broker) get(ctx context.Context, code remoting.RequestCode, into any) error {
	response, err := b.call(ctx, remoting.NewRequest(code))
	if err != nil || len(response.Body) == 0 {
		return err
	}
	if err := remoting.DecodeResponse(response.Body, into); err != nil {
		return fmt.Errorf("%v at broker %q: %w", code, b.Name, err)
	}
	return nil
}

// offset returns a queue's start or end offset.
func (b *broker) offset(ctx context.Context, code remoting.RequestCode, topic string, queue int32) (int64, error) {
	response, err := b.call(ctx, remoting.NewRequest(code).Field("topic", topic).IntField("queueId", int64(queue)))
	if err != nil {
		return 0, err
	}
	fields := response.Reader()
	return max(fields.Int64("offset"), 0), fields.Err() // the start offset of an unused queue is -1
}

// rejected reports whether the broker has responded with an error.
func rejected(err error) bool {
	_, ok := errors.AsType[*client.ResponseError](err)
	return ok
}

// Access implements source.Source. RocketMQ's rules are tied to secret keys, which a broker does not disclose.
func (s *Source) Access(context.Context) (*source.Access, error) {
	if s.config.User == "" {
		return &source.Access{}, nil
	}
	const warning = "the source's users and ACLs are not copied: use duolog acl import FILE"
	return &source.Access{Warnings: []string{warning}}, nil
}
