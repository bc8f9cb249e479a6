package handler

import (
	"context"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/mqtt/report"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/locks"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/route"
)

// Node is the node that serves a request.
type Node struct {
	*service.Service
	Host
	Clients *clients.Registry
	Locks   *locks.Manager
	Lanes   Lanes
	Started time.Time
}

// Host holds the parts of the node that only administration needs. Settings and Export may be nil.
type Host struct {
	Settings  Settings
	Backups   Backups
	Elections Elections
	MQTT      MQTT
	Mirrors   Mirrors
	// Disk returns the space on the data directory's disk.
	Disk func() DiskSpace
	// ReleasePort closes a port that exists only for old clients, and returns false for any other port.
	ReleasePort func(ctx context.Context, port int) bool
	// Export writes a shard's export file for operators.
	Export func(shard image.ShardID, name string, content []byte) error
}

// Backups creates and reads backups of the cluster's logs.
type Backups interface {
	// OfferBackup creates copies of all logs and returns their manifest as JSON. Their tiered data is kept for at
	// least hold.
	OfferBackup(ctx context.Context, hold time.Duration) ([]byte, error)
	// ReadBackup reads part of a file of such a copy. If file is empty, it releases the copy.
	ReadBackup(ctx context.Context, log, id, file string, off int64, bytes int) ([]byte, error)
}

// DiskSpace is the free and total space of a disk, in bytes.
type DiskSpace struct{ Free, Total int64 }

// Used returns the fraction of the disk in use, from 0 to 1.
func (d DiskSpace) Used() float64 {
	if d.Total == 0 {
		return 0
	}
	return 1 - float64(d.Free)/float64(d.Total)
}

// Settings are the settings of running nodes.
type Settings interface {
	// AlterSettings overrides the startup settings of this node or, with image.NoNode, of all nodes. RocketMQ setting
	// names are accepted. The change is in effect on this node when the call returns. If dry is set, the change is only
	// validated.
	AlterSettings(ctx context.Context, on image.NodeID, change controller.ConfigChange, dry bool) error
	// BrokerSettings returns this node's current settings, under every name that AlterSettings accepts except Kafka's.
	BrokerSettings() map[string]string
}

// Elections is the part of the node that controller requests use.
type Elections interface {
	// QuorumLeader is the node that leads the metadata quorum, or image.NoNode.
	QuorumLeader() image.NodeID
	// Elect transfers leadership of a shard that this node leads to another replica, which becomes its preferred
	// leader. It returns the new term.
	Elect(ctx context.Context, shard *image.Shard, to image.Replica) (term int64, err error)
}

// MQTT administers the MQTT state of the cluster. The methods with a caller authorize it for the topics that they find.
type MQTT interface {
	Sessions(ctx context.Context, prefix, after string, limit int) (report.SessionPage, error)
	Session(ctx context.Context, client string) (report.SessionDetails, error)
	DeleteSession(ctx context.Context, client string) error
	DeleteSubscription(ctx context.Context, client, filter string) error
	Retained(ctx context.Context, c *route.Caller, filter, after string, limit int) (report.RetainedPage, error)
	DeleteRetained(ctx context.Context, c *route.Caller, name string) error
}

// Mirrors administers the mirrors of the cluster.
type Mirrors interface {
	Create(ctx context.Context, r *mirrorapi.Create) (*mirrorapi.Preflight, error)
	List(ctx context.Context) ([]mirrorapi.Summary, error)
	Status(ctx context.Context, name string, q *mirrorapi.Query) (*mirrorapi.Status, error)
	Verify(ctx context.Context, name string, q *mirrorapi.Query) (*mirrorapi.Verification, error)
	Alter(ctx context.Context, name string, r *mirrorapi.Alter) error
	Reverse(ctx context.Context, name string, r *mirrorapi.Alter) (*mirrorapi.ReversePlan, error)
}
