package broker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// A Setting is one configuration option of a node. It is set by a file, the environment, a flag of `duolog start` or,
// unless it is static, at runtime. The table in settings_table.go lists all settings and drives their parsing,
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

// A field binds a setting to its value in Options.
type field interface {
	kind() controller.ConfigType
	get(o *Options) string
	// set stores a value that has passed Setting.Check. It fails if the value conflicts with other options.
	set(o *Options, text string) error
}

// Settings returns the table of all settings.
func Settings() []Section { return sections }

// allSettings yields every setting in table order, which is also the order in which they are applied.
func allSettings(yield func(*Setting) bool) {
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
	for s := range allSettings {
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

// SettingNames returns the names and aliases of all settings.
func SettingNames() []string {
	var names []string
	for s := range allSettings {
		names = append(names, s.Name)
		for _, a := range s.Aliases {
			names = append(names, a.Name)
		}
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
	if t := s.field.kind(); t != controller.TypeLong || s.Max > math.MaxInt32 {
		return t
	}
	return controller.TypeInt
}

// Of returns the setting's value in o as text.
func (s *Setting) Of(o *Options) string { return s.field.get(o) }

// redact hides the value of a password setting.
func (s *Setting) redact(value string) string {
	if value != "" && s.Type() == controller.TypePassword {
		return "[hidden]"
	}
	return value
}

// Default returns the default value.
func (s *Setting) Default() string {
	o := Options{}.withDefaults()
	return s.field.get(&o)
}

// Range describes the allowed values.
func (s *Setting) Range() string {
	switch s.Type() {
	case controller.TypeBoolean:
		return "true, false"
	case controller.TypeInt, controller.TypeLong:
		numbers := s.numbers() + unitSuffix(s.Unit)
		if s.Capped && s.Max < maxRetentionMs {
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

func (s *Setting) numbers() string {
	if s.Max >= maxRetentionMs {
		return fmt.Sprintf("at least %d", s.Min)
	}
	return fmt.Sprintf("%d to %d", s.Min, s.Max)
}

func unitSuffix(unit string) string {
	if unit == "" {
		return ""
	}
	return " " + unit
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
	if text = strings.TrimSpace(text); !isText(text) {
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
	switch text = strings.ToLower(text); text {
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
		return strconv.Itoa(int(Options{}.withDefaults().NodeID)), nil
	}
	return text, nil
}

// boolField binds a boolean setting.

func boolField(at func(o *Options) *bool) field { return choiceField{"false", "true", at} }

// negatedField binds a setting to a field that stores its negation, so that the zero value is the default.
func negatedField(at func(o *Options) *bool) field { return choiceField{"true", "false", at} }

type text func(o *Options) *string

func (text) kind() controller.ConfigType { return controller.TypeString }
func (f text) get(o *Options) string     { return *f(o) }
func (f text) set(o *Options, text string) error {
	*f(o) = text
	return nil
}

type number[T int | int32 | int64] func(o *Options) *T

func (number[T]) kind() controller.ConfigType { return controller.TypeLong }
func (f number[T]) get(o *Options) string     { return strconv.FormatInt(int64(*f(o)), 10) }
func (f number[T]) set(o *Options, text string) error {
	n, err := strconv.ParseInt(text, 10, 64)
	*f(o) = T(n)
	return err
}

// fraction is a number from 0 to 1.
type fraction func(o *Options) *float64

func (fraction) kind() controller.ConfigType { return controller.TypeDouble }
func (f fraction) get(o *Options) string     { return strconv.FormatFloat(*f(o), 'g', -1, 64) }
func (f fraction) set(o *Options, text string) (err error) {
	*f(o), err = strconv.ParseFloat(text, 64)
	return err
}

// policyField is the cleanup policy: a list, which may be empty.
type policyField struct{}

func (policyField) kind() controller.ConfigType { return controller.TypeList }

func (policyField) get(o *Options) string {
	var policies []string
	if o.Compact {
		policies = append(policies, image.CompactPolicy)
	}
	if !o.KeepAll {
		policies = append(policies, image.DeletePolicy)
	}
	return strings.Join(policies, ",")
}

func (policyField) set(o *Options, text string) error {
	compacts, deletes := image.ParseCleanupPolicy(text)
	o.Compact, o.KeepAll = compacts, !deletes
	return nil
}

// partitionsField also sets the maximum number of queues of a topic that a RocketMQ producer creates.
type partitionsField struct{}

func (partitionsField) kind() controller.ConfigType { return controller.TypeLong }
func (partitionsField) get(o *Options) string       { return strconv.FormatInt(int64(o.Partitions), 10) }
func (partitionsField) set(o *Options, text string) error {
	n, err := strconv.ParseInt(text, 10, 32)
	o.Partitions, o.Queues = int32(n), int32(n)
	return err
}

// durationField is a duration in a given unit. A negative value means infinite.
type durationField struct {
	unit time.Duration
	at   func(o *Options) *time.Duration
}

func (durationField) kind() controller.ConfigType { return controller.TypeLong }

func (f durationField) get(o *Options) string {
	if d := *f.at(o); d >= 0 {
		return strconv.FormatInt(int64(d/f.unit), 10)
	}
	return "-1"
}

func (f durationField) set(o *Options, text string) error {
	n, err := strconv.ParseInt(text, 10, 64)
	if *f.at(o) = -1; n >= 0 {
		*f.at(o) = time.Duration(min(n, math.MaxInt64/int64(f.unit))) * f.unit
	}
	return err
}

// orNone is a number whose field stores 0 as a negative value, because its zero value means the default.
type orNone struct{ field }

func (f orNone) get(o *Options) string {
	if n := f.field.get(o); !strings.HasPrefix(n, "-") {
		return n
	}
	return "0"
}

func (f orNone) set(o *Options, text string) error {
	if text == "0" {
		text = "-1"
	}
	return f.field.set(o, text)
}

// choiceField is a setting with two choices. The first is the field's zero value.
type choiceField struct {
	zero, other string
	at          func(o *Options) *bool
}

func (f choiceField) kind() controller.ConfigType {
	if f.zero == "true" || f.other == "true" {
		return controller.TypeBoolean
	}
	return controller.TypeString
}

func (f choiceField) get(o *Options) string {
	if *f.at(o) {
		return f.other
	}
	return f.zero
}

func (f choiceField) set(o *Options, text string) error {
	*f.at(o) = text == f.other
	return nil
}
