// Package admin has the verbs that ask and change a cluster. The command line and the HTTP API both call them.
//
//	c, err := admin.Dial(ctx, "127.0.0.1:9092", "duolog")
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	err = c.CreateTopic(ctx, admin.NewTopic{Name: "orders", Partitions: 4})
//
// franz-go's client and kadm do the asking: they find leaders and coordinators, and ask again when these change. This package adds
// what the verbs show: their JSON, the broker's own sentences, the age of what a group has yet to read. Client works against any Kafka broker.
// The verbs about messages are functions that take a client of RocketMQ's protocol.
package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/remoting/client"
)

// ErrProtocol says that the peer's bytes make no sense as Kafka.
var ErrProtocol = errors.New("the peer does not answer as a Kafka broker does")

// ErrHTTP is ErrProtocol of a web server.
var ErrHTTP = fmt.Errorf("%w: it speaks HTTP", ErrProtocol)

const (
	dialTimeout = 3 * time.Second
	// retryPause is the time between two questions while leaders change.
	retryPause = 100 * time.Millisecond
	// electionTimeout is how long an election may take. Who shows how things are does not wait for a repair.
	electionTimeout = 4 * time.Second
	// answerTimeout is how long a node may take that is asked how things are, and has nothing to wait for.
	answerTimeout = 5 * time.Second
	// changeTimeout is how long a broker may take over a change of topics.
	changeTimeout = 30 * time.Second
)

// Client asks one cluster. It is safe for concurrent use.
type Client struct {
	Cluster // by the node at the bootstrap address
	kafka   *kgo.Client
	admin   *kadm.Client
	node    int32 // at the bootstrap address
}

// Dial connects to a broker without TLS. clientID is shown in the broker's logs.
func Dial(ctx context.Context, address, clientID string) (*Client, error) {
	return DialBy(ctx, nil, address, clientID)
}

// DialBy is Dial with a choice of how to connect.
func DialBy(ctx context.Context, security *Security, address, clientID string) (*Client, error) {
	if _, _, err := net.SplitHostPort(address); err != nil {
		return nil, fmt.Errorf("no connection to %s: %w", address, err)
	}
	way := &way{bootstrap: address, security: security}
	kafka, err := kgo.NewClient(append(security.Options(),
		kgo.SeedBrokers(address), kgo.ClientID(clientID), kgo.Dialer(way.dial), kgo.DisableClientMetrics(), kgo.RequestTimeoutOverhead(answerTimeout),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }), kgo.RetryTimeout(electionTimeout), kgo.MetadataMinAge(retryPause),
	)...)
	if err != nil {
		return nil, fmt.Errorf("no connection to %s: %w", address, err)
	}
	seed := kafka.SeedBrokers()[0]
	c := &Client{Cluster: Cluster{seed}, kafka: kafka, admin: kadm.NewClient(kafka)}
	c.admin.SetTimeoutMillis(int32(changeTimeout.Milliseconds()))
	known, err := way.ask(ctx, c.metadata)
	if err != nil {
		kafka.Close()
		return nil, err
	}
	c.node = known.ControllerID
	way.meet(known)
	return c, nil
}

// Close ends the connections.
func (c *Client) Close() { c.kafka.Close() }

// way is how the client reaches nodes: by the addresses that the cluster tells, and the node at the bootstrap address also by that. So the
// command line works, and can mend the addresses, where these lead nowhere from here.
type way struct {
	bootstrap string
	security  *Security
	connected atomic.Bool
	own       atomic.Pointer[string] // what clients are told about the node at the bootstrap address
}

func (w *way) dial(ctx context.Context, network, address string) (net.Conn, error) {
	socket, err := w.security.Dial(ctx, network, address)
	if own := w.own.Load(); err != nil && own != nil && *own == address && ctx.Err() == nil {
		socket, err = w.security.Dial(ctx, network, w.bootstrap)
	}
	if err == nil {
		w.connected.Store(true)
	}
	return socket, err
}

// meet learns which node is at the bootstrap address: the one that it names as controller. Here every node takes administrators' requests and
// names itself. Elsewhere this may be another one, which refuses what it does not lead.
func (w *way) meet(known *kmsg.MetadataResponse) {
	for _, b := range known.Brokers {
		if b.NodeID == known.ControllerID {
			address := addressOf(b.Host, b.Port)
			w.own.Store(&address)
		}
	}
}

// silence is how long a Kafka broker may take over the first question before the peer is taken for something else.
const silence = 2 * time.Second

