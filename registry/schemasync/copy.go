package schemasync

import (
	"context"
	"fmt"
	"slices"
)

// Target is a registry that can be changed.
type Target interface {
	// Apply returns an *Error if the registry rejects the change.
	Apply(ctx context.Context, change *Change) error
}

// Fetcher copies a schema from a mirror's source, if that has it. The schema is named by its GUID, or else by its id
// and a subject that selects the context.
type Fetcher func(ctx context.Context, guid string, id int32, subject string) error

// Copy is a copy between two registries. Target must have been read before Source, so that it has nothing newer.
type Copy struct {
	Source, Target *Snapshot
	// From is the registry that Source was read from. If it is nil, the copy records no origin and removes nothing.
	From *Client
	To   Target
}

// Result is the outcome of a Copy.
type Result struct {
	Changes int          // that were applied
	Missing int          // versions of the source that the target still lacks
	Removed []string     // describes the versions that were removed
	Left    []Difference // the remaining ones
	Ignored []string     // see Snapshot.Ignored
}

// Run applies all changes. One that the target rejects does not stop the others. It can be repeated.
func (c *Copy) Run(ctx context.Context) (*Result, error) {
	origin := ""
	if c.From != nil {
		origin = c.From.Origin()
	}
	result := &Result{Ignored: slices.Clone(c.Source.Ignored)}
	for _, d := range compare(c.Source, c.Target, origin) {
		if d.Change == nil {
			result.Left = append(result.Left, d)
			continue
		}
		confirmed, err := c.confirm(ctx, d.Change)
		if err != nil {
			return nil, fmt.Errorf("reading %s at the source: %w", describeScope(d.Subject), err)
		}
		if !confirmed {
			d.Text = fmt.Sprintf("%s is missing from the source's list, but is not deleted there; check the "+
				"permissions of the source's user", describeScope(d.Subject))
			result.Left = append(result.Left, d)
			continue
		}
		switch err := c.To.Apply(ctx, d.Change); {
		case isRejection(err) && d.Change.Settings != nil && !c.Target.writable:
			result.Ignored = append(result.Ignored, fmt.Sprintf("settings of %s: %v", describeScope(d.Subject), err))
		case isRejection(err):
			d.Kind, d.Text = Conflict, d.Text+": "+err.Error()
			result.Left = append(result.Left, d)
		case err != nil:
			return nil, fmt.Errorf("%s: %w", d.Text, err)
		case d.Change.Remove > 0:
			result.Removed = append(result.Removed, d.Text)
			result.Changes++
		case d.Kind == Pending:
			result.Changes++
		}
	}
	for _, d := range result.Left {
		if d.missing {
			result.Missing++
		}
	}
	return result, nil
}

// confirm asks the source again before something is removed only because it was not listed. Lists omit the subjects
// that a user may not see.
func (c *Copy) confirm(ctx context.Context, change *Change) (bool, error) {
	clearsSettings := change.Settings != nil && len(change.Settings) == 0
	removes := change.Remove > 0 || clearsSettings
	if !removes || c.Source.subjects[change.Subject] || IsRegistryScope(change.Subject) {
		return true, nil
	}
	var versions []int32
	err := c.From.get(ctx, versionsPath(change.Subject)+"?deleted=true", &versions)
	if isForbidden(err) {
		return false, nil
	}
	return len(versions) == 0 || isNotFound(err), unlessNotFound(err)
}
