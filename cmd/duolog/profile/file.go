package profile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/shell"
)

// None is the profile name that selects no profile.
const None = "none"

// File is the file that holds a user's profiles.
type File struct {
	Current  string             `yaml:"current,omitempty"`
	Profiles map[string]Options `yaml:"profiles"`

	Path    string
	exposed bool // other users have access to the file
}

var (
	yamlLine      = regexp.MustCompile(`line \d+`)
	yamlUnknown   = regexp.MustCompile(`(line \d+): field ([\w-]+) not found`)
	yamlDuplicate = regexp.MustCompile(`(line \d+): mapping key "([\w.@-]+)" already defined`)
)

// describeYAMLError returns the position and cause of an error. The parser's message may quote a password.
func describeYAMLError(err error) string {
	if found := yamlUnknown.FindStringSubmatch(err.Error()); found != nil {
		return fmt.Sprintf("%s: unknown field %q; the file has current and profiles", found[1], found[2])
	}
	if found := yamlDuplicate.FindStringSubmatch(err.Error()); found != nil {
		return fmt.Sprintf("%s: duplicate field %q", found[1], found[2])
	}
	return cmp.Or(yamlLine.FindString(err.Error()), "an unknown line")
}

// ReadFile reads the user's profiles. Without a file or a home directory there are none.
func ReadFile() (*File, error) {
	f := &File{Profiles: map[string]Options{}}
	dir := os.Getenv("XDG_CONFIG_HOME") // on every platform
	if dir == "" {
		dir, _ = os.UserConfigDir()
		if dir == "" {
			return f, nil
		}
	}
	f.Path = filepath.Join(dir, "duolog", "profiles.yaml")
	info, err := os.Stat(f.Path)
	if err != nil { // also an inaccessible home directory, as after su or in a container
		return f, nil
	}
	f.exposed = runtime.GOOS != "windows" && info.Mode().Perm()&0o077 != 0
	content, err := input.ReadText(nil, f.Path, input.MaxFileBytes, "a file of profiles")
	if err != nil && !errors.Is(err, input.ErrEmpty) {
		return nil, err
	}
	decoder := yaml.NewDecoder(strings.NewReader(content))
	decoder.KnownFields(true)
	if err := decoder.Decode(f); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: invalid profiles at %s", f.Path, describeYAMLError(err))
	}
	var next yaml.Node
	if err := decoder.Decode(&next); !errors.Is(err, io.EOF) && (err != nil || !input.IsEmptyNode(next.Content[0])) {
		return nil, fmt.Errorf("%s: multiple YAML documents are not supported", f.Path)
	}
	if f.Profiles == nil {
		f.Profiles = map[string]Options{}
	}
	return f, nil
}

// Get returns a profile's options.
func (f *File) Get(name string) (Options, error) {
	o, ok := f.Profiles[name]
	if !ok {
		known := "create it with duolog profile set " + shell.Operands(name) + " --bootstrap HOST:PORT"
		if len(f.Profiles) > 0 {
			known = "available profiles: " + strings.Join(slices.Sorted(maps.Keys(f.Profiles)), ", ")
		}
		return nil, output.Reword(fmt.Sprintf("profile %q does not exist; %s", name, known), admin.ErrNotFound)
	}
	for option := range o {
		if !slices.Contains(OptionNames, option) {
			// The name is not shown, because a missing space turns "login-password:secret" into a name.
			return nil, fmt.Errorf("%s: profile %q has an unknown option; valid options: %s", f.Path, name,
				strings.Join(OptionNames, ", "))
		}
	}
	return o, o.normalize(func(option string) string { return fmt.Sprintf("%s of profile %q", option, name) })
}

// Write replaces the file with one that only its owner can read.
func (f *File) Write() error {
	if f.Path == "" {
		return errors.New("cannot locate the configuration directory; set HOME or XDG_CONFIG_HOME")
	}
	var content bytes.Buffer
	encoder := yaml.NewEncoder(&content)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(f), encoder.Close(), os.MkdirAll(filepath.Dir(f.Path), 0o700)); err != nil {
		return err
	}
	target, err := filepath.EvalSymlinks(f.Path) // keep a link into a dotfiles directory
	if errors.Is(err, fs.ErrNotExist) {
		target, err = f.Path, nil
	}
	if err != nil {
		return err
	}
	return input.ReplaceFile(target, content.Bytes(), 0o600)
}

// FromFile returns the options of the named profile, or of the current one if name is empty.
func FromFile(name string) (Options, error) {
	if name == None {
		return nil, nil
	}
	f, err := ReadFile()
	if err != nil {
		return nil, err
	}
	name = cmp.Or(name, f.Current)
	if name == "" {
		return nil, nil
	}
	o, err := f.Get(name)
	if err == nil && f.exposed && o[PasswordOption] != "" {
		return nil, fmt.Errorf("%s contains a password, but other users have access to it; run chmod 600 on it", f.Path)
	}
	return o, err
}

// InUse returns the name of the profile that commands use without --profile.
func (f *File) InUse() string { return cmp.Or(os.Getenv(Variable), f.Current, None) }
