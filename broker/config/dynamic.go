package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// WithOverrides applies dynamic settings to the startup options. It skips invalid settings and returns the first error.
func (o Options) WithOverrides(onAll, onNode map[string]string) (Options, error) {
	var invalid error
	for s := range AllSettings {
		value, set := onNode[s.Name]
		if !set {
			value, set = onAll[s.Name]
		}
		if !set {
			continue
		}
		next := o
		text, err := s.Check(value, nil)
		if err == nil && s.Static {
			err = errStatic(s)
		}
		if err == nil {
			err = s.field.set(&next, text)
		}
		if err == nil {
			err = next.Validate()
		}
		if err == nil {
			o = next
		} else if invalid == nil {
			invalid = rejection(controller.ErrInvalidConfig, "%s=%s: %v", s.Name, value, err)
		}
	}
	return o, invalid
}

func errStatic(s *Setting) error {
	return rejection(controller.ErrInvalidRequest, "%s is a static setting and cannot be changed at runtime; set it "+
		"in the configuration file, the environment or a flag, and restart the node", s.Name)
}

func rejection(cause error, format string, args ...any) error {
	return &controller.Rejection{Message: fmt.Sprintf(format, args...), Cause: cause}
}

// Resolve rewrites an operation with the setting's canonical name and a validated value. An append or subtract becomes
// a set of the whole list.
func (o *Options) Resolve(op *controller.ConfigOp, on image.NodeID) error {
	setting, alias, ok := FindSetting(op.Name)
	switch {
	case !ok:
		return rejection(controller.ErrInvalidRequest, "unknown node setting %.100q%s", op.Name,
			unknownSettingHint(op.Name))
	case op.Op == controller.OpDelete:
		op.Name = setting.Name
		return nil
	case setting.Static:
		return errStatic(setting)
	case on == image.NoNode && setting.PerNode:
		return rejection(controller.ErrInvalidRequest, "%s is a per-node setting and cannot be set cluster-wide",
			setting.Name)
	case op.Value == nil:
		return rejection(controller.ErrInvalidRequest, "%s cannot be set to null; delete it instead", setting.Name)
	case op.Op != controller.OpSet && setting.Type() != controller.TypeList:
		return rejection(controller.ErrInvalidRequest, "%s is not a list and does not support append or subtract",
			setting.Name)
	}
	value, err := setting.Check(*op.Value, alias)
	if err != nil {
		return rejection(controller.ErrInvalidConfig, "%s: %v", op.Name, err)
	}
	if op.Op != controller.OpSet {
		value = editList(setting.Of(o), value, op.Op == controller.OpAppend)
	}
	op.Name = setting.Name
	op.Op = controller.OpSet
	op.Value = &value
	return nil
}

// unknownSettingHint describes duolog's equivalent of an unsupported setting, or suggests the closest known name.
func unknownSettingHint(name string) string {
	if f, known := FindCompatSetting(name); known {
		return ". " + f.Doc
	}
	if n := NearestSetting(name); n != "" {
		return fmt.Sprintf("; nearest %q", n)
	}
	return ""
}

// editList adds items to a comma-separated list or removes them from it.
func editList(list, items string, add bool) string {
	edited := split(list)
	for _, item := range split(items) {
		if at := slices.Index(edited, item); at >= 0 && !add {
			edited = slices.Delete(edited, at, at+1)
		} else if at < 0 && add {
			edited = append(edited, item)
		}
	}
	return strings.Join(edited, ",")
}

// Reloaded returns o with the dynamic settings of read, and the names of the static settings that differ.
func (o Options) Reloaded(read *Options) (_ Options, later []string, _ error) {
	o.Given, o.Notes = maps.Clone(o.Given), read.Notes
	for s := range AllSettings {
		value := s.Of(read)
		switch {
		case value == s.Of(&o):
		case s.Static:
			later = append(later, s.Name)
		default:
			if err := s.field.set(&o, value); err != nil {
				return o, nil, fmt.Errorf("%s: %w", s.Name, err)
			}
		}
		if !s.Static {
			delete(o.Given, s.Name)
			if read.Given[s.Name] != "" {
				o.Given[s.Name] = read.Given[s.Name]
			}
		}
	}
	return o, later, o.Validate()
}
