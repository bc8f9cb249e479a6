package kafka

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

// A permission is an ACL that allows an operation on one test case's topic, group or transactional id, all of which are
// named after the case.
type permission struct {
	operation kadm.ACLOperation
	kind      string // topic, group or id
}

func (r permission) String() string { return fmt.Sprint(r.operation, " on the ", r.kind) }

// actor is a client with a certificate. Each method returns the first error, which identifies the denied operation.
type actor interface {
	write(ctx context.Context, topic string) error
	transact(ctx context.Context, topic, id string) error
	consume(ctx context.Context, topic, group string) error
	create(ctx context.Context, topic string) error
	remove(ctx context.Context, topic string) error
	ends(ctx context.Context, topic string) error
}

// actions are client operations with the permissions that they require.
var actions = []struct {
	name string
	do   func(ctx context.Context, c actor, name string) error
	need []permission
}{
	{"write", func(ctx context.Context, c actor, name string) error {
		return c.write(ctx, name)
	}, []permission{{kadm.OpWrite, "topic"}}},
	{"transact", func(ctx context.Context, c actor, name string) error { return c.transact(ctx, name, name) },
		[]permission{{kadm.OpWrite, "topic"}, {kadm.OpWrite, "id"}}},
	{"consume", func(ctx context.Context, c actor, name string) error { return c.consume(ctx, name, name) },
		[]permission{{kadm.OpRead, "topic"}, {kadm.OpRead, "group"}}},
	{"create", func(ctx context.Context, c actor, name string) error {
		return c.create(ctx, name+"-new")
	}, []permission{{kadm.OpCreate, "topic"}}},
	{"remove", func(ctx context.Context, c actor, name string) error {
		return c.remove(ctx, name)
	}, []permission{{kadm.OpDelete, "topic"}}},
	{"ends", func(ctx context.Context, c actor, name string) error {
		return c.ends(ctx, name)
	}, []permission{{kadm.OpDescribe, "topic"}}},
}

// TestAuthorization: each client can perform each action with all required permissions, and is denied if any one is
// missing.
func TestAuthorization(t *testing.T) {
	ca, err := authority.New("shop")
	must.OK(t, err)
	dir, roots := t.TempDir(), x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca.PEM))
	certificate, key, err := ca.Issue("node", "127.0.0.1", time.Now().Add(time.Hour))
	must.OK(t, err)
	must.OK(t, os.WriteFile(filepath.Join(dir, "node.pem"), []byte(key+certificate), 0o600))
	must.OK(t, os.WriteFile(filepath.Join(dir, "ca.pem"), []byte(ca.PEM), 0o600))
	n := embedded.Open(t, config.Options{
		DataDir:   filepath.Join(dir, "data"),
		Listeners: []config.Listener{{Name: "CLIENTS", Protocol: config.Kafka, TLS: true, Host: "127.0.0.1"}},
		Security: config.SecurityOptions{
			TLS: config.TLS{
				Keystore: filepath.Join(dir, "node.pem"), Truststore: filepath.Join(dir, "ca.pem"),
				ClientAuth: "required",
			},
			Permissions: config.AuthorizerOptions{On: true, SuperUsers: "User:ANONYMOUS"},
		},
	})
	root := kadm.NewClient(franz(t, n))
	connect := map[string]func(t *testing.T, address string, own *tls.Config) actor{
		"franz-go": newFranz, "sarama": newSarama,
	}
	for kind, open := range connect {
		for _, action := range actions {
			for missing := -1; missing < len(action.need); missing++ {
				name, without := fmt.Sprint(kind, "-", action.name, "-", missing), "nothing"
				if missing >= 0 {
					without = action.need[missing].String()
				}
				t.Run(kind+"/"+action.name+"/without "+without, func(t *testing.T) {
					t.Parallel()
					certificate, key, err := ca.Issue(name, "127.0.0.1", time.Now().Add(time.Hour))
					must.OK(t, err)
					own, err := tls.X509KeyPair([]byte(certificate), []byte(key))
					must.OK(t, err)
					create(t, n, name, 1)
					must.OK(t, franz(t, n).ProduceSync(t.Context(), &kgo.Record{Topic: name, Value: []byte("x")}).
						FirstErr())
					for i, r := range action.need {
						if i != missing {
							grant(t, root, name, r)
						}
					}
					err = action.do(t.Context(), open(t, n.Address("CLIENTS"),
						&tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}), name)
					if missing < 0 && err != nil {
						t.Errorf("denied: %v", err)
					}
					if missing >= 0 && !isAuthorizationError(err) {
						t.Errorf("not denied: %v", err)
					}
				})
			}
		}
	}
}

// grant adds an ACL for resource names prefixed with the user's name.
func grant(t *testing.T, root *kadm.Client, user string, r permission) {
	t.Helper()
	rule := kadm.NewACLs().Allow("User:CN=" + user).Operations(r.operation).ResourcePatternType(kadm.ACLPatternPrefixed)
	switch r.kind {
	case "topic":
		rule.Topics(user)
	case "group":
		rule.Groups(user)
	default:
		rule.TransactionalIDs(user)
	}
	created, err := root.CreateACLs(t.Context(), rule)
	must.OK(t, err)
	must.OK(t, created[0].Err)
}

