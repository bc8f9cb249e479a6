package backups

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft"
)

// Verifier checks that backups can be restored, without restoring them.
type Verifier struct {
	Repository *Repository
	Tiered     *TieredSource
	Progress   func(format string, args ...any) // describes the current step
}

// Verification is the result for one backup.
type Verification struct {
	ID         string        `json:"id"`
	Time       time.Time     `json:"time"`
	Bytes      int64         `json:"bytes"`
	Restorable bool          `json:"restorable"`
	Problems   []string      `json:"problems,omitempty"`
	Tiered     *TieredReport `json:"tiered,omitempty"`
	Warning    string        `json:"warning,omitempty"`
}

// Run verifies backups. It omits those that expire meanwhile, unless it was given only one.
func (v *Verifier) Run(ctx context.Context, all []Backup) ([]*Verification, error) {
	rows := []*Verification{}
	for _, b := range all {
		row, err := v.verify(ctx, b)
		if err != nil {
			return nil, fmt.Errorf("backup %s: %w", b.ID, err)
		}
		if row.Restorable || len(all) == 1 || !v.wasDeleted(ctx, b) {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// wasDeleted reports whether a backup has expired since it was listed.
func (v *Verifier) wasDeleted(ctx context.Context, b Backup) bool {
	_, err := v.Repository.target.Open(ctx, b)
	return errors.Is(err, objectstore.ErrNotFound)
}

// verify checks one backup. An error means that the check could not be completed.
func (v *Verifier) verify(ctx context.Context, b Backup) (*Verification, error) {
	row := &Verification{ID: b.ID, Time: b.Time}
	done := int64(0)
	advance := func(bytes int64) {
		done += bytes
		v.Progress("%s: %s verified", b.ID, text.Size(done))
	}
	contents, err := v.Repository.target.Open(ctx, b)
	if IsOutage(err) {
		return nil, err
	}
	if err != nil {
		row.Problems = []string{err.Error()}
		return row, nil
	}
	row.Time, row.Bytes = contents.Time, contents.Bytes()
	problems, err := contents.Verify(ctx, advance)
	if err != nil {
		return nil, err
	}
	if len(problems) == 0 {
		if err := v.verifyTiered(ctx, contents, row, advance); err != nil {
			problems = append(problems, err)
		}
	}
	for _, problem := range problems {
		row.Problems = append(row.Problems, problem.Error())
	}
	row.Restorable = len(problems) == 0
	return row, context.Cause(ctx)
}

func (v *Verifier) verifyTiered(
	ctx context.Context, contents *Contents, row *Verification, advance func(int64),
) error {
	plan, err := contents.Plan(ctx, &kraft.Restoration{})
	if err != nil || !plan.HasTiered() {
		return err
	}
	row.Tiered = plan.Unchecked()
	if v.Tiered.Check == CheckNone {
		return nil
	}
	checker, location, err := v.Tiered.locate(ctx, v.Repository, contents)
	if err != nil {
		return err
	}
	if row.Tiered, err = checker.Run(ctx, plan, advance); err == nil {
		err = row.Tiered.Err()
	}
	if errors.Is(err, ErrTieredDamage) && !row.Tiered.Included {
		return fmt.Errorf("%s: %w; if the objects are elsewhere, use --store", location, err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", location, err)
	}
	row.Warning = holdWarning(contents, row.Tiered)
	return nil
}
