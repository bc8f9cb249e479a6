package mirrorcmd

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

func TestMirrorSourceFlags(t *testing.T) {
	properties := filepath.Join(t.TempDir(), "client.properties")
	must.OK(t, os.WriteFile(properties, []byte(`bootstrap.servers=SASL_SSL://a:1,b:2
security.protocol=SASL_SSL
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="p";
`), 0o600))
	for _, c := range []struct {
		args []string
		want *mirrorapi.Source
		err  error
	}{
		{nil, nil, nil},
		{
			[]string{"--from-rocketmq", "a:1;b:2"},
			&mirrorapi.Source{Protocol: mirrorapi.RocketMQ, Addresses: []string{"a:1", "b:2"}}, nil,
		},
		{[]string{"--source-command-config", properties}, &mirrorapi.Source{
			Protocol: mirrorapi.Kafka, Addresses: []string{"a:1", "b:2"}, User: "u", Password: "p", Mechanism: "PLAIN",
			TLS: true,
		}, nil},
		{[]string{"--source-tls"}, nil, admin.ErrUsage},
		{[]string{"--from-kafka", "a:1", "--source-tls-ca", properties + ".absent"}, nil, admin.ErrUsage},
	} {
		cmd := &cobra.Command{}
		addSourceFlags(cmd.Flags())
		must.OK(t, cmd.ParseFlags(c.args))
		if got, err := sourceOf(cmd); !reflect.DeepEqual(got, c.want) || !errors.Is(err, c.err) {
			t.Errorf("%q: got %+v and %v, want %+v and %v", c.args, got, err, c.want, c.err)
		}
	}
}
