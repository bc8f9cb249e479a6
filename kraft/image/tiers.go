package image

import (
	"encoding/hex"
	"strconv"
	"strings"
)

// Kafka's topic configs of tiered storage.
const (
	RemoteStorage         = "remote.storage.enable"
	LocalRetentionMs      = "local.retention.ms"
	LocalRetentionBytes   = "local.retention.bytes"
	RemoteCopyDisable     = "remote.log.copy.disable"
	RemoteDeleteOnDisable = "remote.log.delete.on.disable"
	RemoteCopyLagMs       = "remote.copy.lag.ms"
	RemoteCopyLagBytes    = "remote.copy.lag.bytes"
)

// Tiering holds a topic's effective configs of tiered storage.
type Tiering struct {
	Enabled, CopyDisabled bool
	// LocalMs and LocalBytes are -1 for no limit, and -2 for the total retention.
	LocalMs, LocalBytes int64
	// CopyLagMs and CopyLagBytes are -1 for the local retention.
	CopyLagMs, CopyLagBytes int64
}

// Tiering returns the topic's configs of tiered storage, given the node's default local retention.
func (t *Topic) Tiering(localMs, localBytes int64) Tiering {
	if t.Configs[RemoteStorage] != "true" {
		return Tiering{}
	}
	number := func(name string, otherwise int64) int64 {
		if text, ok := t.Configs[name]; ok {
			if n, err := strconv.ParseInt(text, 10, 64); err == nil {
				return n
			}
		}
		return otherwise
	}
	return Tiering{
		Enabled: true, CopyDisabled: t.Configs[RemoteCopyDisable] == "true",
		LocalMs: number(LocalRetentionMs, localMs), LocalBytes: number(LocalRetentionBytes, localBytes),
		CopyLagMs: number(RemoteCopyLagMs, 0), CopyLagBytes: number(RemoteCopyLagBytes, -1),
	}
}

// maxHistoryBytes limits Cluster.Histories, which grows by 17 bytes with each restore.
const maxHistoryBytes = 1 << 16

// BeginHistory makes a new history, derived from a random id, the cluster's own.
func (c *Cluster) BeginHistory(id UUID) {
	c.Histories = strings.TrimSpace(hex.EncodeToString(id[8:]) + " " + c.Histories)
}

// Histories returns the cluster's history followed by those of the clusters that it was restored from, or nothing if
// tiered storage was never enabled.
func (i *Image) Histories() []string {
	if c, ok := i.Cluster(); ok {
		return strings.Fields(c.Histories)
	}
	return nil
}

// MaxStoreBytes limits Cluster.Store.
const MaxStoreBytes = 64

// Store returns the identity of the cluster's object store, or "" if it is not bound to one.
func (i *Image) Store() string {
	if c, ok := i.Cluster(); ok {
		return c.Store
	}
	return ""
}
