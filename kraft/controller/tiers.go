package controller

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// BeginHistory gives a cluster its first history, which enables tiered storage; see image.Cluster.Histories. It has no
// effect if the cluster has one. Its result is nil.
type BeginHistory struct{ ID image.UUID }

// Kind implements Command.
func (*BeginHistory) Kind() Kind { return KindBeginHistory }

func (c *BeginHistory) fields(e *enc.Codec) { enc.UUID(e, &c.ID) }

func (c *BeginHistory) decide(d *draft) any {
	if cluster, _ := d.img.Cluster(); cluster.Histories == "" {
		next := *cluster
		next.BeginHistory(c.ID)
		d.put(&next)
	}
	return nil
}

// BindStore records the identity of the cluster's object store. It has no effect unless the current identity is
// Previous. Its result is nil.
type BindStore struct{ Previous, ID string }

// Kind implements Command.
func (*BindStore) Kind() Kind { return KindBindStore }

func (c *BindStore) fields(e *enc.Codec) {
	enc.String(e, &c.Previous, image.MaxStoreBytes)
	enc.String(e, &c.ID, image.MaxStoreBytes)
}

func (c *BindStore) decide(d *draft) any {
	if cluster, _ := d.img.Cluster(); cluster.Store == c.Previous {
		next := *cluster
		next.Store = c.ID
		d.put(&next)
	}
	return nil
}

// BindsStore reports whether all nodes support BindStore.
func BindsStore(img *image.Image) bool { return img.FeatureLevel() >= storeLevel }

// RewritesObjects reports whether all nodes support the replacement of tiered objects.
func RewritesObjects(img *image.Image) bool { return img.FeatureLevel() >= rewritesLevel }

// Tiers reports whether all nodes support tiered storage.
func Tiers(img *image.Image) bool { return img.FeatureLevel() >= tiersLevel }

const tiersOnly = " It applies only with " + image.RemoteStorage + "=true."

// tierConfigs are Kafka's topic configs of tiered storage. Nodes of lower levels accept them without effect.
var tierConfigs = []ConfigDef{
	{
		Name: image.RemoteStorage, Type: TypeBoolean, Default: "false",
		check: since(tiersLevel, checkRemoteStorage, only("false", noRemote)),
		Doc: "Whether records are uploaded to the cluster's object store. retention.ms and retention.bytes then " +
			"apply to both tiers together. Compacted topics cannot be tiered.",
	},
	withSynonym("log.local.retention.ms", gatedConfig(image.LocalRetentionMs, TypeLong, "-2", intAtLeast(64, -2),
		noRemote, "How many milliseconds uploaded records stay on local disks. -2 means retention.ms."+tiersOnly)),
	withSynonym("log.local.retention.bytes", gatedConfig(image.LocalRetentionBytes, TypeLong, "-2",
		intAtLeast(64, -2), noRemote,
		"How many bytes of a partition stay on local disks once they are uploaded. -2 means retention.bytes."+
			tiersOnly)),
	gatedConfig(image.RemoteCopyDisable, TypeBoolean, "false", checkBool, noRemote,
		"Whether uploads are stopped. Remote data stays readable, and new records stay on local disks."+tiersOnly),
	gatedConfig(image.RemoteDeleteOnDisable, TypeBoolean, "false", checkBool, noRemote,
		"Must be true to disable "+image.RemoteStorage+", which deletes the topic's remote data."),
	gatedConfig(image.RemoteCopyLagMs, TypeLong, "0", intAtLeast(64, -1), noRemote,
		"The minimum age in milliseconds at which records are uploaded. -1 means the local retention time."+tiersOnly),
	gatedConfig(image.RemoteCopyLagBytes, TypeLong, "-1", intAtLeast(64, -1), noRemote,
		"Records that are followed by this many bytes are uploaded regardless of "+image.RemoteCopyLagMs+
			". -1 means the local retention size."+tiersOnly),
}

func withSynonym(setting string, def ConfigDef) ConfigDef {
	def.Synonym = setting
	return def
}

func checkRemoteStorage(value string, c *configCheck) string {
	if cluster, _ := c.img.Cluster(); value == "true" && cluster.Histories == "" {
		return "tiered storage is disabled; start the nodes with remote.log.storage.system.enable=true"
	}
	return checkBool(value, c)
}

// tiers rejects the combinations of a topic's configs that Kafka rejects for tiered storage.
func (c *configCheck) tiers(before, configs map[string]string) error {
	if configs[image.RemoteStorage] != "true" {
		if before[image.RemoteStorage] == "true" && configs[image.RemoteDeleteOnDisable] != "true" {
			return c.reject(image.RemoteStorage+"=false", fmt.Sprintf("disabling tiered storage deletes the remote "+
				"data; confirm it with %s=true, or keep the data and stop uploads with %s=true",
				image.RemoteDeleteOnDisable, image.RemoteCopyDisable))
		}
		return nil
	}
	if compacts, _ := image.ParseCleanupPolicy(configs[image.CleanupPolicy]); compacts {
		return c.reject(image.RemoteStorage+"=true", "compacted topics stay on local disks and cannot be tiered")
	}
	for _, names := range [][2]string{
		{image.LocalRetentionMs, image.RetentionMs}, {image.LocalRetentionBytes, image.RetentionBytes},
	} {
		local, _ := strconv.ParseInt(cmp.Or(configs[names[0]], "-2"), 10, 64)
		total, err := strconv.ParseInt(configs[names[1]], 10, 64) // unset: the node's default, which is not known here
		config := names[0] + "=" + configs[names[0]]
		switch {
		case local == -2 || err == nil && local == total:
		case configs[image.RemoteCopyDisable] == "true":
			return c.reject(config, fmt.Sprintf("must be -2 or equal to %s while %s is true, because new records stay "+
				"on local disks", names[1], image.RemoteCopyDisable))
		case err == nil && total >= 0 && (local == -1 || local > total):
			return c.reject(config, fmt.Sprintf("cannot exceed %s, which is %d", names[1], total))
		}
	}
	return nil
}
