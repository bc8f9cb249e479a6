package registry

import (
	"slices"

	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/registry/schemasync"
)

// Until an upgrade is finalized, the registry stores only what nodes of feature level 13 interpret in the same way.

// legacy reports whether the cluster may have such nodes.
func (c *call) legacy() bool { return !controller.SyncsSchemas(c.img) }

var legacySettings = []string{
	schemasync.Level, schemasync.Normalize, schemasync.Group, schemasync.Policy, schemasync.Mode,
}

// checkLegacySettings also removes the changes that ask for the behavior that those nodes have anyway.
func (c *call) checkLegacySettings(changes schemasync.Settings) error {
	if !c.legacy() {
		return nil
	}
	for name, value := range changes {
		switch known := slices.Contains(legacySettings, name); {
		case value == "":
		case c.subject == image.GlobalScope:
			return fail(codeNotPermitted, "The scope %s %s", image.GlobalScope, controller.NeedsHigherLevel)
		case !known && value == "false":
			delete(changes, name)
		case !known:
			return fail(codeNotPermitted, "The setting %s %s", name, controller.NeedsHigherLevel)
		}
	}
	return nil
}

// checkLegacyText rejects a schema that those nodes could not parse.
func (c *call) checkLegacyText(s *candidate) error {
	standard := s.parsed != nil && s.parsed.Dialect() == schema.Standard
	if !c.legacy() || standard {
		return nil
	}
	context, _ := image.SplitSubject(c.subject)
	parsed, _, err := c.parse(context, &s.SchemaContent, nil)
	if err == nil && parsed.Dialect() == schema.Standard {
		return nil
	}
	if err := c.ctx.Err(); err != nil {
		return err
	}
	return fail(codeInvalidSchema, "Invalid schema: it breaks a rule of protoc or of its format, and storing it %s",
		controller.NeedsHigherLevel)
}
