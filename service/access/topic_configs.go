package access

import (
	"strings"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/route"
)

// ToConfigure returns what a new topic's configs, or a change of a topic's configs, require in addition to the
// operation itself. Two configs affect authorization: the alias, and whether the topic holds dead letters.
func (g *Guard) ToConfigure(c *route.Caller, change *controller.ConfigChange) (needed []Requirement) {
	if !g.Enabled() {
		return nil
	}
	img := g.env.Image()
	var configs map[string]string
	if t, ok := img.Resolve(change.Name); ok {
		configs = t.Configs
	}
	if alias := valueAfter(change, configs, image.Alias); alias != configs[image.Alias] {
		needed = g.toSetAlias(c, img, authorizer.NamesOf(img, change.Name), alias)
	}
	if configs[controller.TakesDeadLetters] == "true" &&
		!strings.EqualFold(valueAfter(change, configs, controller.TakesDeadLetters), "true") {
		// The stored dead letters would no longer be authorized as their source topics.
		needed = append(needed, OnCluster(image.AlterConfigs))
	}
	return needed
}

// valueAfter returns the value of a config after a change, or "" if it is not set.
func valueAfter(change *controller.ConfigChange, before map[string]string, name string) (value string) {
	if !change.Replace {
		value = before[name]
	}
	for _, op := range change.Ops {
		switch {
		case op.Name != name:
		case op.Op == controller.OpDelete || op.Value == nil:
			value = ""
		default:
			value = strings.TrimSpace(*op.Value)
		}
	}
	return value
}

// toSetAlias returns the requirements for giving a topic an alias, or its default alias if alias is "". A new name
// requires Create. Rules follow names, so the caller must also already have every operation on the topic that it would
// have afterwards.
func (g *Guard) toSetAlias(
	c *route.Caller, img *image.Image, before authorizer.TopicNames, alias string,
) (needed []Requirement) {
	after := authorizer.TopicNames{Name: before.Name, Alias: image.DefaultAlias(before.Name)}
	if alias != "" && alias != after.Alias {
		after.Alias, needed = alias, append(needed, g.ToCreate(c, alias))
	}
	if after.Alias == before.Alias {
		return nil
	}
	settings := g.Authorizer.Settings()
	client := c.AuthClient()
	for _, o := range authorizer.OperationsOf(image.TopicResource) {
		gained := settings.DecideTopic(img, client, o, after).Allowed &&
			!settings.DecideTopic(img, client, o, before).Allowed
		if gained {
			needed = append(needed, Requirement{o, image.TopicResource, before.Name})
		}
	}
	return needed
}
