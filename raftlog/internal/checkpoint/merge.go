package checkpoint

// maxRuns limits the runs of a checkpoint, because a reader keeps all of them open.
const maxRuns = 16

// mergeFrom returns the index of the first run to merge, or len(runs) if no merge is due.
//
// The first run is rewritten only once as many bytes have been added as it holds. A large state with few changes is
// therefore cheap, and deleted records still leave the disk eventually. Any other run is merged when the later runs
// together exceed it, so a record is rewritten only a few times.
func mergeFrom(runs []runInfo, added int64) int {
	if len(runs) < 2 {
		return len(runs)
	}
	from, later := len(runs)-2, int64(0)
	for i := len(runs) - 2; i >= 0; i-- {
		later += runs[i+1].bytes
		if i > 0 && later > runs[i].bytes {
			from = i
		}
	}
	switch {
	case max(later, added) > runs[0].bytes: // added is reset by a restart
		return 0
	case len(runs) > maxRuns:
		return from
	}
	return len(runs)
}

// compactRuns merges the newest runs, or all of them, if a merge is due, and returns the resulting runs.
func (s *Store) compactRuns(index uint64, runs []runInfo) ([]runInfo, error) {
	from := mergeFrom(runs, s.added)
	if from == len(runs) {
		return runs, nil
	}
	w, err := s.newRun(index)
	if err != nil {
		return nil, err
	}
	keep := Emit(w.add)
	if from == 0 { // no older run remains, so tombstones can be dropped
		keep, s.added = skipTombstones(keep), 0
	}
	if err := s.merge(runs[from:], keep); err != nil {
		return nil, w.abandon(err)
	}
	merged, err := w.finish()
	return append(runs[:from], merged), err
}
