package main

import (
	"bytes"
	"crypto/md5"
	_ "embed"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// A Debian package is an ar archive of three files: the format version, the control tar and the data tar. This package
// has no maintainer scripts, so it can be installed without a shell; the systemd unit creates the user and the data
// directory.

const configFile = "etc/duolog/server.properties"

//go:embed duolog.service
var unit []byte

// debian builds a package that installs files.
func debian(version, arch string, files []file, at time.Time) ([]byte, error) {
	size, sums := 0, ""
	for _, f := range files {
		size += len(f.body)
		sums += fmt.Sprintf("%x  %s\n", md5.Sum(f.body), f.name)
	}
	control, err := tarGz("./", []file{
		plain("control", fmt.Appendf(nil, `Package: duolog
Version: %s
Architecture: %s
Maintainer: the authors of duolog <maintainers@duolog.invalid>
Installed-Size: %d
Section: net
Priority: optional
Description: message broker for Kafka clients and RocketMQ clients
 Clients of both write to and read from the same topics, each by its own
 protocol. One static binary with its command line tools.
`, debianVersion(version, at), arch, size/1024+1)),
		plain("md5sums", []byte(sums)),
		plain("conffiles", []byte("/"+configFile+"\n")),
	}, at)
	if err != nil {
		return nil, err
	}
	data, err := tarGz("./", files, at)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	b.WriteString("!<arch>\n")
	for _, member := range []file{plain("debian-binary", []byte("2.0\n")), plain("control.tar.gz", control),
		plain("data.tar.gz", data)} {
		fmt.Fprintf(&b, "%-16s%-12d%-6d%-6d%-8o%-10d`\n", member.name, at.Unix(), 0, 0, 0o100644, len(member.body))
		b.Write(member.body)
		if len(member.body)%2 == 1 {
			b.WriteByte('\n')
		}
	}
	return b.Bytes(), nil
}

var notInVersions = regexp.MustCompile(`[^0-9A-Za-z.+~]+`)

// debianVersion converts a version to Debian's format, which starts with a digit. Unnumbered versions sort before all
// numbered ones, and by time among themselves.
func debianVersion(version string, at time.Time) string {
	version = notInVersions.ReplaceAllString(strings.TrimPrefix(version, "v"), "+")
	if !numbered.MatchString(version) {
		version = at.UTC().Format("0~20060102.1504+") + version
	}
	return version
}

var numbered = regexp.MustCompile(`^[0-9]+\.[0-9]`)
