package broker

import (
	"fmt"
	"path"
	"strings"

	"github.com/duolog/duolog/kraft"
)

// oneDirectory parses Kafka's log.dirs list, which must have a single entry. A directory whose name contains a comma is
// accepted if it already holds a node's data.
func oneDirectory(o *Options, list string) (string, error) {
	dirs := split(list)
	if len(dirs) < 2 {
		return strings.Join(dirs, ""), nil
	}
	if _, err := o.FS.Size(path.Join(strings.TrimSpace(list), kraft.IdentityFile)); err == nil {
		return list, nil
	}
	return "", fmt.Errorf("a node uses a single data directory, but %d are listed; specify one. To use all disks, "+
		"combine them into one volume, or run a node on each", len(dirs))
}
