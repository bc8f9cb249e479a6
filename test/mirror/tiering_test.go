package mirror

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/duolog/duolog/internal/testing/must"
)

// alter sets configs of the topic "orders", given as names and values.
func (n *node) alter(pairs ...string) {
	n.t.Helper()
	var configs []kadm.AlterConfig
	for i := 0; i < len(pairs); i += 2 {
		configs = append(configs, kadm.AlterConfig{Name: pairs[i], Value: &pairs[i+1]})
	}
	results, err := n.admin().AlterTopicConfigs(n.t.Context(), configs, "orders")
	must.OK(n.t, err)
	must.OK(n.t, results[0].Err)
}

// isRemote checks that no record of "orders" is in the local log.
func (n *node) isRemote() {
	n.t.Helper()
	settle() // a small partition waits for an eighth of the time that its remote data spans
	dirs, err := n.admin().DescribeAllLogDirs(n.t.Context(), nil)
	must.OK(n.t, err)
	size := int64(0)
	dirs.Each(func(d kadm.DescribedLogDir) { size += d.Topics["orders"][0].Size })
	if size > 0 {
		n.t.Fatalf("%d bytes are still local", size)
	}
}

func TestCopyIsTiered(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		target.stop()
		target.start("remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=100")
		source.produce("orders", "purged")
		source.api("POST /topics/orders/purge")
		source.produce("orders", "a", "b")
		target.mirror(source, protocol)
		target.alter("remote.storage.enable", "true", "local.retention.ms", "1")
		source.produce("orders", "c")
		target.isRemote()
		target.has("orders", "1=a 2=b 3=c")

		source.alter("cleanup.policy", "compact")
		settle()
		target.api("GET /topics/orders", "200", `!"compact"`)
		source.alter("cleanup.policy", "delete")

		// A restarted copier resumes after records that are only remote.
		target.stop()
		source.produce("orders", "d")
		target.start()
		settle()
		target.status(healthy, `"lag":0`)
		target.api("POST /mirrors/old/promote")
		settle()
		target.status(promoted, healthy)
		target.produce("orders", "own")
		target.isRemote()
		target.has("orders", "1=a 2=b 3=c 4=d 5=own")
	})
}
