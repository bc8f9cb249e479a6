package access

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/IBM/sarama"
	"github.com/apache/rocketmq-client-go/v2/admin"
	rocketerrors "github.com/apache/rocketmq-client-go/v2/errors"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/test/harness/clients"
)

// tlsOf returns the TLS config for t, or nil if t does not use TLS.
func (l *lab) tlsOf(t attempt) (*tls.Config, error) {
	if !t.tls() {
		return nil, nil
	}
	trusted, err := os.ReadFile(l.secrets.authority)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(trusted)
	if t.mechanism != certificate || t.secret == "" || err != nil {
		return config, err
	}
	own, err := tls.LoadX509KeyPair(t.secret, t.secret)
	config.Certificates = []tls.Certificate{own}
	return config, err
}

func (t attempt) usesSASL() bool { return t.mechanism != certificate && t.secret != "" }

func (l *lab) franz(ctx context.Context, t attempt) (int, error) {
	secured, err := l.tlsOf(t)
	if err != nil {
		return 0, err
	}
	options := []kgo.Opt{
		kgo.SeedBrokers(t.address), kgo.DialTLSConfig(secured), kgo.DialTimeout(time.Minute),
		kgo.RequestTimeoutOverhead(time.Minute), kgo.UnknownTopicRetries(0),
	}
	if t.usesSASL() {
		salted := scram.Auth{User: user, Pass: t.secret}
		options = append(options, kgo.SASL(map[string]sasl.Mechanism{
			"PLAIN":         plain.Auth{User: user, Pass: t.secret}.AsMechanism(),
			oauthBearer:     oauth.Auth{Token: t.secret}.AsMechanism(),
			"SCRAM-SHA-256": salted.AsSha256Mechanism(), "SCRAM-SHA-512": salted.AsSha512Mechanism(),
		}[t.mechanism]))
	}
	c, err := kgo.NewClient(options...)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	if err = c.Ping(ctx); err == nil {
		err = c.ProduceSync(ctx, &kgo.Record{Topic: t.topic, Value: []byte(t.row())}).FirstErr()
	}
	return codeOf(err), nil
}

// bearer is a static OAuth token provider for sarama.
type bearer string

func (b bearer) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(b)}, nil
}

func (l *lab) sarama(_ context.Context, t attempt) (code int, err error) {
	cfg := sarama.NewConfig()
	cfg.Producer.Return.Successes = true
	cfg.Producer.Retry.Max = 0
	cfg.Metadata.Retry.Max = 0
	cfg.Net.TLS.Enable = t.tls()
	if cfg.Net.TLS.Config, err = l.tlsOf(t); err != nil {
		return 0, err
	}
	if login := &cfg.Net.SASL; t.usesSASL() {
		login.Enable = true
		login.Mechanism = sarama.SASLMechanism(t.mechanism)
		login.User = user
		login.Password = t.secret
		login.TokenProvider = bearer(t.secret)
		login.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
			return &clients.SaramaSCRAM{Mechanism: t.mechanism}
		}
	}
	p, err := sarama.NewSyncProducer([]string{t.address}, cfg)
	if err != nil {
		return codeOf(err), nil
	}
	_, _, err = p.SendMessage(&sarama.ProducerMessage{Topic: t.topic, Value: sarama.StringEncoder(t.row())})
	return codeOf(err), p.Close()
}

// rocketGo queries the route first, because a send hides the cause of a failed route lookup.
func rocketGo(ctx context.Context, t attempt) (int, error) {
	var as primitive.Credentials
	if t.usesSASL() {
		as = primitive.Credentials{AccessKey: user, SecretKey: t.secret}
	}
	a, err := admin.NewAdmin(admin.WithResolver(primitive.NewPassthroughResolver([]string{t.address})),
		admin.WithCredentials(as), admin.WithTls(t.tls()))
	if err != nil {
		return 0, err
	}
	defer func() { _ = a.Close() }() // read-only client
	if _, err := a.FetchPublishMessageQueues(ctx, t.topic); err != nil {
		return codeOf(err), nil
	}
	p, err := producer.NewDefaultProducer(producer.WithNameServer([]string{t.address}),
		producer.WithInstanceName(t.row()+t.topic), producer.WithRetry(0),
		producer.WithSendMsgTimeout(time.Minute), producer.WithCredentials(as), producer.WithTls(t.tls()))
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		return 0, err
	}
	_, err = p.SendSync(ctx, primitive.NewMessage(t.topic, []byte(t.row())))
	return codeOf(err), p.Shutdown()
}

var remotingCode = regexp.MustCompile(`(?i)code: ?(\d+)`)

// codeOf extracts the broker's error code from an error of any of the three Go clients.
func codeOf(err error) int {
	if err == nil {
		return 0
	}
	if known, ok := errors.AsType[*kerr.Error](err); ok {
		return int(known.Code)
	}
	if known, ok := errors.AsType[sarama.KError](err); ok {
		return int(known)
	}
	if errors.Is(err, rocketerrors.ErrTopicNotExist) {
		return int(remoting.TopicNotExist)
	}
	if found := remotingCode.FindStringSubmatch(err.Error()); found != nil {
		code, _ := strconv.Atoi(found[1]) // digits
		return code
	}
	return noCode
}
