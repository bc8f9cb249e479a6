package settings

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/viper"
	"go.yaml.in/yaml/v3"

	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/internal/properties"
	"github.com/duolog/duolog/internal/strictjson"
)

// readSettingsFile returns the contents of a file, which may be a pipe. regular reports whether it can be read again.
func readSettingsFile(name string) (file []byte, regular bool, err error) {
	in, err := input.Read(nil, name, input.MaxFileBytes)
	if err != nil {
		return nil, false, fmt.Errorf("configuration file: %w", err)
	}
	return in.Data, in.Regular, nil
}

// parseSettings returns the assignments in a file. Nested YAML keys are equivalent to dotted keys.
//
// Two viper behaviors are worked around: it splits keys at ".", so another delimiter is set; and it lowercases keys, so
// names are compared case-insensitively everywhere.
func parseSettings(name string, file []byte) ([]properties.Property, error) {
	text, err := input.File{Name: name, Data: file}.Text("a configuration file")
	if errors.Is(err, input.ErrEmpty) {
		return nil, nil // the caller knows whether the file is optional
	}
	if err != nil {
		return nil, err
	}
	text = strings.Map(input.NormalizeRune, text)
	form := settingsFormat(name, text)
	if form == "" {
		if kind := input.StructuredKind(text); kind != "" {
			return nil, fmt.Errorf("%s is %s, but was read as a properties file; for another format, end the name "+
				"with .yaml, .json or .toml", name, kind)
		}
		all, err := properties.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return all, nil
	}
	v := viper.NewWithOptions(viper.KeyDelimiter("\x00"), viper.WithDecoderRegistry(decoders{viper.NewCodecRegistry()}))
	v.SetConfigType(form)
	if err := v.ReadConfig(strings.NewReader(text)); err != nil {
		return nil, fmt.Errorf("%s: cannot parse as %s: %s", name, strings.ToUpper(form),
			strings.ReplaceAll(strings.TrimPrefix(unwrapped(err).Error(), "yaml: unmarshal errors:\n  "), "\n", " "))
	}
	all, err := flatten("", v.AllSettings())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	for i := range all {
		if all[i].Line == 0 {
			all[i].Line = lineOf(text, all[i].Key)
		}
	}
	return all, nil
}

// unwrapped returns the parser's error without viper's wrapper.
func unwrapped(err error) error {
	if parsing, ok := errors.AsType[viper.ConfigParseError](err); ok && parsing.Unwrap() != nil {
		return parsing.Unwrap()
	}
	return err
}

// settingsFormat detects a file's format from its extensions ("node.yaml.bak" is YAML) or else from its first
// characters. "" means .properties, which includes broker.conf.
func settingsFormat(name, text string) string {
	endings := strings.Split(strings.ToLower(path.Base(name)), ".")[1:]
	for _, ending := range slices.Backward(endings) {
		switch ending {
		case "yaml", "yml":
			return "yaml"
		case "json", "toml":
			return ending
		case "properties", "conf":
			return ""
		}
	}
	text = strings.TrimSpace(text)
	switch {
	case strings.HasPrefix(text, "{"):
		return "json"
	case strings.HasPrefix(text, "---") || strings.HasPrefix(text, "%YAML"):
		return "yaml"
	}
	return ""
}

// A scalar is a value's literal text in the file, so that 1.10 does not become 1.1 or 604800000 become 6.048e+08.
type scalar struct {
	text string
	line int
}

// decoders overrides viper's YAML and JSON decoders with ones that return values as [scalar].
type decoders struct{ viper.DecoderRegistry }

func (d decoders) Decoder(form string) (viper.Decoder, error) {
	switch form {
	case "yaml":
		return decoder(decodeYAML), nil
	case "json":
		return decoder(decodeJSON), nil
	}
	return d.DecoderRegistry.Decoder(form)
}

type decoder func(file []byte, into map[string]any) error

func (d decoder) Decode(file []byte, into map[string]any) error { return d(file, into) }

