package kafka

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

// bearer is a token for sarama.
type bearer string

func (b bearer) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(b)}, nil
}

// TestOAuthTokens: clients authenticate only with a token that the node's keys verify.
func TestOAuthTokens(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must.OK(t, err)
	b64 := base64.RawURLEncoding.EncodeToString
	dir := t.TempDir()
	keys := filepath.Join(dir, "keys.json")
	must.OK(t, os.WriteFile(keys,
		fmt.Appendf(nil, `{"keys":[{"kty":"RSA","kid":"1","n":"%s","e":"AQAB"}]}`, b64(key.N.Bytes())), 0o600))
	token := func(audience string) string {
		signed := b64([]byte(`{"alg":"RS256","kid":"1"}`)) + "." +
			b64(fmt.Appendf(nil, `{"sub":"alice","aud":"%s","exp":%d}`, audience, time.Now().Add(time.Hour).Unix()))
		sum := sha256.Sum256([]byte(signed))
		signature, err := rsa.SignPKCS1v15(nil, key, crypto.SHA256, sum[:])
		must.OK(t, err)
		return signed + "." + b64(signature)
	}
	n := embedded.Open(t, config.Options{
		DataDir:   filepath.Join(dir, "data"),
		Listeners: []config.Listener{{Name: "CLIENTS", Protocol: config.Kafka, SASL: true, Host: "127.0.0.1"}},
		Security: config.SecurityOptions{
			Logins: config.SASLOptions{
				Mechanisms: "OAUTHBEARER", Delay: -1,
				Tokens: config.TokenOptions{Keys: "file://" + keys, Audience: "kafka"},
			},
		},
	})
	write := func(audience string) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(n.Address("CLIENTS")), kgo.AllowAutoTopicCreation(),
			kgo.DefaultProduceTopic("orders"),
			kgo.SASL(oauth.Auth{Token: token(audience)}.AsMechanism()), kgo.RetryTimeout(0))
		must.OK(t, err)
		defer client.Close()
		if err := client.Ping(t.Context()); err != nil {
			return err
		}
		return client.ProduceSync(t.Context(), &kgo.Record{Value: []byte("paid")}).FirstErr()
	}
	must.OK(t, write("kafka"))
	if write("web") == nil {
		t.Error("franz-go is let in with a token for another service")
	}
	connect := func(audience string) error {
		cfg := saramaConfig()
		cfg.Metadata.Retry.Max = 0
		cfg.Net.SASL.Enable, cfg.Net.SASL.Mechanism, cfg.Net.SASL.TokenProvider = true, sarama.SASLTypeOAuth,
			bearer(token(audience))
		client, err := sarama.NewClient([]string{n.Address("CLIENTS")}, cfg)
		if err == nil {
			must.OK(t, client.Close())
		}
		return err
	}
	must.OK(t, connect("kafka"))
	if connect("web") == nil {
		t.Error("sarama is let in with a token for another service")
	}
}
