package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft"
)

// retryPause is the delay between two rounds over all nodes.
const retryPause = 2 * time.Second

// Job takes one backup.
type Job struct {
	Nodes  []Node // in the order in which they are tried
	Target Target
	Origin Origin
	Time   time.Time // before the first offer
	// RetryFor is how long to keep trying after every node has failed.
	RetryFor time.Duration
	// Check is how thoroughly the tiered objects that the backup refers to are checked.
	Check Check

	Warn func(message string)
	// Progress, if set, is called whenever the backup has advanced.
	Progress func(Progress)
	// Throttle, if set, waits until some of the wanted bytes may be read from a node, and returns their number.
	Throttle func(ctx context.Context, wanted int64) (int64, error)
}

// Progress is the state of a running backup.
type Progress struct {
	Done, Total int64
	Copied      int64 // bytes read from nodes, in all attempts
	Activity    string
}

// Result describes a backup that was written.
type Result struct {
	Manifest *Manifest
	Name     string // the backup's directory, or its id in a bucket
	// Copied is the number of bytes that were read from nodes, or uploaded to a bucket. The rest was reused.
	Copied int64
	// Fallbacks are the failures that the backup has worked around.
	Fallbacks []*Failure
	Tiered    *TieredReport // nil if the backup refers to no tiered data
	Warning   string
}

// Failure describes why a node could not serve a log.
type Failure struct {
	Node    string `json:"node"`
	Log     string `json:"log,omitempty"`
	File    string `json:"file,omitempty"`
	Corrupt bool   `json:"corrupt"` // the file failed verification; otherwise it could not be read
	Reason  string `json:"error"`
}

func (f *Failure) Error() string {
	switch {
	case f.Log == "":
		return f.Node + ": " + f.Reason
	case strings.Contains(f.Reason, f.File):
		return f.Node + ": " + f.Log + ": " + f.Reason
	}
	return f.Node + ": " + f.Log + ": " + f.File + ": " + f.Reason
}

// run is the state of a running Job.
type run struct {
	*Job
	writer   writer
	progress Progress

	repairing bool                // every node has been tried once; see copier.repair
	finished  map[string]Log      // the logs that are copied and verified
	failures  map[string]*Failure // the latest, by log and node
	fallbacks []*Failure
	unheld    string // the warning of an offer that has provided a log
}

// Run takes the backup. It returns both a result and an error if the backup was written, but its tiered data is not
// known to be safe: such a backup still protects everything else.
func (j *Job) Run(ctx context.Context) (*Result, error) {
	w, err := j.Target.newWriter(j)
	if err != nil {
		return nil, err
	}
	defer w.close(ctx)
	r := &run{Job: j, writer: w, finished: map[string]Log{}, failures: map[string]*Failure{}}
	var deadline time.Time
	for ; ; r.repairing = true {
		finished, offers := len(r.finished), 0
		for _, node := range j.Nodes {
			s, err := openSession(ctx, node)
			if err != nil {
				if ctx.Err() != nil {
					return nil, context.Cause(ctx)
				}
				r.failed(&Failure{Node: node.Name, Reason: err.Error()})
				continue
			}
			offers++
			delete(r.failures, " "+node.Name)
			result, err := r.attempt(ctx, s)
			s.close(ctx)
			if result != nil || err != nil {
				return result, err
			}
		}
		if deadline.IsZero() && offers == 0 {
			return nil, r.giveUp("no node can serve a backup")
		}
		if deadline.IsZero() || len(r.finished) > finished {
			deadline = time.Now().Add(j.RetryFor)
		}
		if len(j.Nodes) == 1 && !slices.ContainsFunc(r.pending(), func(f *Failure) bool { return !f.Corrupt }) {
			return nil, r.giveUp("the only available replica is corrupt; see duolog log repair --help")
		}
		if r.repairing && len(r.finished) == finished && !time.Now().Before(deadline) {
			return nil, r.giveUp("no replica provided an intact copy")
		}
		if err := pause(ctx, min(retryPause, j.RetryFor)); err != nil {
			return nil, err
		}
	}
}

// attempt copies the unfinished logs of an offer, and publishes the backup. It returns neither a result nor an error if
// another node or a later offer may succeed; r.failures then holds the reason.
func (r *run) attempt(ctx context.Context, s *session) (*Result, error) {
	m := s.manifest(r.Time, r.Origin)
	r.progress.Done = 0
	for i := range m.Logs {
		if finished, ok := r.finished[m.Logs[i].Log]; ok {
			m.Logs[i] = finished
			r.progress.Done += finished.Bytes()
			s.release(ctx, &s.Logs[i])
		}
	}
	r.progress.Total = m.Bytes()
	if err := r.writer.begin(ctx, m); err != nil {
		return nil, err
	}
	if err := r.writer.record(ctx, m); err != nil {
		return nil, err
	}
	finished := len(r.finished)
	complete, err := r.copyLogs(ctx, s, m)
	if err != nil {
		return nil, err
	}
	if len(r.finished) > finished {
		r.unheld = cmp.Or(r.unheld, s.Warning)
	}
	if !complete {
		s.keepHold = len(r.finished) > finished
		return nil, nil
	}
	return r.finish(ctx, s, m)
}

