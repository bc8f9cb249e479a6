//go:build !race

package rocketmq

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	rmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// A running consumer is subject to its user's ACLs and quotas as Kafka's tools change them.
func TestGRPCRulesAndQuotas(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	must.OK(t, os.WriteFile(key, []byte("the key of this test"), 0o600))
	n, to := grpcNode(t, config.Options{
		DataDir: t.TempDir(),
		Security: config.SecurityOptions{
			Signatures:  config.Signatures{KeyFile: key},
			Permissions: config.AuthorizerOptions{On: true, SuperUsers: "User:ANONYMOUS"},
		},
	})
	create(t, n, "T", 1)
	addSigner(t, n.Kafka, "shop", "pencil")
	kafka, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka), kgo.DefaultProduceTopic("T"))
	must.OK(t, err)
	defer kafka.Close()
	admin := kadm.NewClient(kafka)
	rule := func(b *kadm.ACLBuilder) {
		created, err := admin.CreateACLs(t.Context(),
			b.Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
		must.OK(t, err)
		must.OK(t, created[0].Err)
	}
	limit := func(rate float64) {
		altered, err := admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("shop")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: rate}},
		}})
		must.OK(t, err)
		must.OK(t, altered[0].Err)
	}
	write := func() { must.OK(t, kafka.ProduceSync(t.Context(), &kgo.Record{Value: make([]byte, 1000)}).FirstErr()) }

	rule(kadm.NewACLs().Allow("User:shop").Topics("T").Groups(to.ConsumerGroup))
	to.Credentials = &credentials.SessionCredentials{AccessKey: "shop", AccessSecret: "pencil"}
	c := grpcConsumer(t, to, "T", rmq.SUB_ALL)
	limit(1)
	write()
	receive(t, c, 1) // uses many minutes of quota
	write()
	if got, _ := c.Receive(t.Context(), 1, time.Hour); len(got) > 0 {
		t.Fatal("a consumer gets a message beyond its quota")
	}
	limit(1 << 20)
	receive(t, c, 1)

	rule(kadm.NewACLs().Deny("User:shop").Groups(to.ConsumerGroup))
	_, err = c.Receive(t.Context(), 1, time.Hour)
	if status, ok := errors.AsType[*rmq.ErrRpcStatus](err); !ok || status.Code != int32(v2.Code_UNAUTHORIZED) {
		t.Errorf("a consumer that may not read: %v", err)
	}
}

// addSigner adds a user that can sign requests, through a Kafka listener.
func addSigner(t *testing.T, address, name, password string) {
	t.Helper()
	c, err := client.DialKafka(t.Context(), func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}, address)
	must.OK(t, err)
	defer func() { _ = c.Close() }()
	user := remoting.NewRequest(remoting.AuthCreateUser).Field("username", name)
	user.Body = remoting.EncodeBody(remoting.AccessUser{Name: name, Password: password})
	_, err = c.Call(t.Context(), user)
	must.OK(t, err)
}
