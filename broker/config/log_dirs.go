package config

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/controller"
)

const extraDirsSetting = "data.extra.dirs"

var extraDirsField = field{controller.TypeList, func(o *Options) string { return strings.Join(o.ExtraDirs, ",") },
	func(o *Options, list string) error {
		o.ExtraDirs = split(list)
		return nil
	}}

// LogDirs returns the directories for shard replicas. The first is the data directory.
func (o *Options) LogDirs() []string { return append([]string{o.DataDir}, o.ExtraDirs...) }

// splitLogDirs parses Kafka's log.dirs. A directory whose name contains a comma is accepted if it already holds a
// node's data.
func (o *Options) splitLogDirs(list string) (first string, extra []string) {
	dirs := split(list)
	if len(dirs) < 2 {
		return strings.Join(dirs, ""), nil
	}
	if _, err := o.FS.Size(path.Join(strings.TrimSpace(list), kraft.IdentityFile)); err == nil {
		return list, nil
	}
	return dirs[0], dirs[1:]
}

func firstLogDir(o *Options, list string) (string, error) {
	first, _ := o.splitLogDirs(list)
	return first, nil
}

// addExtraDirs sets data.extra.dirs from the rest of log.dirs. A node that is configured as the only voter gets a
// shard for each directory. With several voters, the number would depend on the one that leads the quorum.
func (o *Options) addExtraDirs(given []GivenSetting, dataDir GivenSetting) error {
	for _, a := range given {
		_, alias, _ := FindSetting(a.Name)
		if alias == nil || !strings.HasPrefix(alias.Name, "log.dir") {
			continue
		}
		first, extra := o.splitLogDirs(a.Value)
		if len(extra) == 0 || first != dataDir.Value {
			continue // a log.dir that yields to log.dirs
		}
		if source := o.Given[extraDirsSetting]; source != "" && !slices.Equal(extra, o.ExtraDirs) {
			return fmt.Errorf("%s is %s in %s, but the other directories are %s in %s: set them only once", a.Name,
				a.Value, a.Source, strings.Join(o.ExtraDirs, ","), source)
		}
		o.ExtraDirs, o.Given[extraDirsSetting] = extra, a.Source
	}
	if o.Given["shards.per.node"] == "" && len(o.Cluster.Voters) <= 1 && len(o.Cluster.Bootstrap) == 0 {
		o.Placement.ShardsPerNode = min(1+len(o.ExtraDirs), int(mustFind("shards.per.node").Max))
	}
	return nil
}

// validateLogDirs rejects directories that overlap.
func (o *Options) validateLogDirs() error {
	dirs := o.LogDirs()
	prefixes := make([]string, len(dirs))
	for i, dir := range dirs {
		if full, err := filepath.Abs(dir); err == nil {
			dir = full
		}
		prefixes[i] = strings.TrimSuffix(filepath.ToSlash(dir), "/") + "/"
		for j := range i {
			if strings.HasPrefix(prefixes[i], prefixes[j]) || strings.HasPrefix(prefixes[j], prefixes[i]) {
				return fmt.Errorf("log directories %s and %s are the same, or one contains the other", dirs[j], dirs[i])
			}
		}
	}
	return nil
}
