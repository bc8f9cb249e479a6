package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/test/harness/node"
)

// securedListener requires client certificates and ACLs. A second, unsecured listener treats anonymous clients as super
// users and is used to create the ACLs.
type securedListener struct {
	address    string
	properties []string // the same for Apache Kafka and duolog
	flags      []string // of the generator
}

func newSecuredListener(dir string) (*securedListener, error) {
	addresses, err := node.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	ca, err := authority.New("bench")
	if err != nil {
		return nil, err
	}
	pem := func(name string) string { return filepath.Join(dir, name+".pem") }
	err = os.WriteFile(pem("ca"), []byte(ca.PEM), 0o600)
	for _, name := range []string{"node", "client"} {
		certificate, key, issuing := ca.Issue(name, "127.0.0.1", time.Now().Add(24*time.Hour))
		err = errors.Join(err, issuing, os.WriteFile(pem(name), []byte(key+certificate), 0o600))
	}
	return &securedListener{
		address: addresses[0],
		properties: []string{
			"ssl.keystore.type=PEM", "ssl.keystore.location=" + pem("node"), "ssl.truststore.type=PEM",
			"ssl.truststore.location=" + pem("ca"),
			"ssl.client.auth=required", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users=User:ANONYMOUS",
		},
		flags: []string{"--tls-ca", pem("ca"), "--tls-cert", pem("client")},
	}, err
}

const ruleCount = 1000

// use creates the ACLs and points the generator at the secured listener.
func (l *securedListener) use(ctx context.Context, v *server) (*server, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(v.kafka))
	if err != nil {
		return nil, errors.Join(err, v.stop())
	}
	defer client.Close()
	topics := []string{"large", "read", "warm-up"}
	for len(topics) < ruleCount {
		topics = append(topics, fmt.Sprint("other-", len(topics)))
	}
	rules := kadm.NewACLs().Topics(topics...).ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:CN=client").
		Operations(kadm.OpAll)
	results, err := kadm.NewClient(client).CreateACLs(ctx, rules)
	for i := 0; i < len(results) && err == nil; i++ {
		err = results[i].Err
	}
	if err != nil {
		return nil, errors.Join(err, v.stop())
	}
	v.open = v.kafka
	v.kafka = l.address
	v.flags = l.flags
	return v, nil
}

func securedKafka(ctx context.Context, s settings) (*server, error) {
	l, err := newSecuredListener(s.dir)
	if err != nil {
		return nil, err
	}
	listeners := "PLAINTEXT://{broker},CONTROLLER://{controller},SSL://" + l.address
	v, err := kafkaNodes(1, append(l.properties, "listeners="+listeners, "advertised.listeners="+listeners,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL")...)(ctx, s)
	if err != nil {
		return nil, err
	}
	return l.use(ctx, v)
}

func securedNode(flags ...string) starter {
	return func(ctx context.Context, s settings) (*server, error) {
		l, err := newSecuredListener(s.dir)
		if err != nil {
			return nil, err
		}
		o := s.node(filepath.Join(s.dir, "data"))
		if o.Listeners, err = node.FreeListeners(); err != nil {
			return nil, err
		}
		o.Listeners += ",SSL://" + l.address
		o.Args = append(o.Args, flags...)
		for _, property := range l.properties {
			name, value, _ := strings.Cut(property, "=")
			o.Args = append(o.Args, "--"+strings.ReplaceAll(name, ".", "-")+"="+value)
		}
		n, err := node.Start(ctx, o)
		if err != nil {
			return nil, err
		}
		return l.use(ctx, serverOf(n))
	}
}
