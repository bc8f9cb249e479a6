package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/offline"
)

// copier copies one log of an offer. Errors of the replica are *Failure; other errors come from the target.
type copier struct {
	*run
	session *session
	offered *OfferedLog
	log     *Log

	files   logFiles
	checker *logoffline.CopyChecker
	reuse   bool // data of earlier backups may be used
	reused  bool
}

func newChecker(files logFiles, c *raftlog.Copy) (*logoffline.CopyChecker, error) {
	checker, err := logoffline.NewCopyChecker(files, files.dir(), c)
	if err == nil {
		checker.MachineFile = offline.VerifyCompactedFile
	}
	return checker, err
}

// copyLog copies and verifies the log, and fills in the checksums of its files.
func (c *copier) copyLog(ctx context.Context) error {
	before := c.progress.Done
	for c.reuse = true; ; c.reuse, c.reused = false, false {
		c.progress.Done = before
		c.advance(0, c.log.Log+" from "+c.session.nodeOf(c.offered))
		if err := c.copyFiles(ctx); err != nil {
			c.progress.Done = before
			return err
		}
		err := c.checker.Finish()
		switch {
		case err == nil:
			return c.writer.sync(c.log)
		case c.files.failure() != nil:
			return c.files.failure()
		case !c.reused:
			return c.failure("", err)
		}
		// An intact file of an earlier backup can belong to another history of the log if the cluster was restored.
	}
}

func (c *copier) begin(ctx context.Context) error {
	if err := c.writer.reset(c.log); err != nil {
		return err
	}
	c.files = c.writer.files(ctx, c.log)
	return nil
}

