package config

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	display "github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// A Setting is one configuration option of a node. It is set by a file, the environment, a flag of `duolog start` or,
// unless it is static, at runtime. The table in settings_table.go lists their sections and drives their parsing,
// validation, display and documentation.
type Setting struct {
	Name           string // Kafka's name, if Kafka has the setting
	Doc            string // description
	Unit           string // of a number: ms, min, bytes, %
	Choices        []string
	Min            int64 // range of a number
	Max            int64
	AllowUnlimited bool // -1 means unlimited, and lower values are treated as -1, as in Kafka
	Capped         bool // values above Max are capped: Kafka configs use them to mean unlimited
	Static         bool // read at startup: a change takes effect after a restart instead of immediately
	PerNode        bool // differs from node to node
	PerListener    bool // listener.name.NAME.<setting> overrides it for one listener
	Aliases        []Alias

	field field
}

// Alias is another name of a setting: an older Kafka name, or RocketMQ's.
type Alias struct {
	Name        string
	Scale       int64             // setting units per alias unit; 0 means 1
	ChoiceNames map[string]string // maps the alias's values to the setting's choices
	// Yields lists the names that take precedence if both are set to different values, as in Kafka: finer units and
	// newer names.
	Yields []string
	// read converts the alias's value if it has a different form than the setting's. o provides the file system.
	read func(o *Options, text string) (string, error)
}

// matches reports whether name is this alias. A * in the alias is a wildcard.
func (a *Alias) matches(name string) bool {
	before, behind, any := strings.Cut(strings.ToLower(a.Name), "*")
	if !any {
		return strings.EqualFold(a.Name, name)
	}
	folded := strings.ToLower(name)
	return len(folded) > len(before)+len(behind) && strings.HasPrefix(folded, before) &&
		strings.HasSuffix(folded, behind)
}

