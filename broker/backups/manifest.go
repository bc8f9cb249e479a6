// Package backups defines the manifest of a backup, and stores backups in an object store. docs/format/backup.md
// specifies both.
//
// In an object store, a file is a list of parts, which later backups of the same series reuse. The manifest is written
// last, so a backup is either complete or invisible.
package backups

import (
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/duolog/duolog/raftlog"
)

const (
	// Format is the version of the manifest.
	Format = 1
	// TimeLayout formats the time in the name of a backup.
	TimeLayout = "20060102T150405.000Z"
	// MaxManifestBytes limits the size of a manifest that is read.
	MaxManifestBytes = 1 << 30
)

// Manifest describes a backup.
type Manifest struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"`
	// History is the cluster's history, if it has tiered storage.
	History string    `json:"history,omitempty"`
	Version string    `json:"version"` // version of the source node
	Time    time.Time `json:"time"`    // all writes acknowledged before this time are included
	Logs    []Log     `json:"logs"`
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

// Parse decodes a manifest. name appears in errors.
func Parse(name string, data []byte) (m Manifest, err error) {
	if err := json.Unmarshal(data, &m); err != nil {
		return m, fmt.Errorf("cannot parse %s: %w", name, err)
	}
	if m.Format != Format {
		return m, fmt.Errorf("%s has format %d; this version supports format %d", name, m.Format, Format)
	}
	return m, nil
}

// CleanName reports whether name is a clean relative path that stays inside its parent directory.
func CleanName(name string) bool {
	return name != "" && path.Clean(name) == name && !path.IsAbs(name) && name != ".." &&
		!strings.HasPrefix(name, "../")
}
