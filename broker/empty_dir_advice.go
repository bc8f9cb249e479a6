package broker

import (
	"errors"
	"fmt"
	"strings"

	"github.com/duolog/duolog/raftlog"
)

// emptyDirAdvice is the advice for a node whose data directory the cluster does not accept.
const emptyDirAdvice = "start it with an empty data directory"

// withCommand appends the shell command to a message that contains emptyDirAdvice. The message may come from another
// node, which does not know the directory.
func (b *Broker) withCommand(msg string) string {
	if !strings.Contains(msg, emptyDirAdvice) {
		return msg
	}
	dir, _, _ := node{b}.DataDir()
	return fmt.Sprintf("%s (mv %s %s.old)", msg, dir, dir)
}

// explainStaleDirectory adds advice to the error of a metadata log that has lost acknowledged entries. Shard replicas
// recover from this automatically.
func (b *Broker) explainStaleDirectory(err error) error {
	if !errors.Is(err, raftlog.ErrUnclean) {
		return err
	}
	return fmt.Errorf("metadata log: %w; while the other nodes are running, %s: it will replicate their data",
		raftlog.ErrUnclean, b.withCommand(emptyDirAdvice))
}
