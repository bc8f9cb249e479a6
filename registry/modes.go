package registry

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/registry/schemasync"
)

const (
	modeReadWrite = "READWRITE"
	modeReadOnly  = "READONLY"
	modeOverride  = "READONLY_OVERRIDE" // READONLY, regardless of the modes of narrower scopes
	modeImport    = "IMPORT"
	modeForward   = "FORWARD" // IMPORT, for the global scope of a registry whose ids are assigned elsewhere
)

func (c *call) mode() string {
	if slices.Contains(c.values(schemasync.Mode), modeOverride) {
		return modeOverride
	}
	return cmp.Or(c.setting(schemasync.Mode), modeReadWrite)
}

// imports reports whether a mode takes the ids of new versions from the requests.
func imports(mode string) bool { return mode == modeImport || mode == modeForward }

func (c *call) checkWritable() error { return cmp.Or(c.checkNotMirrored(), c.checkMode()) }

func (c *call) checkMode() error {
	if mode := c.mode(); mode == modeReadOnly || mode == modeOverride {
		return fail(codeNotPermitted, "Subject %s is in read-only mode", cmp.Or(clip(c.subject), "(all)"))
	}
	return nil
}

// checkNotMirrored rejects the changes of clients while a mirror copies another registry.
func (c *call) checkNotMirrored() error {
	if m, ok := c.img.RegistryMirror(); ok {
		return fail(codeNotPermitted, "The registry is in read-only mode while mirror %q copies it: make the "+
			"change at the source, or promote the whole mirror first", m.Name)
	}
	return nil
}

type modeBody struct {
	Mode string `json:"mode,omitempty"`
}

func (c *call) getMode() (any, error) {
	has := c.has(schemasync.Mode)
	if !has && !c.flag("defaultToGlobal") {
		return nil, fail(codeNoSubjectMode, "Subject '%s' does not have subject-level mode configured", clip(c.subject))
	}
	mirrored := c.checkNotMirrored() != nil
	followsRegistry := !has || schemasync.IsRegistryScope(c.subject)
	if mirrored && followsRegistry {
		return modeBody{modeReadOnly}, nil
	}
	return modeBody{c.mode()}, nil
}

// putMode removes the mode if the request has none, which is how Confluent's client sends null.
func (c *call) putMode() (any, error) {
	var members map[string]json.RawMessage
	var r struct{ Mode json.RawMessage }
	if err := cmp.Or(c.decode(&members), c.decode(&r), c.checkNotMirrored()); err != nil {
		return nil, err
	}
	if r.Mode == nil && len(members) == 0 {
		r.Mode = json.RawMessage("null")
	}
	mode, err := schemasync.ParseSetting(schemasync.Mode, r.Mode)
	switch {
	case err != nil:
		return nil, fail(codeInvalidMode, "Invalid mode. The field mode %v", err)
	case mode == modeForward && c.subject != image.GlobalScope:
		return nil, fail(codeInvalidMode, "Forward mode only supported on global level")
	case imports(mode):
		if err := c.require(toImport); err != nil {
			return nil, err
		}
		beginsImport := mode == modeImport && c.mode() != modeImport
		if beginsImport && !c.flag("force") && c.hasLiveVersions() {
			return nil, fail(codeNotPermitted, "Cannot import since found existing subjects; use force=true to import "+
				"next to them")
		}
	}
	_, err = c.configure(schemasync.Settings{schemasync.Mode: mode})
	return modeBody{mode}, err
}

// scopePrefix returns the beginning of the names that the subject, which is a scope, contains.
func (c *call) scopePrefix() string {
	if c.subject == image.GlobalScope {
		return ""
	}
	return c.subject
}

// hasLiveVersions reports whether the subject, or any subject of a scope, has a live version.
func (c *call) hasLiveVersions() bool {
	if !isScope(c.subject) {
		return c.read(c.subject).Live > 0
	}
	for s := range c.all.Subjects(c.scopePrefix()) {
		if s.Live > 0 {
			return true
		}
	}
	return false
}

// deleteMode returns the mode that applied before. With the parameter recursive, it also removes the modes within a
// scope, each by a command of its own.
func (c *call) deleteMode() (any, error) {
	recursive := c.flag("recursive") && isScope(c.subject)
	var before modeBody
	if c.has(schemasync.Mode) {
		before.Mode = c.mode()
	} else if !recursive {
		return nil, noSubject(c.subject)
	}
	if err := c.checkNotMirrored(); err != nil {
		return nil, err
	}
	var subjects []string
	if recursive {
		for s := range c.all.Subjects(c.scopePrefix()) {
			if s.Config == nil || s.Config.Configs[schemasync.Mode] == "" || s.Name == c.subject {
				continue
			}
			if !isScope(s.Name) && !c.allows(requirement(image.AlterConfigs, s.Name)) {
				return nil, fail(codeForbidden, "%s is not authorized to AlterConfigs all subjects that "+
					"have a mode", clip(c.caller.Principal))
			}
			subjects = append(subjects, s.Name)
		}
	}
	for _, subject := range append(subjects, c.subject) {
		c.subject, c.expected = subject, nil
		if _, err := c.configure(schemasync.Settings{schemasync.Mode: ""}); err != nil {
			return nil, err
		}
	}
	return before, nil
}