func (c *copier) copyFiles(ctx context.Context) (err error) {
	if err := c.begin(ctx); err != nil {
		return err
	}
	if c.checker, err = newChecker(c.files, &c.offered.Copy); err != nil {
		return c.failure("", err)
	}
	for i := range c.log.Files {
		f, text := &c.log.Files[i], c.offered.Files[i].Text
		check := func() error { return c.checker.File(f.Name) }
		var damage error
		if text != nil { // generated for this copy
			c.progress.Copied += f.Bytes
			damage, err = c.store(ctx, f, memoryReader(text), check)
			c.advance(f.Bytes, "")
		} else {
			damage, err = c.copyFile(ctx, f, check)
		}
		if errors.As(err, new(*Failure)) && ctx.Err() == nil {
			c.session.suspect(ctx, c.offered, f.Name) // an unreadable or truncated file needs repair, too
		}
		if damage != nil {
			err = c.handleDamage(ctx, f, damage)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// copyFile stores one file and verifies it with check. It reuses earlier backups where possible, and reads the rest
// from the node. damage is the verdict on a file that has come entirely from the node.
func (c *copier) copyFile(ctx context.Context, f *File, check func() error) (damage, err error) {
	before := c.progress.Done
	defer func() {
		c.progress.Done = before
		c.advance(f.Bytes, "")
	}()
	read := c.reader(ctx, c.session, c.offered, f.Name)
	earlier, err := c.writer.put(ctx, c.log, f, read, c.reuse)
	if !earlier.any {
		if err != nil {
			return nil, err
		}
		return c.verifyNew(f, check)
	}
	if err == nil {
		err = verifyFile(c.files, f, f.CRC != 0, check)
	}
	if err == nil {
		c.reused = true
		return nil, nil
	}
	if errors.Is(err, vfs.ErrNoSpace) || errors.As(err, new(*Failure)) || ctx.Err() != nil {
		return nil, err
	}
	if earlier.from != "" {
		c.Warn(fmt.Sprintf("earlier backup is corrupt or unreadable, copying the file again: %s: %s", earlier.from,
			c.relative(err)))
	}
	c.writer.drop(c.log, f)
	c.progress.Done = before
	return c.store(ctx, f, read, check)
}

// store is copyFile without reuse.
func (c *copier) store(ctx context.Context, f *File, read readFunc, check func() error) (damage, err error) {
	if _, err := c.writer.put(ctx, c.log, f, read, false); err != nil {
		return nil, err
	}
	return c.verifyNew(f, check)
}

// verifyNew separates damage at the source from failures of the target.
func (c *copier) verifyNew(f *File, check func() error) (damage, err error) {
	written := f.CRC
	f.CRC, damage = c.files.verify(f, check)
	if err := c.files.failure(); err != nil {
		return nil, err
	}
	if f.CRC != written {
		return nil, fmt.Errorf("%s is %w after it was written: check the backup's storage", f.Name, ErrCorrupt)
	}
	return damage, nil
}

func memoryReader(data []byte) readFunc {
	return func(at, end int64) ([]byte, error) { return data[at:end], nil }
}

// handleDamage reports a corrupt file to its replica. It returns nil if it could repair the backup's copy.
func (c *copier) handleDamage(ctx context.Context, f *File, damage error) error {
	c.session.suspect(ctx, c.offered, f.Name)
	failure := c.failure(f.Name, damage)
	failure.Corrupt = true
	if c.repairing && logoffline.IsSegment(f.Name) {
		repaired, err := c.repair(ctx, f)
		if repaired {
			c.failed(failure)
			c.Warn(fmt.Sprintf("%s: repaired %s with entries from another replica", c.log.Log, f.Name))
		}
		if repaired || err != nil {
			return err
		}
	}
	c.writer.drop(c.log, f)
	return failure
}

// repair rebuilds a corrupt segment with entries from the other replicas. It is the last resort, for a log whose
// replicas are all corrupt at different positions and do not repair themselves, as in builds before 0.1.0.
func (c *copier) repair(ctx context.Context, f *File) (repaired bool, err error) {
	var donors []*logoffline.Donor
	for _, node := range c.Nodes {
		if node.Name == c.session.node {
			continue
		}
		s, err := openSession(ctx, node)
		if err != nil {
			continue // reported when that node is tried as the source
		}
		defer s.close(ctx)
		i := slices.IndexFunc(s.Logs, func(l OfferedLog) bool { return l.Log == c.offered.Log })
		if i < 0 || s.Logs[i].Source == c.offered.Source {
			continue
		}
		donors = append(donors, &logoffline.Donor{
			Copy: &s.Logs[i].Copy,
			Fetch: func(f *raftlog.CopiedFile) ([]byte, error) {
				return readAll(c.reader(ctx, s, &s.Logs[i], f.Name), 0, f.Bytes)
			},
		})
	}
	if len(donors) == 0 {
		return false, nil
	}
	data, err := c.checker.RepairSegment(&c.offered.Copy, f.Name, donors)
	if err != nil {
		return false, nil // the caller reports the damage
	}
	damage, err := c.store(ctx, f, memoryReader(data), func() error { return c.checker.File(f.Name) })
	return damage == nil && err == nil, err
}

func (c *copier) failure(file string, err error) *Failure {
	return &Failure{Node: c.session.nodeOf(c.offered), Log: c.log.Log, File: file, Reason: c.relative(err)}
}

// relative strips the log's directory from the paths in an error, because the corruption is at the source.
func (c *copier) relative(err error) string {
	return strings.ReplaceAll(err.Error(), c.files.dir()+"/", "")
}

// includeObjects adds the tiered objects to the backup, because their store would be lost together with the node. A
// corrupt object is included as it is, since its other ranges may be intact.
func (r *run) includeObjects(ctx context.Context, s *session, m *Manifest, plan *Plan) (*TieredReport, error) {
	report := &TieredReport{Objects: len(plan.objects), Checked: CheckContents, Included: true}
	sizes, err := plan.listSizes(ctx, nodeStore{run: r, session: s})
	if err != nil {
		return nil, &Failure{Node: s.node, Log: ObjectsLog, Reason: err.Error()}
	}
	log := Log{Log: ObjectsLog, Name: ObjectsLog, Source: ObjectsLog}
	var present []*object
	for _, o := range plan.objects {
		if size, ok := sizes[o.name]; ok && cleanName(o.name) {
			log.Files = append(log.Files, File{Name: o.name, Bytes: size})
			present = append(present, o)
		} else {
			report.Problems = append(report.Problems, plan.problems(o, errMissing)...)
		}
	}
	report.Bytes = log.Bytes()
	r.progress.Total += report.Bytes
	m.Logs = slices.Insert(m.Logs, len(m.Logs)-1, log)
	if err := r.writer.record(ctx, m); err != nil {
		return nil, err
	}
	c := &copier{
		run: r, session: s, log: m.log(ObjectsLog), reuse: true,
		offered: &OfferedLog{Log: GetObject, Copy: raftlog.Copy{ID: ObjectsLog}},
	}
	if err := c.begin(ctx); err != nil {
		return nil, err
	}
	r.advance(0, "tiered data from "+s.node)
	for i, o := range present {
		var problems []TieredProblem
		_, err := c.copyFile(ctx, &c.log.Files[i], func() error {
			var err error
			problems, err = plan.verifyRanges(ctx, &includedStore{log: c.log, files: c.files}, o.ranges)
			if len(problems) > 0 {
				return errors.New(problems[0].Reason)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		report.Problems = append(report.Problems, problems...)
	}
	return report, c.writer.sync(c.log)
}
