// Package settings reads a node's settings from a file, the environment and flags into a config.Options, and reloads
// the file while the node runs. Package broker/config defines and validates the settings.
package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"regexp"
	"runtime"
	"strings"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/charset"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/controller"
)

// settingFlag exposes a setting as a flag of `duolog start`. It stores the raw text, which is validated when all
// sources are merged.
type settingFlag struct {
	setting *config.Setting
	text    string
}

func (f *settingFlag) String() string { return f.text }

func (f *settingFlag) Set(text string) error {
	f.text = text
	return nil
}

// Type returns the value placeholder shown in help.
func (f *settingFlag) Type() string {
	switch f.setting.Type() {
	case controller.TypeBoolean:
		return "bool"
	case controller.TypeInt, controller.TypeLong:
		return cmp.Or(f.setting.Unit, "number")
	}
	return cmp.Or(strings.Join(f.setting.Choices, "|"), "text")
}

// flagName is a setting's name on the command line.
func flagName(s *config.Setting) string { return strings.ReplaceAll(s.Name, ".", "-") }

// AddFlags adds a flag for every setting.
func AddFlags(flags *pflag.FlagSet) {
	flags.String("config", "", "configuration file: server.properties, broker.conf, or .yaml, .toml, .json")
	for _, section := range config.Settings() {
		for i := range section.Settings {
			s := &section.Settings[i]
			f := flags.VarPF(&settingFlag{s, s.Default()}, flagName(s), "", s.Doc)
			if s.Type() == controller.TypeBoolean {
				f.NoOptDefVal = "true"
			}
		}
	}
}

// mountedVariable names a configuration file that is used, if it exists, when none is specified. All other sources take
// precedence over it, as in Kafka's images.
const mountedVariable = fallbackPrefix + "CONFIG"

// MountedFile returns the configuration file named by mountedVariable, or "" if there is none.
func MountedFile(environ []string) string {
	for _, e := range environ {
		if name, ok := strings.CutPrefix(e, mountedVariable+"="); ok && name != "" {
			if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
				return name
			}
		}
	}
	return ""
}

// Load merges a node's settings from a file (if name is set), the environment and flags. environ has the format
// of os.Environ.
func Load(name string, file []byte, flags *pflag.FlagSet, environ []string) (o config.Options, err error) {
	given, err := readEnvironment(environ)
	if err != nil {
		return o, err
	}
	var notes []config.Note
	if name != "" {
		assignments, err := parseSettings(name, file)
		if err != nil {
			return o, err
		}
		isMounted := name == MountedFile(environ)
		if len(assignments) == 0 {
			empty := fmt.Errorf("configuration file %s contains no settings", name)
			if !isMounted { // the user has named it
				return o, empty
			}
			notes = append(notes, config.Note{Level: slog.LevelWarn, Text: empty.Error()})
		}
		var inFile []config.GivenSetting
		for _, a := range assignments {
			inFile = append(inFile,
				config.GivenSetting{Name: a.Key, Value: a.Value, Source: name + input.AtLine(a.Line),
					Fallback: isMounted})
		}
		if isMounted {
			given = append(given, inFile...) // overrides only the image's own defaults
		} else {
			given = append(inFile, given...)
		}
	}
	flags.Visit(func(f *pflag.Flag) {
		if s, ok := f.Value.(*settingFlag); ok {
			given = append(given, config.GivenSetting{Name: s.setting.Name, Value: s.text, Source: "flag --" + f.Name})
		}
	})
	for i := range given {
		if given[i], err = normalizeSetting(given[i]); err != nil {
			return o, err
		}
		if commented.MatchString(given[i].Value) {
			notes = append(notes, config.Note{Level: slog.LevelWarn, Text: fmt.Sprintf(
				"%s, %s: value %q appears to contain a comment; comments must be on their own line", given[i].Name,
				given[i].Source, redactedValue(given[i]))})
		}
	}
	for _, e := range environ {
		if tz, ok := strings.CutPrefix(e, "TZ="); ok && units.CheckZone(tz) != nil {
			notes = append(notes, config.Note{
				Level: slog.LevelWarn,
				Text:  fmt.Sprintf("TZ=%q is not a time zone name such as Asia/Shanghai; logging in UTC", tz),
			})
		}
	}
	o, err = config.MergeSettings(given)
	o.Notes = append(notes, o.Notes...)
	o.Cluster.NewID = newClusterID(environ)
	return o, err
}

// redactedValue returns a setting's value for use in a message.
func redactedValue(a config.GivenSetting) string {
	if s, _, ok := config.FindSetting(a.Name); ok {
		return s.Redact(a.Value)
	}
	return text.RedactURL(a.Value)
}

// commented matches a trailing comment, which .properties files treat as part of the value.
var commented = regexp.MustCompile(`\s[#;]\s`)

// normalizeSetting strips surrounding whitespace and quotes, and rejects invalid UTF-8 and Windows paths.
func normalizeSetting(a config.GivenSetting) (config.GivenSetting, error) {
	a.Name, a.Value = strings.TrimSpace(a.Name), input.Unquoted(strings.TrimSpace(a.Value))
	for _, text := range []string{a.Name, a.Value} {
		if !utf8.ValidString(text) || strings.Contains(text, charset.Replacement) {
			return a, fmt.Errorf("%s, %s: %q is not valid UTF-8; use UTF-8 encoding", a.Name, a.Source,
				strings.ToValidUTF8(redactedValue(config.GivenSetting{Name: a.Name, Value: text}), charset.Replacement))
		}
	}
	if s, _, ok := config.FindSetting(a.Name); ok && runtime.GOOS != "windows" && namesFile(s.Name) &&
		windowsPath.MatchString(a.Value) {
		if _, err := os.Stat(a.Value); err != nil {
			return a, fmt.Errorf(
				"%s, %s: %q is a Windows path, but the node runs on %s; use a local path such as /var/lib/duolog",
				a.Name, a.Source, a.Value, runtime.GOOS)
		}
	}
	if number, err := units.PlainNumber(a.Name, a.Value); err == nil { // otherwise the setting reports its own format
		a.Value = number
	}
	return a, nil
}

// windowsPath matches a drive letter. The backslashes may be missing, because .properties files treat them as escapes.
var windowsPath = regexp.MustCompile(`^[A-Za-z]:`)

func namesFile(setting string) bool {
	return setting == "data.dir" || strings.HasSuffix(setting, ".location")
}
