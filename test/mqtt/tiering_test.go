package mqtt

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

func TestSessionResumesFromTieredStorage(t *testing.T) {
	settings := []string{"remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=100"}
	run(t, 1, settings, func(c *cluster) {
		c.connect(0, "reader", persistent).subscribe("a/#", 1).disconnect()
		c.connect(0, "writer").publish(1, "a/1=x", "a/2=y")
		admin := kadm.NewClient(c.kafka())
		_, err := admin.AlterTopicConfigs(c.t.Context(), []kadm.AlterConfig{
			{Name: "remote.storage.enable", Value: new("true")}, {Name: "local.retention.ms", Value: new("1")},
		}, "mqtt")
		must.OK(c.t, err)
		bubble.Sleep(2 * time.Second)
		c.resume(0, "reader").receiveUnordered("a/1=x q1", "a/2=y q1")
		if _, page := c.request(0, "GET /metrics"); strings.Contains(page, `cache_reads_total{result="miss"} 0`) ||
			!strings.Contains(page, "duolog_remote_uploads_total 1") {
			c.t.Error("the messages were not read from the object store")
		}
	})
}
