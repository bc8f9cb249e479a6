package mirror

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/registry/schemasync"
)

// schemasBack remembers what a reversal has copied to the old registry.
type schemasBack struct {
	record *image.MirrorRegistry
	copied *image.Schemas // as of the last complete copy
	old    *schemasync.Snapshot
}

// copySchemasBack writes the versions that were registered here to the mirror's source registry, with their ids. It
// makes no request if nothing has changed. problems describe the versions that the registry has rejected.
func (s *Service) copySchemasBack(ctx context.Context, m *image.Mirror) (problems []string, err error) {
	img := s.Image()
	record, ok := img.MirrorRegistry(m.Name)
	if !ok || m.State != image.Promoted {
		return nil, nil
	}
	var b schemasBack
	if last := s.schemasBack.Load(); last != nil && last.record == record {
		b = *last
	}
	if b.copied == img.Schemas() {
		return nil, nil
	}
	defer s.schemasBack.Store(&b)
	client, err := s.openRegistry(m, &record.Source)
	if err != nil {
		return nil, err
	}
	defer client.close()
	old, err := client.Read(ctx, b.old, nil)
	if err != nil {
		return nil, fmt.Errorf("reading the old schema registry: %w", err)
	}
	b.record, b.old = record, old
	own := schemasync.SnapshotOf(img.Schemas()).Except(client.Origin())
	result, err := (&schemasync.Copy{Source: own, Target: old, To: client.Target(old)}).Run(ctx)
	if err != nil {
		return nil, fmt.Errorf("writing to the old schema registry: %w; copy the schemas with %s", err,
			schemaCommand("export", &record.Source))
	}
	for _, d := range result.Left {
		problems = append(problems, fmt.Sprintf("the old schema registry lacks %s; resolve the conflict, and run %s",
			d.Text, schemaCommand("export", &record.Source)))
	}
	if problems == nil {
		b.copied = img.Schemas()
	}
	return problems, nil
}
