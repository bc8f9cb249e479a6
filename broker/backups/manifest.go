package backups

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/raftlog"
)

const (
	// Format is the version of the manifest.
	Format = 1
	// TimeLayout formats the time in the name of a backup.
	TimeLayout = "20060102T150405.000Z"
	// maxManifestBytes limits the size of a manifest that is read.
	maxManifestBytes = 1 << 30
	// ObjectsLog names the entry of Manifest.Logs whose files are objects of tiered storage. It has the form of a log
	// so that older versions ignore it in a restore, but keep its parts.
	ObjectsLog = "remote"
)

// ErrCorrupt means that a manifest or a file differs from the data that was written.
var ErrCorrupt = errors.New("corrupt")

var errFormat = errors.New("unsupported format")

// Origin identifies the writer of a backup. Version 0.2.0 does not record it.
type Origin string

// The origins of backups.
const (
	FromCommand  Origin = "command"
	FromSchedule Origin = "schedule"
)

// Manifest describes a backup.
type Manifest struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"`
	// History is the cluster's history, if it has tiered storage.
	History string    `json:"history,omitempty"`
	Version string    `json:"version"` // version of the source node
	Time    time.Time `json:"time"`    // all writes acknowledged before this time are included
	Origin  Origin    `json:"origin,omitempty"`
	Store   *Store    `json:"store,omitempty"`
	Logs    []Log     `json:"logs"`
}

// Store describes the cluster's object store.
type Store struct {
	URL      string `json:"url"` // a bucket, or the absolute path of a directory
	Endpoint string `json:"endpoint,omitempty"`
	Region   string `json:"region,omitempty"`
	// InDataDir is set if the store is inside the node's data directory, and is therefore lost together with it.
	InDataDir bool `json:"in_data_dir,omitempty"`
	// HeldUntil is the time until which the cluster keeps the objects that the backup refers to.
	HeldUntil time.Time `json:"held_until,omitzero"`
}

// Log is the copy of one log.
type Log struct {
	Log    string        `json:"log"`
	Name   string        `json:"name"`
	Source string        `json:"source"`
	Index  raftlog.Index `json:"index"`
	Files  []File        `json:"files"`
}

// File is one file of a log.
type File struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
	CRC   uint32 `json:"crc32c"`
	Parts []Part `json:"parts,omitempty"` // only in an object store
}

// Part is an object that holds a piece of a file.
type Part struct {
	Object string `json:"object"`
	Bytes  int    `json:"bytes"`
	CRC    uint32 `json:"crc32c"`
}

// Bytes returns the size of the log's files.
func (l *Log) Bytes() (n int64) {
	for _, f := range l.Files {
		n += f.Bytes
	}
	return n
}

// Bytes returns the size of all files.
func (m *Manifest) Bytes() (n int64) {
	for i := range m.Logs {
		n += m.Logs[i].Bytes()
	}
	return n
}

// Shards returns the number of shards.
func (m *Manifest) Shards() (n int) {
	for i := range m.Logs {
		if path.Dir(m.Logs[i].Log) == kraft.ShardsDir {
			n++
		}
	}
	return n
}

// log returns the log with a directory name, or nil.
func (m *Manifest) log(name string) *Log {
	for i := range m.Logs {
		if m.Logs[i].Log == name {
			return &m.Logs[i]
		}
	}
	return nil
}

// files yields all files with their logs.
func (m *Manifest) files(yield func(*Log, *File) bool) {
	for i := range m.Logs {
		for j := range m.Logs[i].Files {
			if !yield(&m.Logs[i], &m.Logs[i].Files[j]) {
				return
			}
		}
	}
}

// parseManifest decodes a manifest. name appears in errors.
func parseManifest(name string, data []byte) (*Manifest, error) {
	m := &Manifest{}
	err := json.Unmarshal(data, m)
	if m.Format > Format {
		return nil, fmt.Errorf("%s has the %w %d; this version supports format %d", name, errFormat, m.Format, Format)
	}
	if err == nil {
		err = m.validate()
	}
	if err != nil {
		return nil, fmt.Errorf("%s is %w: %v", name, ErrCorrupt, err)
	}
	return m, nil
}

func (m *Manifest) validate() error {
	if m.Format != Format || m.log(kraft.MetadataDir) == nil {
		return errors.New("it has no format or no metadata log")
	}
	for l, f := range m.files {
		if !cleanName(l.Log) || !cleanName(f.Name) || f.Bytes < 0 {
			return fmt.Errorf("invalid file %q of %d bytes", l.Log+"/"+f.Name, f.Bytes)
		}
		for _, p := range f.Parts {
			if p.Bytes <= 0 || p.Bytes > partBytes || !cleanName(p.Object) {
				return fmt.Errorf("invalid part %q of %d bytes", p.Object, p.Bytes)
			}
		}
	}
	return nil
}

// cleanName reports whether name is a clean relative path that stays inside its parent directory.
func cleanName(name string) bool {
	return name != "" && path.Clean(name) == name && !path.IsAbs(name) && name != ".." &&
		!strings.HasPrefix(name, "../")
}