// ask puts the first question, and says why it has no answer. A web server may wait for the end of a line that never comes, so one that is silent
// is asked as such.
func (w *way) ask(ctx context.Context, question func(context.Context, ...string) (*kmsg.MetadataResponse, error)) (*kmsg.MetadataResponse, error) {
	asking, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	probe := time.AfterFunc(silence, func() {
		if w.connected.Load() && (w.security == nil || w.security.Connect == nil) && speaksHTTP(asking, w.bootstrap) {
			stop(ErrHTTP)
		}
	})
	defer probe.Stop()
	known, err := question(asking)
	switch {
	case err == nil:
		return known, nil
	case !w.connected.Load():
		return nil, fmt.Errorf("no connection to %s: %w", w.bootstrap, err)
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%s: %w", w.bootstrap, ctx.Err())
	case context.Cause(asking) == ErrHTTP, strings.Contains(err.Error(), "HTTP"): // kgo recognises it, and has no error of its own for it
		return nil, fmt.Errorf("%s: %w", w.bootstrap, ErrHTTP)
	}
	switch {
	case isAlert(err):
		return nil, fmt.Errorf("%s: %w", w.bootstrap, explainTLS(err))
	case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.UnsupportedSaslMechanism), errors.Is(err, kerr.IllegalSaslState):
		return nil, fmt.Errorf("%s: %w: %w", w.bootstrap, ErrLogin, err)
	case w.security.mechanism() == nil && wantsLogin(ctx, w.security, w.bootstrap):
		return nil, fmt.Errorf("%s: %w (--login, --login-password-file)", w.bootstrap, ErrLogin)
	}
	return nil, fmt.Errorf("%s: %w: %w", w.bootstrap, ErrProtocol, err)
}

// speaksHTTP says whether a web server answers at an address.
func speaksHTTP(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, silence)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodHead, "http://"+address, nil)
	if err != nil {
		return false
	}
	answer, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(r)
	if err != nil {
		return false
	}
	_ = answer.Body.Close() // it has none
	return true
}

func addressOf(host string, port int32) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// answered is an error in plain words, those of the broker if it gave some.
type answered struct {
	error
	sentence string
}

func (a *answered) Error() string { return a.sentence }
func (a *answered) Unwrap() error { return a.error }

// sentences say for people what codes mean that come without a sentence.
var sentences = map[error]string{
	kerr.UnknownTopicOrPartition: "the topic does not exist",
	kerr.TopicAlreadyExists:      "a topic of this name exists",
	kerr.GroupIDNotFound:         "the group does not exist",
}

// refused is the error of a broker's answer, nil if there is none.
func refused(err error, sentence string) error {
	if sentence == "" {
		sentence = sentences[err]
	}
	if err == nil || sentence == "" {
		return err
	}
	return &answered{err, sentence}
}

func refusedCode(code int16, sentence *string) error {
	if sentence == nil {
		return refused(kerr.ErrorForCode(code), "")
	}
	return refused(kerr.ErrorForCode(code), *sentence)
}

// leaderless says that an error is that of a leader which does not answer, or does not lead.
func leaderless(err error) bool {
	var network *net.OpError
	return kerr.IsRetriable(err) || errors.As(err, &network) || errors.Is(err, context.DeadlineExceeded)
}

// silent names a node that does not answer, where kadm tells of requests and their parts.
func silent(err error) error {
	var parts *kadm.ShardErrors
	if !errors.As(err, &parts) || len(parts.Errs) == 0 {
		return err
	}
	first := &parts.Errs[0]
	var network net.Error
	switch {
	case first.Broker.NodeID < 0: // it was not known whom to ask
		return first.Err
	case errors.Is(first.Err, context.DeadlineExceeded), errors.As(first.Err, &network) && network.Timeout():
		return &answered{first.Err, fmt.Sprintf("node %d does not answer", first.Broker.NodeID)}
	}
	return fmt.Errorf("node %d: %w", first.Broker.NodeID, first.Err)
}

// whileLeadersChange asks again until leaders have answered or patience has run out.
func whileLeadersChange(ctx context.Context, patience time.Duration, ask func() error) error {
	for began := time.Now(); ; {
		err := silent(ask())
		if !leaderless(err) || err == errNoTopic || time.Since(began) > patience {
			return err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return err
		}
	}
}

// RocketDialer connects by RocketMQ's protocol, for verbs that need it only sometimes. The verb closes the client.
type RocketDialer func(context.Context) (*client.Client, error)
