package mirror

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// memory stands in for controller.AmendMirror while the feature level is too low for it. A new manager starts without
// its contents, so accepted findings come back, and group offsets are recorded again.
type memory struct {
	mu       sync.Mutex
	accepted map[string]image.MirrorAcceptance
	groups   map[image.UUID]controller.MirrorTopicGroups
}

func (m *memory) apply(cmd *controller.AmendMirror) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.accepted == nil {
		m.accepted, m.groups = map[string]image.MirrorAcceptance{}, map[image.UUID]controller.MirrorTopicGroups{}
	}
	for _, a := range cmd.Accept {
		m.accepted[a.Finding] = a
	}
	for _, name := range cmd.Revoke {
		delete(m.accepted, name)
	}
	for _, t := range cmd.Topics {
		m.groups[t.TopicID] = t
	}
}

func (m *memory) acceptances() []image.MirrorAcceptance {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.accepted))
}

func (m *memory) groupsOf(topic image.UUID) (controller.MirrorTopicGroups, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, ok := m.groups[topic]
	return t, ok
}

// storeMemory moves the memory into the metadata once the feature level allows it.
func (g *manager) storeMemory(ctx context.Context, m *image.Mirror) error {
	if !controller.Verifies(g.Image()) {
		return nil
	}
	g.memory.mu.Lock()
	known := g.memory.accepted != nil
	topics := slices.Collect(maps.Values(g.memory.groups))
	g.memory.mu.Unlock()
	if !known {
		return nil
	}
	if err := g.storeGroups(ctx, m, topics); err != nil {
		return err
	}
	cmd := &controller.AmendMirror{Mirror: controller.RefOf(m), Accept: g.memory.acceptances()}
	if err := g.propose(ctx, cmd); err != nil {
		return err
	}
	g.memory.mu.Lock()
	defer g.memory.mu.Unlock()
	g.memory.accepted, g.memory.groups = nil, nil
	return nil
}
