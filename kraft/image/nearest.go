package image

import "iter"

// nearestCandidates bounds the work of Nearest.
const nearestCandidates = 10_000

// maxEdits is the largest edit distance of a suggestion.
const maxEdits = 3

// Nearest finds a topic name for a "did you mean" suggestion: the one with the smallest edit distance, allowing one
// edit per four characters of the name (at least one, at most three). It checks the first 10,000 topics and skips
// internal ones, and those that visible rejects. It calls visible only for similar names.
func (i *Image) Nearest(name string, visible func(*Topic) bool) (string, bool) {
	return NearestOf(name, func(yield func(string) bool) {
		for t := range i.Topics() {
			if t.Internal || distance(name, t.Name, maxEdits+1) <= maxEdits && !visible(t) {
				continue
			}
			if !yield(t.Name) {
				return
			}
		}
	})
}

// NearestOf is Nearest over any list of names.
func NearestOf(name string, names iter.Seq[string]) (nearest string, found bool) {
	return NearestWithin(min(max(len(name)/4, 1), maxEdits), name, names)
}

// NearestWithin is like NearestOf with an explicit maximum edit distance. The first of equally close names wins.
func NearestWithin(changes int, name string, names iter.Seq[string]) (nearest string, found bool) {
	if len(name) > MaxNameBytes {
		return "", false
	}
	limit := changes + 1
	seen := 0
	for candidate := range names {
		seen++
		if seen > nearestCandidates {
			break
		}
		if limit == 1 && candidate != name {
			continue // only an exact match could be closer
		}
		if d := distance(name, candidate, limit); d < limit {
			nearest = candidate
			found = true
			limit = d
		}
		if limit == 0 {
			break
		}
	}
	return nearest, found
}

// distance returns the Damerau-Levenshtein distance (adjacent transpositions only), capped at limit. Only cells closer
// than limit to the diagonal can matter, so no others are computed.
func distance(a, b string, limit int) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit || len(b) > MaxNameBytes {
		return limit
	}
	var rows [3][MaxNameBytes + 2]uint8
	before := &rows[0]
	last := &rows[1]
	row := &rows[2]
	for j := range min(len(b), limit+1) + 1 {
		row[j] = uint8(min(j, limit))
	}
	far := uint8(limit)
	for i := 1; i <= len(a); i++ {
		before, last, row = last, row, before
		low, high := max(1, i-limit), min(len(b), i+limit)
		row[low-1], row[high+1] = far, far
		if low == 1 {
			row[0] = uint8(min(i, limit))
		}
		best := row[low-1]
		for j := low; j <= high; j++ {
			d := min(last[j], row[j-1]) + 1
			if a[i-1] == b[j-1] {
				d = min(d, last[j-1])
			} else {
				d = min(d, last[j-1]+1)
			}
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				d = min(d, before[j-2]+1)
			}
			row[j] = min(d, far)
			best = min(best, row[j])
		}
		if best >= far {
			return limit
		}
	}
	return int(row[len(b)])
}