// copyLogs copies the unfinished logs, and reports whether all are finished.
//
// The metadata must be newer than every shard (see copies.go), so it is only taken from the offer that completes
// the shards.
func (r *run) copyLogs(ctx context.Context, s *session, m *Manifest) (complete bool, err error) {
	complete = true
	for i := range m.Logs {
		log := &m.Logs[i]
		tooEarly := log.Log == kraft.MetadataDir && !complete
		if _, ok := r.finished[log.Log]; ok || tooEarly {
			continue
		}
		c := &copier{run: r, session: s, offered: &s.Logs[i], log: log}
		err := c.copyLog(ctx)
		s.release(ctx, c.offered)
		var failure *Failure
		switch {
		case err == nil:
			r.finished[log.Log] = *log
		case ctx.Err() != nil || !errors.As(err, &failure):
			return false, fmt.Errorf("%s: %w", log.Log, err)
		default:
			r.failed(failure)
			if s.lost() {
				return false, nil
			}
			complete = false
		}
	}
	return complete, nil
}

// finish checks that the logs form a restorable backup, and publishes it.
func (r *run) finish(ctx context.Context, s *session, m *Manifest) (*Result, error) {
	contents := &Contents{Manifest: m, files: r.writer.files}
	plan, err := contents.Plan(ctx, &kraft.Restoration{})
	if err != nil {
		return nil, fmt.Errorf("backup is not restorable: %w", err)
	}
	result := &Result{Manifest: m}
	var unsafe error
	switch {
	case !plan.HasTiered():
	case s.Store == nil && r.unheld == "":
		result.Tiered = plan.Unchecked()
		result.Warning = "the node is too old to check the backup's tiered data; give --store to duolog backup verify"
	case s.Store == nil:
		result.Tiered = plan.Unchecked()
	case s.Store.InDataDir && r.Origin != FromSchedule: // a scheduled backup is itself in that store
		result.Tiered, err = r.includeObjects(ctx, s, m, plan)
	default:
		r.advance(0, "tiered data")
		checker := &TieredChecker{Store: nodeStore{run: r, session: s}, Check: r.Check}
		result.Tiered, unsafe = checker.Run(ctx, plan, func(int64) {})
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	var failure *Failure
	if errors.As(err, &failure) {
		r.failed(failure)
		s.keepHold = true
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if plan.HasTiered() && r.unheld != "" && !result.Tiered.Included {
		result.Warning = r.unheld
		unsafe = errors.New(r.unheld)
	}

	s.keepHold = true // a write that fails may still take effect
	result.Copied, result.Fallbacks = r.progress.Copied, r.fallbacks
	if err := r.writer.publish(ctx, m, result); err != nil {
		return nil, err
	}
	if err := cmp.Or(unsafe, result.Tiered.Err()); err != nil {
		return result, fmt.Errorf("backup %s was written, but may not be restorable in full: %w", result.Name, err)
	}
	return result, nil
}

// reader returns the function that reads a file from a node, within the rate limit. Its errors are *Failure.
func (r *run) reader(ctx context.Context, s *session, l *OfferedLog, file string) readFunc {
	return func(at, end int64) (data []byte, err error) {
		bytes := min(chunkBytes, end-at)
		if r.Throttle != nil {
			if bytes, err = r.Throttle(ctx, bytes); err != nil {
				return nil, err
			}
		}
		data, err = s.request(ctx, l.Log, l.ID, file, at, int(bytes))
		if err == nil && (len(data) == 0 || int64(len(data)) > bytes) {
			err = fmt.Errorf("the node returned %d bytes instead of %d", len(data), bytes)
		}
		if err != nil {
			reason := fmt.Sprintf("read at byte %d: %v", at, err)
			return nil, &Failure{Node: s.nodeOf(l), Log: l.Log, File: file, Reason: reason}
		}
		r.progress.Copied += int64(len(data))
		r.advance(int64(len(data)), "")
		return data, nil
	}
}

// advance counts bytes as done, and changes the activity unless that is empty.
func (r *run) advance(bytes int64, activity string) {
	r.progress.Done += bytes
	r.progress.Activity = cmp.Or(activity, r.progress.Activity)
	if r.Progress != nil {
		r.Progress(r.progress)
	}
}

// failed records the latest failure of a node with a log, and reports it unless it is a repetition.
func (r *run) failed(f *Failure) {
	key := f.Log + " " + f.Node
	if last := r.failures[key]; last == nil || *last != *f {
		r.fallbacks = append(r.fallbacks, f)
		r.Warn(f.Error())
	}
	r.failures[key] = f
}

// pending lists the failures of logs that are not finished yet.
func (r *run) pending() (failures []*Failure) {
	for _, key := range slices.Sorted(maps.Keys(r.failures)) {
		if _, ok := r.finished[r.failures[key].Log]; !ok {
			failures = append(failures, r.failures[key])
		}
	}
	return failures
}

func (r *run) giveUp(reason string) error {
	var reasons []string
	for _, f := range r.pending() {
		reasons = append(reasons, f.Error())
	}
	return fmt.Errorf("backup failed: %s: %s", reason, strings.Join(reasons, "; "))
}
