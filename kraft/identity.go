package kraft

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// IdentityFile is the file that identifies a data directory's node and cluster. Its first four keys are those of
// Kafka's meta.properties.
const IdentityFile = "meta.properties"

// Errors from opening a data directory. Each is wrapped in a message that names the directory.
var (
	ErrOtherCluster     = errors.New("the data directory belongs to another cluster")
	ErrOtherNode        = errors.New("the data directory belongs to another node")
	ErrCopiedDirectory  = controller.ErrCopiedDirectory
	ErrMetadataMissing  = errors.New("the data directory has lost its metadata log")
	ErrIdentityMissing  = errors.New("the data directory has a metadata log or shards but no identity")
	ErrIdentityCorrupt  = errors.New("the identity file of the data directory is corrupt")
	ErrIdentityNotSaved = errors.New("the identity file of the data directory cannot be written")
)

// Identity is the persistent identity of a data directory.
type Identity struct {
	ClusterID string
	NodeID    image.NodeID
	Directory image.UUID // generated with the directory; never changes
	// MetadataReplica is the directory's raft id in the metadata log.
	MetadataReplica raftlog.ReplicaID
	// Incarnation is the id of the latest start that attempted to register, and Previous the one before. The image
	// holds one of the two; see nextIncarnation.
	Incarnation, Previous image.UUID
	// Founders are the initial voters of the metadata quorum, in order of replica id from 1. It is empty if this node
	// bootstrapped alone.
	Founders []Founder
	// Bare means that the cluster starts without shards, because one of its founders is a dedicated controller.
	Bare bool
	// FeatureLevel is the level that a release must support to open the directory, or 0 below
	// controller.FinalizationLevel. It is written before the cluster's level is raised.
	FeatureLevel int32
	// UpgradeLevel is the highest level that the node supports, and UpgradeTime when it first started with that level,
	// in Unix milliseconds. Both are 0 unless an upgrade is in progress.
	UpgradeLevel int32
	UpgradeTime  int64
}

// founder returns the directory's replica id as an initial voter, or 0 if it is not one.
func (id *Identity) founder() raftlog.ReplicaID {
	return raftlog.ReplicaID(slices.Index(id.Founders, Founder{id.NodeID, id.Directory}) + 1)
}

// bootstrap returns the initial voters of the metadata log for a founder. A node that joined later gets nil and learns
// them from the others.
func (id *Identity) bootstrap() []raftlog.ReplicaID {
	const alone = 1
	if len(id.Founders) == 0 && id.MetadataReplica == alone {
		return []raftlog.ReplicaID{alone}
	}
	if id.founder() != id.MetadataReplica {
		return nil
	}
	founders := make([]raftlog.ReplicaID, len(id.Founders))
	for i := range founders {
		founders[i] = raftlog.ReplicaID(i + 1)
	}
	return founders
}

// reject returns an error with a user-facing message that wraps the sentinel cause.
func reject(cause error, format string, args ...any) error {
	return &controller.Rejection{Message: fmt.Sprintf(format, args...), Cause: cause}
}

// registered reports whether the directory has ever attempted to register its node. By then its metadata log contains
// the cluster.
func (id *Identity) registered() bool { return id.Incarnation != image.UUID{} }

// registration returns the command that registers the identity's incarnation.
func (id *Identity) registration(listeners []image.Listener) *controller.RegisterNode {
	return &controller.RegisterNode{
		ClusterID: id.ClusterID, Node: id.NodeID, Directory: id.Directory,
		Incarnation: id.Incarnation, Previous: id.Previous, Listeners: listeners,
	}
}

// nextIncarnation returns the identity of the next start, which must be written to the identity file before it is
// registered.
//
// A start may have been killed with its registration in flight, and that registration may still commit. So the next
// start first registers the former incarnation itself, unless img has it, and only then its own. Each incarnation thus
// has exactly one predecessor, and the file names a new incarnation only when the image holds that predecessor.
// Regardless of crashes and late commits, the image holds one of the two incarnations in the file. Only another copy of
// the directory can register a different one.
func (id Identity) nextIncarnation(
	incarnation image.UUID, img *image.Image, register func(Identity) error,
) (Identity, error) {
	node, ok := img.Node(id.NodeID)
	if id.registered() && (!ok || node.Incarnation != id.Incarnation) {
		if err := register(id); err != nil {
			return id, err
		}
	}
	id.Previous, id.Incarnation = id.Incarnation, incarnation
	return id, nil
}

// readIdentity returns false if the directory has no identity file.
func readIdentity(fs vfs.FS, dir string) (Identity, bool, error) {
	name := path.Join(dir, IdentityFile)
	text, err := vfs.ReadFile(fs, name, 64<<10)
	switch {
	case errors.Is(err, vfs.ErrNotExist):
		return Identity{}, false, nil
	case errors.Is(err, vfs.ErrTooLarge):
		return Identity{}, false, fmt.Errorf("%w: %w", err, ErrIdentityCorrupt)
	case err != nil:
		return Identity{}, false, fmt.Errorf("reading %s: %w", name, err)
	}
	id, err := parseIdentity(string(text))
	if err != nil {
		return Identity{}, false, fmt.Errorf("%s: %w", name, err)
	}
	return id, true, nil
}

