package main

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/buildinfo"
)

// allPlatforms lists the release platforms.
const allPlatforms = "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64,windows/amd64,windows/arm64"

// release holds the state of one release build.
type release struct {
	version string
	to      string
	image   string // image name
	profile string // for go build -pgo
	at      time.Time
	sums    []string
}

func main() {
	r := &release{}
	platforms := flag.String("platforms", allPlatforms, "comma-separated list of OS/ARCH")
	imageOnly := flag.Bool("image", false, "build only the image")
	try := flag.Bool("try", false,
		"build the package for this machine, install and test it in an empty root, then test importing package duolog")
	flag.StringVar(&r.version, "version", buildinfo.Version, "version that the binaries report")
	flag.StringVar(&r.to, "to", "bin/release", "output directory")
	flag.StringVar(&r.image, "name", "duolog:latest", "image name")
	flag.StringVar(&r.profile, "pgo", "cmd/duolog/cpu.pprof", `profile for profile-guided optimisation, or "off"`)
	flag.Parse()
	err := r.run(strings.Split(*platforms, ","), *imageOnly, *try)
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func (r *release) run(platforms []string, imageOnly, try bool) error {
	out, err := exec.Command("git", "log", "-1", "--format=%ct").Output()
	if err != nil {
		return fmt.Errorf("reading the commit time: %w", err)
	}
	seconds, err := strconv.ParseInt(strings.TrimSpace(string(out)), 10, 64)
	if err != nil {
		return err
	}
	r.at = time.Unix(seconds, 0)
	if err := os.RemoveAll(r.to); err != nil {
		return err
	}
	if err := os.MkdirAll(r.to, 0o755); err != nil {
		return err
	}
	if try {
		platforms = []string{"linux/" + runtime.GOARCH}
	}
	var extras []file
	if !imageOnly {
		if extras, err = r.extras(); err != nil {
			return err
		}
	}
	for _, p := range platforms {
		system, processor, ok := strings.Cut(p, "/")
		if !ok {
			return fmt.Errorf("%q is not of the form OS/ARCH", p)
		}
		binary, err := r.build(system, processor)
		if err != nil {
			return err
		}
		if err := r.pack(system, processor, binary, extras, imageOnly); err != nil {
			return err
		}
	}
	if err := r.write("SHA256SUMS", []byte(strings.Join(r.sums, ""))); err != nil || !try {
		return err
	}
	if err := r.try(); err != nil {
		return err
	}
	return tryImport()
}

// noWorkspace makes a go command use only this module, with the versions in its go.mod.
const noWorkspace = "GOWORK=off"

// build compiles the binary for a platform.
func (r *release) build(system, processor string) ([]byte, error) {
	name := filepath.Join(r.to, "duolog.building")
	defer func() { _ = os.Remove(name) }() // the archives contain a copy
	c := exec.Command("go", "build", "-trimpath", "-pgo", r.profile, "-ldflags",
		"-s -w -X main.version="+r.version, "-o", name, "./cmd/duolog")
	c.Env = append(os.Environ(), noWorkspace, "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+processor)
	if out, err := c.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build for %s/%s: %w\n%s", system, processor, err, out)
	}
	return os.ReadFile(name)
}

// pack writes all artifacts for a platform.
func (r *release) pack(system, processor string, binary []byte, extras []file, imageOnly bool) error {
	base := fmt.Sprintf("duolog_%s_%s_%s", r.version, system, processor)
	if system == "linux" {
		packed, err := image(r.image, r.version, processor, binary, r.at)
		if err != nil {
			return err
		}
		if err := r.write(base+"_image.tar.gz", packed); err != nil || imageOnly {
			return err
		}
		if packed, err = debian(r.version, processor, installed(binary, extras), r.at); err != nil {
			return err
		}
		if err := r.write(fmt.Sprintf("duolog_%s_%s.deb", debianVersion(r.version, r.at), processor),
			packed); err != nil {
			return err
		}
	}
	if system == "windows" {
		packed, err := r.zip(base+"/", append([]file{executable("duolog.exe", binary)}, extras...))
		if err != nil {
			return err
		}
		return r.write(base+".zip", packed)
	}
	packed, err := tarGz(base+"/", append([]file{executable("duolog", binary)}, extras...), r.at)
	if err != nil {
		return err
	}
	return r.write(base+".tar.gz", packed)
}

func (r *release) write(name string, body []byte) error {
	if name != "SHA256SUMS" {
		r.sums = append(r.sums, fmt.Sprintf("%x  %s\n", sha256.Sum256(body), name))
	}
	fmt.Printf("%8d KB  %s\n", len(body)>>10, filepath.Join(r.to, name))
	return os.WriteFile(filepath.Join(r.to, name), body, 0o644)
}

func (r *release) zip(prefix string, files []file) ([]byte, error) {
	var b bytes.Buffer
	out := zip.NewWriter(&b)
	for _, f := range files {
		h := &zip.FileHeader{Name: prefix + f.name, Method: zip.Deflate, Modified: r.at.UTC()}
		h.SetMode(os.FileMode(f.mode))
		w, err := out.CreateHeader(h)
		if err == nil {
			_, err = w.Write(f.body)
		}
		if err != nil {
			return nil, err
		}
	}
	err := out.Close()
	return b.Bytes(), err
}

// extras returns the files shipped with the binary: license, README, example configuration, shell completions and man
// pages.
func (r *release) extras() ([]file, error) {
	dir, err := os.MkdirTemp("", "duolog-release-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // a leftover directory is harmless
	tool := filepath.Join(dir, "duolog")
	build := exec.Command("go", "build", "-tags", "manual", "-o", tool, "./cmd/duolog")
	build.Env = append(os.Environ(), noWorkspace)
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build: %w\n%s", err, out)
	}
	var files []file
	for name, source := range map[string]string{"LICENSE": "LICENSE", "README.md": "README.md",
		"server.properties": "cmd/release/server.properties"} {
		f, err := fromDisk(name, source)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		script, err := exec.Command(tool, "completion", shell).Output()
		if err != nil {
			return nil, fmt.Errorf("completion for %s: %w", shell, err)
		}
		files = append(files, plain("completion/duolog."+shell, script))
	}
	pages := filepath.Join(dir, "man")
	if err := os.Mkdir(pages, 0o755); err != nil {
		return nil, err
	}
	if out, err := exec.Command(tool, "manual", pages).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("manual pages: %w\n%s", err, out)
	}
	entries, err := os.ReadDir(pages)
	for _, e := range entries {
		f, failed := fromDisk("man/"+e.Name(), filepath.Join(pages, e.Name()))
		files = append(files, f)
		err = errors.Join(err, failed)
	}
	slices.SortFunc(files, func(a, b file) int { return strings.Compare(a.name, b.name) })
	return files, err
}

// installed returns the binary and the extras at their paths in a Debian package.
func installed(binary []byte, extras []file) []file {
	files := []file{executable("usr/bin/duolog", binary)}
	for _, f := range extras {
		switch dir, base := filepath.Split(f.name); {
		case f.name == "LICENSE":
			f.name = "usr/share/doc/duolog/copyright"
		case f.name == "README.md":
			f.name = "usr/share/doc/duolog/README.md"
		case f.name == "server.properties":
			f.name = configFile
		case dir == "man/":
			f.name, f.body = "usr/share/man/man1/"+base+".gz", gzipped(f.body)
		case base == "duolog.bash":
			f.name = "usr/share/bash-completion/completions/duolog"
		case base == "duolog.zsh":
			f.name = "usr/share/zsh/vendor-completions/_duolog"
		case base == "duolog.fish":
			f.name = "usr/share/fish/vendor_completions.d/duolog.fish"
		default:
			continue // not installed on Debian
		}
		files = append(files, f)
	}
	return append(files, plain("usr/lib/systemd/system/duolog.service", unit))
}

func gzipped(body []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(body) // writes to a bytes.Buffer cannot fail
	_ = w.Close()
	return b.Bytes()
}
