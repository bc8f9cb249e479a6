package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path"
	"strings"
	"time"
)

// file is a file in a package.
type file struct {
	name  string // no leading slash; a trailing slash marks a directory
	mode  int64
	owner int // user and group
	body  []byte
}

func executable(name string, body []byte) file { return file{name: name, mode: 0o755, body: body} }
func plain(name string, body []byte) file      { return file{name: name, mode: 0o644, body: body} }

// fromDisk reads a file from the source tree.
func fromDisk(name, source string) (file, error) {
	body, err := os.ReadFile(source)
	return plain(name, body), err
}

// writeTar writes files, each preceded by its parent directories. prefix is prepended to all names.
func writeTar(w io.Writer, prefix string, files []file, at time.Time) error {
	out, made := tar.NewWriter(w), map[string]bool{}
	write := func(f file) error {
		h := &tar.Header{
			Name: prefix + f.name, Mode: f.mode, Uid: f.owner, Gid: f.owner, Size: int64(len(f.body)), ModTime: at,
			Format: tar.FormatGNU,
		}
		if strings.HasSuffix(f.name, "/") {
			h.Typeflag = tar.TypeDir
		}
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		_, err := out.Write(f.body)
		return err
	}
	var parents func(name string) error
	parents = func(name string) error {
		dir := path.Dir(strings.TrimSuffix(name, "/")) + "/"
		if dir == "./" || made[dir] {
			return nil
		}
		made[dir] = true
		if err := parents(dir); err != nil {
			return err
		}
		return write(file{name: dir, mode: 0o755})
	}
	for _, f := range files {
		if strings.HasSuffix(f.name, "/") {
			made[f.name] = true
		}
		if err := parents(f.name); err != nil {
			return err
		}
		if err := write(f); err != nil {
			return err
		}
	}
	return out.Close()
}

// tarGz is writeTar, compressed.
func tarGz(prefix string, files []file, at time.Time) ([]byte, error) {
	var b bytes.Buffer
	packed := gzip.NewWriter(&b)
	if err := writeTar(packed, prefix, files, at); err != nil {
		return nil, err
	}
	err := packed.Close()
	return b.Bytes(), err
}
