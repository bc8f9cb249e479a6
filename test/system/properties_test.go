package system

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/node"
)

// TestServerPropertiesOfKafka4 checks that three nodes form a cluster with the settings from Kafka's documentation,
// which list peer addresses without ids, even if they are killed while waiting for each other.
func TestServerPropertiesOfKafka4(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	dir := t.TempDir()
	controllers, err := node.FreeAddresses(3)
	must.OK(t, err)
	var all []node.Options
	for i, address := range controllers {
		listeners, err := node.FreeListeners()
		must.OK(t, err)
		file := filepath.Join(dir, fmt.Sprint("server-", i+1, ".properties"))
		text := fmt.Sprintf(`process.roles=broker,controller
node.id=%d
controller.quorum.bootstrap.servers=%s
inter.broker.listener.name=PLAINTEXT
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
offsets.topic.replication.factor=3
log.retention.hours=168
`, i+1, strings.Join(controllers, ","))
		must.OK(t, os.WriteFile(file, []byte(text), 0o600))
		all = append(all, node.Options{
			DataDir: filepath.Join(dir, fmt.Sprint("node-", i+1)), Listeners: listeners + ",CONTROLLER://" + address,
			Args: []string{"--config", file},
		})
	}
	short, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	if _, err := node.StartAll(short, all[1:]); err == nil {
		t.Fatal("two of three nodes have founded a cluster")
	}
	nodes := startAll(ctx, t, all)
	brokers, err := kadm.NewClient(connect(t, kafkaOf(nodes[:1]))).BrokerMetadata(ctx)
	if err != nil || len(brokers.Brokers) != 3 {
		t.Errorf("the first node knows %+v, %v", brokers, err)
	}
}