// format converts a value of the setting to the alias's form. It returns false if the alias cannot express the value,
// such as 90 minutes in hours.
func (a *Alias) format(value string) (string, bool) {
	for word, choice := range a.ChoiceNames {
		if choice == value {
			return word, true
		}
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if a.Scale <= 1 || err != nil || n <= 0 {
		return value, true
	}
	return strconv.FormatInt(n/a.Scale, 10), n%a.Scale == 0
}

// Section is a titled section of the settings table.
type Section struct {
	Title    string
	Settings []Setting
}

// Settings returns the table of all settings.
func Settings() []Section { return sections }

// AllSettings yields every setting in table order, which is also the order in which they are applied.
func AllSettings(yield func(*Setting) bool) {
	for i := range sections {
		for j := range sections[i].Settings {
			if !yield(&sections[i].Settings[j]) {
				return
			}
		}
	}
}

// FindSetting finds a setting by any of its names, ignoring case. The alias is nil for the canonical name.
func FindSetting(name string) (*Setting, *Alias, bool) {
	for s := range AllSettings {
		if strings.EqualFold(s.Name, name) {
			return s, nil, true
		}
		for i := range s.Aliases {
			if s.Aliases[i].matches(name) {
				return s, &s.Aliases[i], true
			}
		}
	}
	return nil, nil, false
}

// mustFind returns the setting with a name that is known to be in the table.
func mustFind(name string) *Setting {
	s, _, _ := FindSetting(name)
	return s
}

// Get returns the value of a setting in the table as text.
func (o *Options) Get(name string) string { return mustFind(name).Of(o) }

// SettingNames returns the names and aliases of all settings.
func SettingNames() []string {
	var names []string
	for s := range AllSettings {
		names = append(append(names, s.Name), s.OtherNames()...)
	}
	return names
}

// NearestSetting returns the setting name closest to name, or "" if none is close.
func NearestSetting(name string) string { return Nearest(name, SettingNames()) }

// Nearest returns the candidate closest to name, ignoring case, or "" if none is close.
func Nearest(name string, candidates []string) string {
	written := map[string]string{}
	folded := make([]string, len(candidates))
	for i, c := range candidates {
		folded[i] = strings.ToLower(c)
		written[folded[i]] = c
	}
	nearest, _ := image.NearestWithin(len(name)/2, strings.ToLower(name), slices.Values(folded))
	return written[nearest]
}

// Type is the type of the setting's value.
func (s *Setting) Type() controller.ConfigType {
	if t := s.field.kind; t != controller.TypeLong || s.Max > math.MaxInt32 {
		return t
	}
	return controller.TypeInt
}

// Of returns the setting's value in o as text.
func (s *Setting) Of(o *Options) string { return s.field.get(o) }

// Redact hides the value of a password setting, and the secrets in a URL.
func (s *Setting) Redact(value string) string {
	if value != "" && s.Type() == controller.TypePassword {
		return display.Hidden
	}
	return display.RedactURL(value)
}

// Default returns the default value.
func (s *Setting) Default() string {
	o := Options{}.WithDefaults()
	return s.field.get(&o)
}

// Range describes the allowed values.
func (s *Setting) Range() string {
	switch s.Type() {
	case controller.TypeBoolean:
		return "true, false"
	case controller.TypeInt, controller.TypeLong:
		if s.Max >= MaxRetentionMs {
			return strings.TrimSpace(fmt.Sprintf("at least %d %s", s.Min, s.Unit))
		}
		numbers := strings.TrimSpace(fmt.Sprintf("%d to %d %s", s.Min, s.Max, s.Unit))
		if s.Capped {
			numbers += "; larger values are capped"
		}
		return numbers
	case controller.TypeDouble:
		return "0 to 1"
	}
	if len(s.Choices) > 0 && s.Choices[len(s.Choices)-1] == "" {
		return strings.Join(s.Choices, ", ") + "empty"
	}
	return cmp.Or(strings.Join(s.Choices, ", "), "string")
}

// TakesEffect describes when a change takes effect.
func (s *Setting) TakesEffect() string {
	if s.Static {
		return "after a restart"
	}
	return "immediately"
}

// OtherNames returns the setting's Kafka and RocketMQ aliases.
func (s *Setting) OtherNames() []string {
	var names []string
	for _, a := range s.Aliases {
		names = append(names, a.Name)
	}
	return names
}

// Check validates a value and returns its canonical form. by is the alias under which it was given, or nil.
func (s *Setting) Check(text string, by *Alias) (string, error) {
	text = strings.TrimSpace(text)
	if !isText(text) {
		return "", fmt.Errorf("%q is not valid UTF-8", text)
	}
	switch s.Type() {
	case controller.TypeBoolean:
		return checkBool(text)
	case controller.TypeInt, controller.TypeLong:
		return s.checkNumber(text, by)
	case controller.TypeDouble:
		return checkFraction(text)
	case controller.TypeList:
		if len(s.Choices) > 0 { // the order of the items is irrelevant
			text = sortedList(text)
		}
	}
	if by != nil && by.ChoiceNames[strings.ToUpper(text)] != "" {
		text = by.ChoiceNames[strings.ToUpper(text)]
	}
	if len(s.Choices) == 0 {
		return text, nil
	}
	i := slices.IndexFunc(s.Choices, func(choice string) bool { return strings.EqualFold(choice, text) })
	if i < 0 {
		return "", fmt.Errorf("%q is not allowed; allowed values: %s", text, s.Range())
	}
	return s.Choices[i], nil
}

// isText reports whether a value is valid UTF-8 without U+FFFD, which replaces a client's invalid bytes in transit.
func isText(value string) bool {
	return utf8.ValidString(value) && !strings.ContainsRune(value, utf8.RuneError)
}

// checkBool also accepts the common YAML spellings of true and false.
func checkBool(text string) (string, error) {
	text = strings.ToLower(text)
	switch text {
	case "yes", "y", "on", "enable", "enabled":
		return "true", nil
	case "no", "n", "off", "disable", "disabled":
		return "false", nil
	}
	b, err := strconv.ParseBool(text)
	if err != nil {
		return "", fmt.Errorf("%q is neither true nor false", text)
	}
	return strconv.FormatBool(b), nil
}

// parseInteger accepts 604800000, 604_800_000, and 6.048e+08 from tools that have only floating-point numbers. Such
// tools cannot represent MaxInt64 and write 2^63 instead.
func parseInteger(text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err == nil {
		return n, nil
	}
	if n, err = strconv.ParseInt(text, 0, 64); err == nil {
		return n, nil
	}
	f, err := strconv.ParseFloat(text, 64)
	switch {
	case f == 1<<63 || err == nil && f == math.MaxFloat64: // Kafka's values for unlimited
		return math.MaxInt64, nil
	case err != nil || f != math.Trunc(f) || math.Abs(f) > 1<<63:
		return 0, fmt.Errorf("%q is not an integer", text)
	}
	return int64(f), nil
}

func checkFraction(text string) (string, error) {
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || !(f >= 0 && f <= 1) {
		return "", fmt.Errorf("%q is not a number from 0 to 1", text)
	}
	return strconv.FormatFloat(f, 'g', -1, 64), nil
}

func sortedList(text string) string {
	items := strings.Split(text, ",")
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	slices.Sort(items)
	return strings.Join(items, ",")
}

func (s *Setting) checkNumber(text string, by *Alias) (string, error) {
	n, err := parseInteger(text)
	if err != nil {
		return "", err
	}
	scale := int64(1)
	if by != nil {
		scale = max(by.Scale, 1)
	}
	if n > math.MaxInt64/scale {
		if s.Capped {
			return strconv.FormatInt(s.Max, 10), nil
		}
		return "", fmt.Errorf("%q is too large", text)
	}
	if n > 0 {
		n *= scale // negative values are markers and are not scaled
	}
	if s.Capped {
		n = min(n, s.Max)
	}
	if s.AllowUnlimited {
		n = max(n, -1)
	}
	if n < s.Min || n > s.Max {
		return "", fmt.Errorf("%d is not allowed; allowed values: %s", n, s.Range())
	}
	return strconv.FormatInt(n, 10), nil
}

// readBrokerID parses broker.id. The value -1, used by container images for Kafka with ZooKeeper, selects the default
// id.
func readBrokerID(_ *Options, text string) (string, error) {
	if strings.TrimSpace(text) == "-1" {
		return strconv.Itoa(int(Options{}.WithDefaults().NodeID)), nil
	}
	return text, nil
}

// RocketMQSettings returns the settings for RocketMQ's tools, under their own names and their RocketMQ aliases.
// RocketMQ aliases are those without dots.
func (o *Options) RocketMQSettings() map[string]string {
	table := map[string]string{}
	for setting := range AllSettings {
		value := setting.Redact(setting.Of(o))
		table[setting.Name] = value
		for i := range setting.Aliases {
			if a := &setting.Aliases[i]; !strings.Contains(a.Name, ".") {
				if word, ok := a.format(value); ok {
					table[a.Name] = word
				}
			}
		}
	}
	return table
}
