package schemasync

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// Settings are the settings that a subject or a scope has itself, in their stored form.
type Settings map[string]string

// Names of the settings. Those of /config are the members of its request.
const (
	Level              = "compatibility"
	Normalize          = "normalize"
	Group              = "compatibilityGroup"
	Policy             = "compatibilityPolicy"
	ValidateFields     = "validateFields"
	ValidateNewSchemas = "validateNewSchemas"
	Alias              = "alias"
	DefaultMetadata    = "defaultMetadata"
	OverrideMetadata   = "overrideMetadata"
	DefaultRuleSet     = "defaultRuleSet"
	OverrideRuleSet    = "overrideRuleSet"

	Mode = "mode"
	// Origin names the registry that all other settings were copied from.
	Origin = "origin"

	// LevelInResponse is the name of Level in the response to GET /config.
	LevelInResponse = "compatibilityLevel"
)

var (
	booleanSettings = []string{Normalize, ValidateFields, ValidateNewSchemas}
	objectSettings  = []string{DefaultMetadata, OverrideMetadata, DefaultRuleSet, OverrideRuleSet}

	// ConfigSettings are the settings of the route /config.
	ConfigSettings = slices.Concat([]string{Level, Group, Policy, Alias}, booleanSettings, objectSettings)

	choices = map[string][]string{
		Level:  {"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"},
		Policy: {"STRICT", "LENIENT"},
		Mode:   {"READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT", "FORWARD"},
	}
)

// ErrUnknownSetting is the error of ParseSetting for a setting that duolog does not have.
var ErrUnknownSetting = errors.New("is not supported")

// ParseSetting returns the stored form of a setting's JSON value, which is "" for null. An error completes a sentence
// that begins with the setting's name.
func ParseSetting(name string, raw json.RawMessage) (value string, err error) {
	switch {
	case string(raw) == "null":
		return "", nil
	case slices.Contains(booleanSettings, name):
		enabled, err := strconv.ParseBool(strings.Trim(string(raw), `"`))
		if err != nil {
			return "", errors.New("must be true or false")
		}
		return strconv.FormatBool(enabled), nil
	case slices.Contains(objectSettings, name):
		if value, err = CanonicalObject(raw); err != nil {
			return "", errors.New("must be a JSON object")
		}
	case name != Mode && !slices.Contains(ConfigSettings, name):
		return "", ErrUnknownSetting
	case json.Unmarshal(raw, &value) != nil:
		return "", errors.New("must be a string")
	case choices[name] != nil:
		value = strings.ToUpper(value)
		if !slices.Contains(choices[name], value) {
			return "", fmt.Errorf("must be one of %s", strings.Join(choices[name], ", "))
		}
	}
	if len(value) > image.MaxConfigBytes {
		return "", fmt.Errorf("exceeds %d bytes", image.MaxConfigBytes)
	}
	return value, nil
}

// JSON is the inverse of ParseSetting.
func (s Settings) JSON(name string) json.RawMessage {
	if s[name] == "" {
		return json.RawMessage("null")
	}
	if slices.Contains(booleanSettings, name) || slices.Contains(objectSettings, name) {
		return json.RawMessage(s[name])
	}
	quoted, _ := json.Marshal(s[name]) // strings always encode
	return quoted
}

// withoutOrigin returns a copy that is not nil.
func (s Settings) withoutOrigin() Settings {
	out := Settings{}
	maps.Copy(out, s)
	delete(out, Origin)
	return out
}

// String lists the settings by name.
func (s Settings) String() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(s)) {
		parts = append(parts, name+"="+s[name])
	}
	if parts == nil {
		return "none"
	}
	return strings.Join(parts, ", ")
}

// IsRegistryScope reports whether the settings of a subject apply to the whole registry.
func IsRegistryScope(subject string) bool { return subject == "" || subject == image.GlobalScope }

func describeScope(subject string) string {
	if subject == "" {
		return "the registry"
	}
	return fmt.Sprintf("subject %q", subject)
}

// CanonicalObject encodes metadata or a rule set so that clients agree on it: with sorted keys, and without null
// members or empty sections. It is "" if nothing remains.
func CanonicalObject(raw json.RawMessage) (string, error) {
	if len(raw) == 0 {
		return "", nil
	}
	var object map[string]any
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	if err := decoder.Decode(&object); err != nil {
		return "", err
	}
	dropNulls(object)
	maps.DeleteFunc(object, func(_ string, section any) bool { return isEmpty(section) })
	if len(object) == 0 {
		return "", nil
	}
	data, err := json.Marshal(object)
	return string(data), err
}

func dropNulls(value any) {
	switch value := value.(type) {
	case map[string]any:
		maps.DeleteFunc(value, func(_ string, member any) bool { return member == nil })
		for _, member := range value {
			dropNulls(member)
		}
	case []any:
		for _, element := range value {
			dropNulls(element)
		}
	}
}

func isEmpty(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		return len(value) == 0
	case []any:
		return len(value) == 0
	}
	return value == nil || value == ""
}

// IsUnset reports whether the JSON value of an unsupported setting or field asks for nothing.
func IsUnset(raw json.RawMessage) bool {
	var value any
	_ = json.Unmarshal(raw, &value) // a missing value stays nil
	return isEmpty(value) || value == false
}
