package broker

import (
	"context"
	"time"

	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/controller"
)

// withUpgrades adds this node's upgrade settings to the quorum's configuration, and registers their metrics.
func (b *Broker) withUpgrades(c kraft.Config) kraft.Config {
	c.Version, c.InitialLevel = b.opts.Version, b.opts.Cluster.InitialFeatureLevel
	c.FinalizeDelay = func() time.Duration { return b.now().Cluster.FinalizeDelay }
	c.Stopping = b.health.Stopping
	b.metrics.GaugeFunc("duolog_feature_level", "Feature level of the cluster.", func() float64 {
		if meta := b.metadata.Load(); meta != nil {
			return float64(meta.Image().FeatureLevel())
		}
		return 0
	})
	b.metrics.GaugeFunc("duolog_feature_level_supported", "Highest feature level that this node supports.",
		func() float64 { return controller.FeatureLevel })
	return c
}

// FinalizeUpgrade raises the cluster's feature level to the highest one that its nodes support.
func (b *Broker) FinalizeUpgrade(ctx context.Context) error { return b.meta.FinalizeUpgrade(ctx) }
