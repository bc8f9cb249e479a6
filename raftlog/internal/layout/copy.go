package layout

import "github.com/duolog/duolog/raftlog/internal/entry"

// Copy is a point-in-time copy of a log. Its files are retained until they have not been read for ten minutes.
type Copy struct {
	ID string `json:"id"` // for Log.ReadCopy
	// Source identifies the origin of the files. Between copies with the same Source, log files with the same name and
	// length are identical, and a shorter file is a prefix of the longer one.
	Source string       `json:"source"`
	Index  entry.Index  `json:"index"` // index of the last entry
	Time   int64        `json:"time"`  // log time of that entry, in ms
	Files  []CopiedFile `json:"files"`
}

// CopiedFile is one file of a copy, named by its path in a replica directory.
type CopiedFile struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
	Text  []byte `json:"text,omitempty"` // the whole content; if nil, use Log.ReadCopy
}