func decodeYAML(file []byte, into map[string]any) error {
	var document yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(file))
	if err := d.Decode(&document); err != nil {
		if errors.Is(err, io.EOF) { // the file has only comments
			return nil
		}
		if tab := tabbed.FindIndex(file); tab != nil {
			return fmt.Errorf("line %d starts with a tab; YAML must be indented with spaces",
				1+bytes.Count(file[:tab[0]], []byte("\n")))
		}
		return err
	}
	root := document.Content[0]
	if root.Tag == "!!null" {
		return nil
	}
	if root.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: expected a key and a value, such as \"num.partitions: 4\"", root.Line)
	}
	if err := document.Decode(&map[string]any{}); err != nil { // detects duplicate keys and cyclic anchors
		return err
	}
	if next := new(yaml.Node); !errors.Is(d.Decode(next), io.EOF) {
		return fmt.Errorf("line %d: multiple YAML documents are not supported", next.Line)
	}
	fillYAML(into, root)
	return nil
}

// tabbed matches a line that is indented with a tab.
var tabbed = regexp.MustCompile(`(?m)^ *\t`)

// fillYAML adds the keys of a node. Explicit keys override merged ones.
func fillYAML(into map[string]any, n *yaml.Node) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if n.Kind == yaml.SequenceNode { // a list of mappings to merge
		for _, one := range n.Content {
			fillYAML(into, one)
		}
		return
	}
	var merged []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if key.Tag == "!!merge" {
			merged = append(merged, value)
		} else if _, given := into[key.Value]; !given {
			into[key.Value] = yamlValue(value)
		}
	}
	for _, m := range merged {
		fillYAML(into, m)
	}
}

func yamlValue(n *yaml.Node) any {
	switch {
	case n.Kind == yaml.AliasNode:
		return yamlValue(n.Alias)
	case n.Kind == yaml.MappingNode:
		below := map[string]any{}
		fillYAML(below, n)
		return below
	case n.Kind == yaml.SequenceNode:
		list := make([]any, len(n.Content))
		for i := range list {
			list[i] = yamlValue(n.Content[i])
		}
		return list
	case n.Tag == "!!null":
		return nil
	}
	return scalar{n.Value, n.Line}
}

func decodeJSON(file []byte, into map[string]any) error {
	root, err := strictjson.Parse(file)
	if err != nil {
		return err
	}
	all, ok := jsonValue(root).(map[string]any)
	if !ok {
		return errors.New(`expected an object, such as {"num.partitions": 4}`)
	}
	maps.Copy(into, all)
	return nil
}

func jsonValue(v strictjson.Value) any {
	switch v.Kind {
	case strictjson.Null:
		return nil
	case strictjson.Array:
		list := make([]any, len(v.Items))
		for i, item := range v.Items {
			list[i] = jsonValue(item)
		}
		return list
	case strictjson.Object:
		below := map[string]any{}
		for _, field := range v.Items {
			below[field.Name] = jsonValue(field)
		}
		return below
	}
	return scalar{v.Text, v.Line}
}

// flatten converts a tree of keys to sorted dotted keys. A list becomes a comma-separated value.
func flatten(prefix string, tree map[string]any) ([]properties.Property, error) {
	var all []properties.Property
	for key, value := range tree {
		name := prefix + key
		if below, isTree := value.(map[string]any); isTree {
			more, err := flatten(name+".", below)
			if err != nil {
				return nil, err
			}
			all = append(all, more...)
			continue
		}
		text, line, err := plain(value)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		all = append(all, properties.Property{Key: name, Value: text, Line: line})
	}
	slices.SortFunc(all, func(a, b properties.Property) int { return cmp.Compare(a.Key, b.Key) })
	return all, nil
}

// plain formats a value as text, joining lists with commas, and returns its line number, or 0 if unknown.
func plain(value any) (text string, line int, err error) {
	switch value := value.(type) {
	case scalar:
		return value.text, value.line, nil
	case float64: // from TOML
		return strconv.FormatFloat(value, 'f', -1, 64), 0, nil
	case map[string]any:
		return "", 0, errors.New("a list may contain only strings and numbers")
	case []any:
		items := make([]string, len(value))
		for i := range value {
			at := 0
			if items[i], at, err = plain(value[i]); err != nil {
				return "", 0, err
			}
			line = cmp.Or(line, at)
		}
		return strings.Join(items, ","), line, nil
	}
	return fmt.Sprint(value), 0, nil
}

// lineOf returns the number of the line that starts with a dotted key or its last part, or 0.
func lineOf(text, key string) int {
	last := key[strings.LastIndexByte(key, '.')+1:]
	for i, line := range strings.Split(text, "\n") {
		line = strings.ToLower(strings.Trim(strings.TrimSpace(line), `"'`))
		if strings.HasPrefix(line, strings.ToLower(key)) || strings.HasPrefix(line, strings.ToLower(last)) {
			return i + 1
		}
	}
	return 0
}
