package backups

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/offline"
)

// Check is how thoroughly tiered objects are checked.
type Check string

// The checks of tiered objects.
const (
	CheckAuto     Check = "auto"     // CheckContents up to 1 GiB, and CheckSizes above
	CheckContents Check = "contents" // read and verify every record
	CheckSizes    Check = "sizes"    // find every object in a listing
	CheckNone     Check = "none"
)

const autoCheckBytes = 1 << 30

var errMissing = errors.New("the object does not exist")

// ErrTieredDamage means that a backup refers to records that cannot be read from their objects.
var ErrTieredDamage = errors.New("tiered objects are missing or corrupt")

// IsOutage reports whether a read has failed for a reason other than the state of its file or object, so that further
// reads would probably fail too.
func IsOutage(err error) bool {
	return err != nil && !slices.ContainsFunc([]error{
		ErrCorrupt, errFormat, objectstore.ErrNotFound, objectstore.ErrArchived, objectstore.ErrRejected,
		vfs.ErrNotExist, vfs.ErrTooLarge, fs.ErrPermission, syscall.EIO, io.ErrUnexpectedEOF,
	}, func(target error) bool { return errors.Is(err, target) })
}

// TieredReport is the result of a check of the tiered objects that a backup refers to.
type TieredReport struct {
	Objects int   `json:"objects"`
	Bytes   int64 `json:"bytes"` // of the objects that were found
	Checked Check `json:"checked"`
	// Included is set if the backup contains the objects.
	Included bool            `json:"included"`
	Problems []TieredProblem `json:"problems,omitempty"`
}

// TieredProblem is a range of records that cannot be read from its object.
type TieredProblem struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	First     int64  `json:"first_offset"`
	Last      int64  `json:"last_offset"`
	Object    string `json:"object"`
	Reason    string `json:"error"`
	// Recoverable is set if no record is lost: the backup's logs also have them, or only a search filter is damaged.
	Recoverable bool `json:"recoverable"`
}

func (p *TieredProblem) String() string {
	text := fmt.Sprintf("topic %s, partition %d, offsets %d to %d: %s: %s", p.Topic, p.Partition, p.First, p.Last,
		p.Object, p.Reason)
	if p.Recoverable {
		text += " (no record is lost)"
	}
	return text
}

// Err summarizes the records that a restore would lack. r may be nil.
func (r *TieredReport) Err() error {
	if r == nil {
		return nil
	}
	var first *TieredProblem
	objects := map[string]bool{}
	for i := range r.Problems {
		if p := &r.Problems[i]; !p.Recoverable {
			first = cmp.Or(first, p)
			objects[p.Object] = true
		}
	}
	if first == nil {
		return nil
	}
	return fmt.Errorf("%d of %d %w; the first is %s", len(objects), r.Objects, ErrTieredDamage, first)
}

// object is a tiered object with the ranges that a backup has in it.
type object struct {
	name     string
	minBytes int64
	ranges   []offline.RemoteRange
}

func groupByObject(ranges []offline.RemoteRange) (objects []*object) {
	slices.SortFunc(ranges, func(a, b offline.RemoteRange) int {
		return cmp.Or(strings.Compare(a.Object, b.Object), bytes.Compare(a.Queue.Topic[:], b.Queue.Topic[:]),
			cmp.Compare(a.Queue.Number, b.Queue.Number), cmp.Compare(a.From, b.From))
	})
	var last *object
	for _, r := range ranges {
		if last == nil || last.name != r.Object {
			last = &object{name: r.Object}
			objects = append(objects, last)
		}
		last.minBytes = max(last.minBytes, r.ObjectBytes)
		last.ranges = append(last.ranges, r)
	}
	return objects
}

// HasTiered reports whether the backup refers to tiered objects.
func (p *Plan) HasTiered() bool { return len(p.objects) > 0 }

// Unchecked returns the report of objects that were not checked.
func (p *Plan) Unchecked() *TieredReport {
	return &TieredReport{Objects: len(p.objects), Checked: CheckNone}
}

