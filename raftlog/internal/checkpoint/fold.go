package checkpoint

// mostRuns is how many runs a checkpoint has at most. Whoever reads it has all of them open.
const mostRuns = 16

// foldFrom returns the first of the runs that are to become one, or len(runs) if all stay.
//
// The first run is rewritten only when as much has been added as it holds. So a large state of which little changes costs little, and what is
// deleted of it does leave the disk. Else a run is folded when the later ones outweigh it, which rewrites a record a few times at most.
func foldFrom(runs []runInfo, added int64) int {
	if len(runs) < 2 {
		return len(runs)
	}
	from, later := len(runs)-2, int64(0)
	for i := len(runs) - 2; i >= 0; i-- {
		if later += runs[i+1].bytes; i > 0 && later > runs[i].bytes {
			from = i
		}
	}
	switch {
	case max(later, added) > runs[0].bytes: // added does not know what came before a restart
		return 0
	case len(runs) > mostRuns:
		return from
	}
	return len(runs)
}

// fold merges some of the newest runs, or all, if that is due, and returns the runs that there are then.
func (s *Store) fold(index uint64, runs []runInfo) ([]runInfo, error) {
	from := foldFrom(runs, s.added)
	if from == len(runs) {
		return runs, nil
	}
	w, err := s.newRun(index)
	if err != nil {
		return nil, err
	}
	keep := Emit(w.add)
	if from == 0 { // no run is left in which a deletion could hide anything
		keep, s.added = living(keep), 0
	}
	if err := s.merge(runs[from:], keep); err != nil {
		return nil, w.abandon(err)
	}
	folded, err := w.finish()
	return append(runs[:from], folded), err
}
