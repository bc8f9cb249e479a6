package main

import (
	"context"
	"path"
	"slices"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
)

// repair rebuilds a corrupt segment with entries from the other replicas. It is the last resort, for a log whose
// replicas are all corrupt at different positions and do not repair themselves, as in builds before 0.1.0.
func (c *logCopier) repair(ctx context.Context, f *backupFile) error {
	var donors []*raftlog.Donor
	for _, address := range c.nodes {
		if c.nodeAt(address) == c.offer.node {
			continue
		}
		o, err := c.requestOffer(ctx, address)
		if err != nil {
			continue // reported when that node is tried as the source
		}
		defer o.close(ctx)
		i := slices.IndexFunc(o.Logs, func(l broker.BackupLog) bool { return l.Log == c.offered.Log })
		if i < 0 || o.Logs[i].Source == c.offered.Source {
			continue
		}
		donors = append(donors, &raftlog.Donor{Copy: &o.Logs[i].Copy,
			Fetch: func(f *raftlog.CopiedFile) (data []byte, err error) {
				for err == nil && int64(len(data)) < f.Bytes {
					var part []byte
					part, err = c.read(ctx, o, &o.Logs[i], f.Name, int64(len(data)), f.Bytes)
					data = append(data, part...)
				}
				return data, err
			}})
	}
	data, err := c.checker.RepairSegment(&c.offered.Copy, f.Name, donors)
	if err != nil {
		return err
	}
	f.CRC = crc32c.Sum(data)
	if err := vfs.ReplaceFile(c.fs, path.Join(c.into, f.Name), data); err != nil {
		return err
	}
	return c.checker.File(f.Name)
}
