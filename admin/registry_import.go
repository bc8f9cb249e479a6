package admin

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/registry/schemasync"
)

// Imported is the result of ImportSchemas and ExportSchemas.
type Imported struct {
	// Subjects counts those of the source, and Versions its versions that the destination now has.
	Subjects int `json:"subjects"`
	Versions int `json:"versions"`
	// Rejected has the reason for each version that was not copied, and Ignored names each unsupported setting.
	Rejected []string `json:"rejected"`
	Ignored  []string `json:"ignored"`
	// Removed describes the versions of an earlier import that the source has removed since, and Kept what only the
	// destination has.
	Removed []string `json:"removed"`
	Kept    []string `json:"kept"`
}

// ImportSchemas copies all subjects of another registry, with their ids, versions, deletions and settings. It can be
// repeated to copy later changes. A version that r rejects, for example because it has that id for another schema, does
// not stop the import. The subjects of topics are asked for their settings even if they have no versions.
func (r *Registry) ImportSchemas(ctx context.Context, from *schemasync.Client, topics []string) (*Imported, error) {
	var candidates []string
	for _, topic := range topics {
		candidates = append(candidates, schemasync.SubjectsOfTopic(topic)...)
	}
	done, err := copySchemas(ctx, from, r.syncClient(), candidates, true)
	return done, RegistryError(err)
}

// ExportSchemas is ImportSchemas in the other direction, except that it removes nothing.
func (r *Registry) ExportSchemas(ctx context.Context, to *schemasync.Client) (*Imported, error) {
	done, err := copySchemas(ctx, r.syncClient(), to, nil, false)
	return done, RegistryError(err)
}

func (r *Registry) syncClient() *schemasync.Client {
	return &schemasync.Client{URLs: []string{ownRegistry}, Transport: r.transport}
}

func copySchemas(
	ctx context.Context, from, to *schemasync.Client, candidates []string, removes bool,
) (*Imported, error) {
	target, err := to.Read(ctx, nil, nil)
	if err != nil {
		return nil, fmt.Errorf("reading the destination registry: %w", err)
	}
	source, err := from.Read(ctx, nil, append(candidates, target.Scopes()...))
	if err != nil {
		return nil, fmt.Errorf("reading the source registry: %w", err)
	}
	c := schemasync.Copy{Source: source, Target: target, To: to.Target(target)}
	if removes {
		c.From = from
	}
	result, err := c.Run(ctx)
	if err != nil {
		return nil, err
	}
	done := &Imported{
		Rejected: []string{}, Kept: []string{}, Ignored: append([]string{}, result.Ignored...),
		Removed: append([]string{}, result.Removed...),
	}
	done.Subjects, done.Versions = source.Count()
	done.Versions -= result.Missing
	for _, d := range result.Left {
		if d.Kind == schemasync.Extra {
			done.Kept = append(done.Kept, d.Text)
		} else {
			done.Rejected = append(done.Rejected, d.Text)
		}
	}
	return done, nil
}