// authorizationErrors are the authorization errors of both clients.
var authorizationErrors = []error{
	kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed,
	kerr.ClusterAuthorizationFailed,
	sarama.ErrTopicAuthorizationFailed, sarama.ErrGroupAuthorizationFailed,
	sarama.ErrTransactionalIDAuthorizationFailed, sarama.ErrClusterAuthorizationFailed,
}

func isAuthorizationError(err error) bool {
	return err != nil && slices.ContainsFunc(authorizationErrors, func(denial error) bool {
		return errors.Is(err, denial) || strings.Contains(err.Error(), denial.Error())
	})
}

type franzClient struct {
	t       *testing.T
	options []kgo.Opt
}

func newFranz(t *testing.T, address string, own *tls.Config) actor {
	return &franzClient{
		t, []kgo.Opt{kgo.SeedBrokers(address), kgo.DialTLSConfig(own), kgo.MetadataMinAge(50 * time.Millisecond)},
	}
}

func (c *franzClient) open(more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(more, c.options...)...)
	must.OK(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

func (c *franzClient) write(ctx context.Context, topic string) error {
	return c.open().ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("x")}).FirstErr()
}

func (c *franzClient) transact(ctx context.Context, topic, id string) error {
	client := c.open(kgo.TransactionalID(id))
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("x")}).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TryCommit)
}

func (c *franzClient) consume(ctx context.Context, topic, group string) error {
	client := c.open(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for {
		fetches := client.PollFetches(ctx)
		if fetches.NumRecords() > 0 {
			return client.CommitUncommittedOffsets(ctx)
		}
		if err := fetches.Err(); err != nil {
			return err
		}
	}
}

func (c *franzClient) create(ctx context.Context, topic string) error {
	_, err := kadm.NewClient(c.open()).CreateTopic(ctx, 1, 1, nil, topic)
	return err
}

func (c *franzClient) remove(ctx context.Context, topic string) error {
	_, err := kadm.NewClient(c.open()).DeleteTopic(ctx, topic)
	return err
}

func (c *franzClient) ends(ctx context.Context, topic string) error {
	ends, err := kadm.NewClient(c.open()).ListEndOffsets(ctx, topic)
	return errors.Join(err, ends.Error())
}

type saramaClient struct {
	t       *testing.T
	address []string
	config  *sarama.Config
}

func newSarama(t *testing.T, address string, own *tls.Config) actor {
	cfg := saramaConfig()
	cfg.Net.TLS.Enable, cfg.Net.TLS.Config = true, own
	cfg.Consumer.Offsets.Initial, cfg.Metadata.Retry.Max = sarama.OffsetOldest, 0
	return &saramaClient{t, []string{address}, cfg}
}

func (c *saramaClient) send(topic string) (err error) {
	producer, err := sarama.NewSyncProducer(c.address, c.config)
	if err != nil {
		return err
	}
	defer func() { _ = producer.Close() }()
	if !producer.IsTransactional() {
		_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder("x")})
		return err
	}
	if err = producer.BeginTxn(); err != nil {
		return err
	}
	if _, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder("x")}); err !=
		nil {
		return err
	}
	return producer.CommitTxn()
}

func (c *saramaClient) write(_ context.Context, topic string) error { return c.send(topic) }

func (c *saramaClient) transact(_ context.Context, topic, id string) error {
	c.config.Producer.Idempotent, c.config.Producer.Transaction.ID = true, id
	c.config.Net.MaxOpenRequests, c.config.Producer.RequiredAcks = 1, sarama.WaitForAll
	return c.send(topic)
}

// firstRecord consumes one record.
type firstRecord struct{ found func() }

func (firstRecord) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (firstRecord) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h firstRecord) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		session.MarkMessage(m, "")
		h.found()
	}
	return nil
}

func (c *saramaClient) consume(ctx context.Context, topic, group string) error {
	member, err := sarama.NewConsumerGroup(c.address, group, c.config)
	if err != nil {
		return err
	}
	defer func() { _ = member.Close() }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for ctx.Err() == nil {
		if err := member.Consume(ctx, []string{topic}, firstRecord{cancel}); err != nil {
			return err
		}
	}
	return nil
}

func (c *saramaClient) admin(do func(sarama.ClusterAdmin) error) error {
	admin, err := sarama.NewClusterAdmin(c.address, c.config)
	if err != nil {
		return err
	}
	defer func() { _ = admin.Close() }()
	return do(admin)
}

func (c *saramaClient) create(_ context.Context, topic string) error {
	return c.admin(func(a sarama.ClusterAdmin) error {
		return a.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false)
	})
}

func (c *saramaClient) remove(_ context.Context, topic string) error {
	return c.admin(func(a sarama.ClusterAdmin) error { return a.DeleteTopic(topic) })
}

func (c *saramaClient) ends(_ context.Context, topic string) error {
	client, err := sarama.NewClient(c.address, c.config)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	_, err = client.GetOffset(topic, 0, sarama.OffsetNewest)
	return err
}
