package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/md5"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
)

// The scripts stand in for the programs that a release runs, so that the tests compile and download nothing.
const (
	gitScript = "echo 1700000000"
	// The build with the tag "manual" writes a program that prints completions and writes a manual page.
	goScript = `for word; do [ "$last" = -o ] && out=$word; last=$word; done
case "$*" in
*"-tags manual"*) cp "$(dirname "$0")/duolog" "$out" ;;
build*) echo "$GOOS/$GOARCH $*" >"$out" ;;
esac`
	duologScript = `if [ "$1" = manual ]; then echo page >"$2/duolog.1"; else echo "$*"; fi`
)

// fakePrograms puts shell scripts first in PATH.
func fakePrograms(t *testing.T, scripts map[string]string) {
	dir := t.TempDir()
	for name, script := range scripts {
		must.OK(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
	t.Setenv("PATH", dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
}

// inSourceTree prepares a release from the root of this module.
func inSourceTree(t *testing.T) {
	t.Chdir("../..")
	fakePrograms(t, map[string]string{"git": gitScript, "go": goScript, "duolog": duologScript})
}

// runMain runs the command, and returns the files in its output directory.
func runMain(t *testing.T, args ...string) map[string][]byte {
	to := t.TempDir()
	oldArgs, oldFlags := os.Args, flag.CommandLine
	defer func() { os.Args, flag.CommandLine = oldArgs, oldFlags }()
	os.Args = append([]string{"release", "-version", "v1.2.3", "-to", to}, args...)
	flag.CommandLine = flag.NewFlagSet("release", flag.PanicOnError)
	main()
	entries, err := os.ReadDir(to)
	must.OK(t, err)
	files := map[string][]byte{}
	for _, entry := range entries {
		files[entry.Name()], err = os.ReadFile(filepath.Join(to, entry.Name()))
		must.OK(t, err)
	}
	return files
}

// untar returns the entries of a tar file, which may be compressed, and checks that directories precede their files.
func untar(t *testing.T, data []byte) map[string]file {
	t.Helper()
	var in io.Reader = bytes.NewReader(data)
	if unpacked, err := gzip.NewReader(bytes.NewReader(data)); err == nil {
		in = unpacked
	}
	files := map[string]file{}
	for archive := tar.NewReader(in); ; {
		h, err := archive.Next()
		if err == io.EOF {
			return files
		}
		must.OK(t, err)
		body, err := io.ReadAll(archive)
		must.OK(t, err)
		name := strings.TrimPrefix(h.Name, "./")
		if dir := path.Dir(path.Clean(name)); strings.Contains(dir, "/") && files[dir+"/"].mode == 0 {
			t.Errorf("%s precedes its directory", name)
		}
		files[name] = file{name, h.Mode, h.Uid, body}
	}
}

// unar returns the members of an ar archive.
func unar(t *testing.T, data []byte) map[string][]byte {
	const headerBytes = 60
	rest, ok := bytes.CutPrefix(data, []byte("!<arch>\n"))
	if !ok {
		t.Fatal("not an ar archive")
	}
	members := map[string][]byte{}
	for len(rest) > 0 {
		fields := strings.Fields(string(rest[:headerBytes]))
		size, err := strconv.Atoi(fields[5])
		must.OK(t, err)
		members[fields[0]] = rest[headerBytes : headerBytes+size]
		rest = rest[headerBytes+size+size%2:]
	}
	return members
}

func TestArtifactsAreListedAndReproducible(t *testing.T) {
	inSourceTree(t)
	// The fake binary contains its command line, which differs only in the output directory.
	fakePrograms(t, map[string]string{"go": strings.Replace(goScript, ` $*" >`, `" >`, 1), "duolog": duologScript})
	for args, want := range map[string][]string{
		"-platforms linux/arm64": {
			"duolog_1.2.3_arm64.deb", "duolog_v1.2.3_linux_arm64.tar.gz", "duolog_v1.2.3_linux_arm64_image.tar.gz",
		},
		"-platforms linux/amd64 -image": {"duolog_v1.2.3_linux_amd64_image.tar.gz"},
		"-platforms darwin/arm64,windows/amd64": {"duolog_v1.2.3_darwin_arm64.tar.gz",
			"duolog_v1.2.3_windows_amd64.zip"},
	} {
		files := runMain(t, strings.Fields(args)...)
		if got := slices.Sorted(maps.Keys(files)); !slices.Equal(got, append([]string{"SHA256SUMS"}, want...)) {
			t.Errorf("%s wrote %q, want %q", args, got, want)
		}
		for _, name := range want {
			if !bytes.Contains(files["SHA256SUMS"], fmt.Appendf(nil, "%x  %s\n", sha256.Sum256(files[name]), name)) {
				t.Errorf("%s has no correct checksum in:\n%s", name, files["SHA256SUMS"])
			}
		}
		if again := runMain(t, strings.Fields(args)...); !maps.EqualFunc(files, again, bytes.Equal) {
			t.Errorf("%s is not reproducible", args)
		}
	}
}

func TestArchivesHoldBinaryAndExtras(t *testing.T) {
	inSourceTree(t)
	files := runMain(t, "-platforms", "darwin/arm64,windows/amd64")
	darwin := untar(t, files["duolog_v1.2.3_darwin_arm64.tar.gz"])
	packed := files["duolog_v1.2.3_windows_amd64.zip"]
	windows, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	must.OK(t, err)
	for name, want := range map[string]string{
		"duolog": "-X main.version=v1.2.3", "LICENSE": "Apache", "server.properties": "listeners=",
		"completion/duolog.fish": "completion fish", "man/duolog.1": "page",
	} {
		if got := darwin["duolog_v1.2.3_darwin_arm64/"+name].body; !bytes.Contains(got, []byte(want)) {
			t.Errorf("%s for macOS is %.100q, want %q", name, got, want)
		}
		if name == "duolog" {
			name, want = "duolog.exe", "windows/amd64"
		}
		got, err := fs.ReadFile(windows, "duolog_v1.2.3_windows_amd64/"+name)
		if err != nil || !bytes.Contains(got, []byte(want)) {
			t.Errorf("%s for Windows is %.100q, %v; want %q", name, got, err, want)
		}
	}
}

func TestDebianPackageLayout(t *testing.T) {
	inSourceTree(t)
	members := unar(t, runMain(t, "-platforms", "linux/amd64")["duolog_1.2.3_amd64.deb"])
	control, data := untar(t, members["control.tar.gz"]), untar(t, members["data.tar.gz"])
	if got := control["control"].body; !bytes.Contains(got, []byte("Version: 1.2.3\nArchitecture: amd64\n")) {
		t.Errorf("the control file is:\n%s", got)
	}
	for name, mode := range map[string]int64{
		"usr/bin/duolog": 0o755, configFile: 0o644, "usr/lib/systemd/system/duolog.service": 0o644,
		"usr/share/doc/duolog/copyright": 0o644, "usr/share/man/man1/duolog.1.gz": 0o644,
		"usr/share/bash-completion/completions/duolog": 0o644, "usr/share/zsh/vendor-completions/_duolog": 0o644,
	} {
		sum := fmt.Appendf(nil, "%x  %s\n", md5.Sum(data[name].body), name)
		if data[name].mode != mode || !bytes.Contains(control["md5sums"].body, sum) {
			t.Errorf("%s has the mode %o, want %o and the checksum %s", name, data[name].mode, mode, sum)
		}
	}
}

func TestImageLayout(t *testing.T) {
	packed, err := image("duolog:test", "v1", "arm64", []byte("binary"), time.Unix(1, 0))
	must.OK(t, err)
	files := untar(t, packed)
	var manifest []struct {
		Config           string
		RepoTags, Layers []string
	}
	must.OK(t, json.Unmarshal(files["manifest.json"].body, &manifest))
	config, layer := files[manifest[0].Config].body, files[manifest[0].Layers[0]].body
	for _, want := range []string{`"architecture":"arm64"`, fmt.Sprintf("sha256:%x", sha256.Sum256(layer))} {
		if !bytes.Contains(config, []byte(want)) {
			t.Errorf("the configuration lacks %s: %s", want, config)
		}
	}
	root := untar(t, layer)
	if string(root["duolog"].body) != "binary" || root["data/"].owner != nonrootUID || root["tmp/"].mode != 0o1777 {
		t.Errorf("the layer is %+v", root)
	}
}

func TestFailedStepsAreNamed(t *testing.T) {
	for _, test := range []struct {
		program, script, platform string
		imageOnly                 bool
		want                      string
	}{
		{"git", "exit 1", "linux/amd64", true, "reading the commit time"},
		{"go", "echo broken; exit 1", "linux/amd64", true, "build for linux/amd64: exit status 1\nbroken"},
		{"go", "echo broken; exit 1", "linux/amd64", false, "build: exit status 1\nbroken"},
		{"git", gitScript, "linux", true, `"linux" is not of the form OS/ARCH`},
	} {
		t.Run(test.want, func(t *testing.T) {
			inSourceTree(t)
			fakePrograms(t, map[string]string{test.program: test.script})
			err := (&release{to: t.TempDir()}).run([]string{test.platform}, test.imageOnly, false)
			if !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestImportMustKeepClientVersions(t *testing.T) {
	for _, test := range []struct{ modules, status, want string }{
		{pinned, "0", "<nil>"},
		{pinned, "1", "go test ."},
		{"github.com/IBM/sarama v1.99.0", "0", "changes the clients"},
		{pinned + "\ngithub.com/apache/rocketmq-client-go/v2 v2.1.2", "0", "changes the clients"},
	} {
		fakePrograms(t, map[string]string{"go": fmt.Sprintf(
			"case $1 in mod) test -f go.mod ;; list) echo '%s' ;; test) exit %s ;; esac", test.modules, test.status)})
		if err := tryImport(); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
