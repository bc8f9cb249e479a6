package httpserver

import (
	"errors"
	"net"
	"path"
	"strings"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/vfs"
)

// httpFile is the file in the data directory that holds the running node's HTTP address. `duolog health` knows the
// directory, but not which port was free.
const httpFile = "http.address"

// maxAddressBytes limits how much of httpFile is read.
const maxAddressBytes = 512

// writeHTTPFile writes httpFile, or removes a stale one. A failure is not fatal.
func (s *Server) writeHTTPFile() {
	d := s.listeners.First(config.HTTP)
	if d == nil {
		s.removeHTTPFile()
		return
	}
	f, err := s.opts.FS.Create(path.Join(s.opts.DataDir, httpFile))
	if err == nil {
		_, err = f.WriteAt([]byte(d.LocalURL(d.BoundPort())+"\n"), 0)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		s.log.Warn("cannot write the HTTP address file; duolog health will need --http", "err", err)
	}
}

func (s *Server) removeHTTPFile() {
	_ = s.opts.FS.Remove(path.Join(s.opts.DataDir, httpFile)) // a stale file is harmless
}

// Address returns the HTTP address recorded by the node that runs in a data directory.
func Address(fs vfs.FS, dir string) (string, bool) {
	text, err := vfs.ReadFile(fs, path.Join(dir, httpFile), maxAddressBytes)
	if err != nil {
		return "", false
	}
	address := strings.TrimSpace(string(text))
	_, _, err = net.SplitHostPort(strings.TrimPrefix(address, "https://"))
	return address, err == nil
}