// writeIdentity replaces the identity file atomically.
func writeIdentity(fs vfs.FS, dir string, id Identity) error {
	name := path.Join(dir, IdentityFile)
	if err := vfs.ReplaceFile(fs, name, []byte(formatIdentity(id))); err != nil {
		return fmt.Errorf("%s: %w: %w", name, ErrIdentityNotSaved, err)
	}
	return nil
}

func formatIdentity(id Identity) string {
	version := "1"
	if id.FeatureLevel > 0 {
		// Releases up to 0.2.0 report any other version as corrupt, but quote it, so the value carries the explanation.
		version = fmt.Sprintf("2 (feature level %d: this release is too old for the data directory, which is intact; "+
			"start a newer release)", id.FeatureLevel)
	}
	lines := []string{
		"version=" + version,
		"cluster.id=" + id.ClusterID,
		"node.id=" + strconv.Itoa(int(id.NodeID)),
		"directory.id=" + image.FormatUUID(id.Directory),
		"metadata.replica.id=" + strconv.FormatUint(uint64(id.MetadataReplica), 10),
		"incarnation.id=" + image.FormatUUID(id.Incarnation),
		"previous.incarnation.id=" + image.FormatUUID(id.Previous),
	}
	if len(id.Founders) > 0 {
		founders := make([]string, len(id.Founders))
		for i, f := range id.Founders {
			founders[i] = fmt.Sprintf("%d@%s", f.Node, image.FormatUUID(f.Directory))
		}
		lines = append(lines, "metadata.founders="+strings.Join(founders, ","))
	}
	if id.Bare {
		lines = append(lines, "metadata.bare=true")
	}
	if id.FeatureLevel > 0 {
		lines = append(lines, fmt.Sprintf("feature.level=%d", id.FeatureLevel))
	}
	if id.UpgradeLevel > 0 {
		lines = append(lines, fmt.Sprintf("upgrade.level=%d", id.UpgradeLevel),
			fmt.Sprintf("upgrade.time.ms=%d", id.UpgradeTime))
	}
	return strings.Join(append(lines, ""), "\n")
}

// parseFounders parses "1@DIRECTORY,2@DIRECTORY,…".
func parseFounders(text string) (founders []Founder, err error) {
	for item := range strings.SplitSeq(text, ",") {
		node, directory, _ := strings.Cut(item, "@")
		n, err := strconv.ParseUint(node, 10, 31)
		id, idErr := image.ParseUUID(directory)
		if err = errors.Join(err, idErr); err != nil {
			return nil, err
		}
		founders = append(founders, Founder{image.NodeID(n), id})
	}
	return founders, nil
}

func parseIdentity(text string) (id Identity, err error) {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		if !ok {
			return id, fmt.Errorf("line %q is not key=value: %w", line, ErrIdentityCorrupt)
		}
		values[strings.TrimSpace(key)] = strings.TrimSpace(value)
	}
	version, _, _ := strings.Cut(values["version"], " ")
	if version != "1" && version != "2" {
		return id, fmt.Errorf("version=%q, but this build supports only versions 1 and 2: %w", values["version"],
			ErrIdentityCorrupt)
	}
	var errs []error
	read := func(key string, parse func(string) error) {
		if err := parse(values[key]); err != nil {
			errs = append(errs, fmt.Errorf("%s=%q: %w", key, values[key], ErrIdentityCorrupt))
		}
	}
	uuid := func(into *image.UUID) func(string) error {
		return func(v string) (err error) { *into, err = image.ParseUUID(v); return err }
	}
	level := func(into *int32) func(string) error {
		return func(v string) error {
			n, err := strconv.ParseUint(v, 10, 31)
			*into = int32(n)
			return err
		}
	}
	read("cluster.id", func(v string) error {
		id.ClusterID = v
		if v == "" && values["metadata.replica.id"] != "0" { // both are unknown until the cluster is bootstrapped
			return ErrIdentityCorrupt
		}
		return nil
	})
	read("node.id", func(v string) error {
		n, err := strconv.ParseUint(v, 10, 31)
		id.NodeID = image.NodeID(n)
		return err
	})
	read("directory.id", uuid(&id.Directory))
	read("metadata.replica.id", func(v string) error {
		n, err := strconv.ParseUint(v, 10, 64)
		id.MetadataReplica = raftlog.ReplicaID(n)
		if n == 0 && id.ClusterID != "" {
			return ErrIdentityCorrupt
		}
		return err
	})
	read("incarnation.id", uuid(&id.Incarnation))
	read("previous.incarnation.id", uuid(&id.Previous))
	if values["metadata.founders"] != "" {
		read("metadata.founders", func(v string) (err error) { id.Founders, err = parseFounders(v); return err })
	}
	if version == "2" {
		read("feature.level", level(&id.FeatureLevel))
	}
	if values["upgrade.level"] != "" {
		read("upgrade.level", level(&id.UpgradeLevel))
		read("upgrade.time.ms", func(v string) (err error) {
			id.UpgradeTime, err = strconv.ParseInt(v, 10, 64)
			return err
		})
	}
	id.Bare = values["metadata.bare"] == "true"
	return id, errors.Join(errs...)
}
