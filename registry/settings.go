package registry

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/registry/schemasync"
)

// own returns the settings that a subject or scope has itself. They must not be modified.
func (c *call) own(subject string) schemasync.Settings {
	if config := c.read(subject).Config; config != nil {
		return config.Configs
	}
	return nil
}

// values returns a setting of the subject and of the scopes that contain it, narrowest first. The registry's settings
// are also those of the default context.
func (c *call) values(name string) (values []string) {
	context, _ := image.SplitSubject(c.subject)
	scopes := []string{c.subject, image.JoinSubject(context, ""), image.GlobalScope, ""}
	if c.legacy() {
		scopes = slices.Delete(scopes, 2, 3)
	}
	for _, scope := range scopes {
		values = append(values, c.own(scope)[name])
	}
	return values
}

// setting returns the value that applies to the subject, or "".
func (c *call) setting(name string) string { return cmp.Or(c.values(name)...) }

func (c *call) level() string { return cmp.Or(c.setting(schemasync.Level), "BACKWARD") }

// configure changes settings of the subject. An empty value removes one.
func (c *call) configure(changes schemasync.Settings) (next schemasync.Settings, err error) {
	if err := cmp.Or(checkSubject(c.subject), c.checkLegacySettings(changes)); err != nil {
		return nil, err
	}
	next = schemasync.Settings{}
	maps.Copy(next, c.own(c.subject))
	maps.Copy(next, changes)
	delete(next, schemasync.Origin)
	return next, c.storeSettings(next)
}

// storeSettings replaces the settings of the subject, after it has removed the empty ones from next.
func (c *call) storeSettings(next schemasync.Settings) error {
	maps.DeleteFunc(next, func(_, value string) bool { return value == "" })
	s := c.read(c.subject)
	addsSubject := len(next) > 0 && s.Versions == 0 && s.Config == nil
	if addsSubject && c.all.Count().Subjects >= maxSubjects {
		return fail(codeNotPermitted, "The registry has reached its limit of %s subjects", text.Number(maxSubjects))
	}
	_, err := c.propose(&controller.ConfigureSubject{SubjectChange: c.change(), Configs: next})
	return err
}

// has reports whether the subject has one of the settings itself. The registry as a whole has all of them.
func (c *call) has(names ...string) bool {
	return schemasync.IsRegistryScope(c.subject) ||
		slices.ContainsFunc(names, func(name string) bool { return c.own(c.subject)[name] != "" })
}

// configMembers returns the settings of the route /config as the members of a JSON object.
func configMembers(settings schemasync.Settings) map[string]json.RawMessage {
	members := map[string]json.RawMessage{}
	for _, name := range schemasync.ConfigSettings {
		if settings[name] != "" {
			members[name] = settings.JSON(name)
		}
	}
	return members
}

// config returns the settings that apply to the subject.
func (c *call) config() map[string]json.RawMessage {
	settings := schemasync.Settings{}
	for _, name := range schemasync.ConfigSettings {
		settings[name] = c.setting(name)
	}
	settings[schemasync.Level] = c.level()
	settings[schemasync.Alias] = c.own(c.subject)[schemasync.Alias] // it is not inherited
	members := configMembers(settings)
	members[schemasync.LevelInResponse] = members[schemasync.Level]
	delete(members, schemasync.Level)
	return members
}

func (c *call) getConfig() (any, error) {
	if !c.has(schemasync.ConfigSettings...) && !c.flag("defaultToGlobal") {
		return nil, fail(codeNoSubjectConfig, "Subject '%s' does not have subject-level compatibility configured",
			clip(c.subject))
	}
	return c.config(), nil
}

// unsupportedSettings are Confluent's settings that have an effect there. Other unknown members are ignored.
var unsupportedSettings = []string{"aliasForDeks", "validateRules"}

// putConfig returns all settings that the subject has itself.
func (c *call) putConfig() (any, error) {
	var members map[string]json.RawMessage
	if err := cmp.Or(c.decode(&members), c.checkWritable()); err != nil {
		return nil, err
	}
	changes := schemasync.Settings{}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		raw := members[name]
		if strings.EqualFold(name, schemasync.Level) {
			name = schemasync.Level
		}
		value, err := schemasync.ParseSetting(name, raw)
		switch {
		case slices.Contains(unsupportedSettings, name) && !schemasync.IsUnset(raw):
			return nil, fail(codeNotPermitted, "The setting %s is not supported", name)
		case errors.Is(err, schemasync.ErrUnknownSetting), name == schemasync.Mode:
			continue
		case err != nil && name == schemasync.Level:
			return nil, fail(codeInvalidLevel, "Invalid compatibility level. The field %s %v", name, err)
		case err != nil:
			return nil, fail(codeInvalidLevel, "The setting %s %v", name, err)
		case name == schemasync.DefaultRuleSet, name == schemasync.OverrideRuleSet:
			if err := checkRuleSet(value); err != nil {
				return nil, err
			}
		case name == schemasync.Alias && value != "":
			if err := checkSubject(value); err != nil {
				return nil, err
			}
		}
		changes[name] = value
	}
	if len(changes) == 0 {
		return nil, fail(codeInvalidLevel, "Invalid compatibility level. Set one of the fields %s",
			strings.Join(schemasync.ConfigSettings, ", "))
	}
	next, err := c.configure(changes)
	return configMembers(next), err
}

// deleteConfig returns the settings that applied before.
func (c *call) deleteConfig() (any, error) {
	if !c.has(schemasync.ConfigSettings...) {
		return nil, noSubject(c.subject)
	}
	if err := c.checkWritable(); err != nil {
		return nil, err
	}
	before, changes := c.config(), schemasync.Settings{}
	for _, name := range schemasync.ConfigSettings {
		changes[name] = ""
	}
	_, err := c.configure(changes)
	return before, err
}

// aliasOf returns the subject that a name stands for, which is usually the name itself. Aliases do not nest.
func (c *call) aliasOf(subject string) string {
	config := c.all.Subject(subject).Config
	if config == nil || config.Configs[schemasync.Alias] == "" || isScope(subject) {
		return subject
	}
	context, _ := image.SplitSubject(subject)
	return image.QualifySubject(context, config.Configs[schemasync.Alias])
}

// aliases returns the visible aliases of each subject.
func (c *call) aliases() map[string][]string {
	all := map[string][]string{}
	for s := range c.all.Subjects("") {
		if target := c.aliasOf(s.Name); target != s.Name && c.visible(s.Name) {
			all[target] = append(all[target], s.Name)
		}
	}
	return all
}