// listSizes returns the sizes of those of the backup's objects that exist.
func (p *Plan) listSizes(ctx context.Context, store objectstore.Store) (map[string]int64, error) {
	sizes, listed := map[string]int64{}, map[string]bool{}
	for _, o := range p.objects {
		prefix := path.Dir(o.name) + "/"
		if listed[prefix] {
			continue
		}
		listed[prefix] = true
		if err := objectstore.Walk(ctx, store, prefix, func(found objectstore.Object) error {
			if _, ok := slices.BinarySearchFunc(p.objects, found.Name, func(o *object, name string) int {
				return strings.Compare(o.name, name)
			}); ok {
				sizes[found.Name] = found.Bytes
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return sizes, nil
}

// TieredChecker checks the tiered objects of backups in one store. It reads a range only once, however many backups
// refer to it.
type TieredChecker struct {
	Store objectstore.Store
	Check Check

	intact map[rangeID]bool
}

type rangeID struct {
	object string
	queue  message.Queue
	from   message.Offset
}

// Run checks the objects of a backup. progress receives each verified size. The error is set if the check could not be
// completed. The report is never nil.
func (c *TieredChecker) Run(ctx context.Context, p *Plan, progress func(bytes int64)) (*TieredReport, error) {
	report := p.Unchecked()
	_, report.Included = c.Store.(*includedStore)
	if c.Check == CheckNone {
		return report, nil
	}
	sizes, err := p.listSizes(ctx, c.Store)
	if err != nil {
		return report, fmt.Errorf("cannot check the tiered objects: %w", err)
	}
	for _, size := range sizes {
		report.Bytes += size
	}
	check := CheckSizes
	isSmall := c.Check == CheckAuto && report.Bytes <= autoCheckBytes
	if report.Included || c.Check == CheckContents || isSmall {
		check = CheckContents
	}
	for _, o := range p.objects {
		var problems []TieredProblem
		size, found := sizes[o.name]
		switch {
		case !found:
			problems = p.problems(o, errMissing)
		case size < o.minBytes:
			problems = p.problems(o, fmt.Errorf("the object has %d bytes, expected at least %d", size, o.minBytes))
		case check == CheckContents:
			if problems, err = c.verifyOnce(ctx, p, o); err != nil {
				return report, fmt.Errorf("cannot check the tiered objects: %w", err)
			}
			progress(size)
		}
		report.Problems = append(report.Problems, problems...)
	}
	report.Checked = check
	return report, nil
}

func (c *TieredChecker) verifyOnce(ctx context.Context, p *Plan, o *object) ([]TieredProblem, error) {
	ranges := slices.DeleteFunc(slices.Clone(o.ranges), func(r offline.RemoteRange) bool {
		return c.intact[rangeID{r.Object, r.Queue, r.From}]
	})
	problems, err := p.verifyRanges(ctx, c.Store, ranges)
	if err != nil || len(problems) > 0 {
		return problems, err
	}
	if c.intact == nil {
		c.intact = map[rangeID]bool{}
	}
	for _, r := range ranges {
		c.intact[rangeID{r.Object, r.Queue, r.From}] = true
	}
	return nil, nil
}

// verifyRanges verifies ranges of one object.
func (p *Plan) verifyRanges(
	ctx context.Context, store objectstore.Store, ranges []offline.RemoteRange,
) (problems []TieredProblem, err error) {
	damages, err := offline.VerifyRemoteRanges(ctx, store, ranges)
	for _, d := range damages {
		problems = append(problems, p.problem(&d.RemoteRange, d.Cause))
	}
	return problems, err
}

// problems reports all ranges of an object as unreadable.
func (p *Plan) problems(o *object, cause error) (problems []TieredProblem) {
	for i := range o.ranges {
		problems = append(problems, p.problem(&o.ranges[i], cause))
	}
	return problems
}

func (p *Plan) problem(r *offline.RemoteRange, cause error) TieredProblem {
	problem := TieredProblem{
		Topic: r.Queue.Topic.String(), Partition: r.Queue.Number,
		First: int64(r.From), Last: int64(max(r.From, r.To-1)),
		Object: r.Object, Reason: cause.Error(), Recoverable: r.From >= min(r.To, r.LocalStart),
	}
	if topic, ok := p.image.TopicByID(image.UUID(r.Queue.Topic)); ok {
		problem.Topic = topic.Name
	} else {
		problem.Recoverable = true // the topic was deleted after its shard was copied
	}
	return problem
}

// CopyTiered copies the backup's objects to another store, except those that it already has intact. It skips objects
// that are missing or damaged beyond reading, which a TieredChecker reports.
func (p *Plan) CopyTiered(ctx context.Context, from, to objectstore.Store, progress func(bytes int64)) error {
	sizes, err := p.listSizes(ctx, from)
	if err != nil {
		return err
	}
	for _, o := range p.objects {
		size := sizes[o.name]
		progress(size)
		if problems, err := p.verifyRanges(ctx, to, o.ranges); size == 0 || err == nil && len(problems) == 0 {
			continue
		}
		data, err := from.Get(ctx, o.name, 0, int(size))
		if errors.Is(err, offline.ErrObjectCorrupt) || errors.Is(err, objectstore.ErrNotFound) {
			continue
		}
		if err == nil {
			err = to.Put(ctx, o.name, data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// IncludedObjects returns the tiered objects in the backup as a read-only store, or nil if the backup has none.
func (c *Contents) IncludedObjects(ctx context.Context) objectstore.Store {
	if l := c.log(ObjectsLog); l != nil {
		return &includedStore{log: l, files: c.files(ctx, l)}
	}
	return nil
}

type includedStore struct {
	objectstore.Store // nil: nothing is written
	log               *Log
	files             logFiles
}

func (s *includedStore) List(_ context.Context, prefix, after string) (page []objectstore.Object, err error) {
	for _, f := range s.log.Files { // sorted
		if strings.HasPrefix(f.Name, prefix) && f.Name > after && len(page) < objectstore.PageSize {
			page = append(page, objectstore.Object{Name: f.Name, Bytes: f.Bytes})
		}
	}
	return page, nil
}

func (s *includedStore) Get(ctx context.Context, name string, offset int64, length int) ([]byte, error) {
	var data []byte
	err := readChunks(ctx, s.files, path.Join(s.files.dir(), name), offset, offset+int64(length), func(c []byte) error {
		data = append(data, c...)
		return nil
	})
	if err != nil && !IsOutage(err) {
		err = fmt.Errorf("%w: %v", offline.ErrObjectCorrupt, err)
	}
	return data, err
}
