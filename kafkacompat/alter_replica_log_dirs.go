package kafkacompat

import (
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// AlterReplicaLogDirs, v0-v2: moves partitions between a node's log directories (KIP-113). A partition cannot leave
// its shard's directory, so naming that one succeeds, and another of the node's yields POLICY_VIOLATION.

func (f *Front) alterReplicaLogDirs(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.AlterReplicaLogDirsRequest)
	requested := 0
	for i := range req.Dirs {
		for _, t := range req.Dirs[i].Topics {
			requested += len(t.Partitions)
		}
	}
	if err := checkEntries(requested); err != nil {
		return kafka.Close(err)
	}
	dirs := f.node.LogDirs()
	img := f.svc.Image()
	return kafka.Now(logDirsResponse(req, func(dir, topic string, number int32) Code {
		i := slices.IndexFunc(dirs, func(d LogDir) bool { return filepath.Clean(d.Path) == filepath.Clean(dir) })
		switch {
		case i < 0:
			return logDirNotFound
		case dirs[i].Offline:
			return storageError
		}
		return codeOf(f.checkLocalReplica(img, &dirs[i], topic, number))
	}))
}

// logDirsResponse returns the partitions of all directories in one list.
func logDirsResponse(req *kmsg.AlterReplicaLogDirsRequest, move func(dir, topic string, n int32) Code) kafka.Response {
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	for _, dir := range req.Dirs {
		for _, t := range dir.Topics {
			out := kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic}
			for _, number := range t.Partitions {
				code := move(dir.Dir, t.Topic, number)
				out.Partitions = append(out.Partitions,
					kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: number, ErrorCode: code})
			}
			resp.Topics = append(resp.Topics, out)
		}
	}
	return resp
}

// checkLocalReplica returns an error unless this node has a replica of the partition in a directory.
func (f *Front) checkLocalReplica(img *image.Image, dir *LogDir, name string, number int32) error {
	topic, err := f.topicNamed(img, name)
	if err != nil {
		return err
	}
	p, err := f.partitionOf(img, topic, number)
	if p.Shard == nil {
		return err
	}
	if _, here := f.svc.Store(p.Shard.ID); !here {
		return faultf(notLeaderOrFollower, "partition %d of %q has no replica on this node", number, name)
	}
	if !slices.Contains(dir.Shards, p.Shard.ID) {
		return faultf(policyViolation, "partition %d of %q is in another log directory", number, name)
	}
	return nil
}
