package httpapi

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

const defaultLimit = 50

type limited struct {
	Limit int `query:"limit" max:"1000"`
}

func (l limited) limit() int { return cmp.Or(l.Limit, defaultLimit) }

// paging holds the query parameters of a list.
type paging struct {
	limited
	Search string `query:"search"`
	Sort   string `query:"sort"`
	Desc   bool   `query:"desc"`
	Offset int    `query:"offset"`
}

type page[T any] struct {
	Items  []T     `json:"items"`
	Total  int     `json:"total"`
	Silent []int32 `json:"silent"`
}

// orders maps a list's sortable columns, other than the name, to their comparison functions.
type orders[T any] map[string]func(a, b T) int

func by[T any, K cmp.Ordered](key func(T) K) func(a, b T) int {
	return func(a, b T) int { return cmp.Compare(key(a), key(b)) }
}

// pageOf filters, sorts and pages rows. Ties are broken by name, so that pages do not overlap.
func pageOf[T any](p paging, rows []T, unreachable []int32, name func(T) string, others orders[T]) (page[T], error) {
	others["name"] = by(name)
	order, ok := others[cmp.Or(p.Sort, "name")]
	if !ok {
		return page[T]{}, invalid("sort is %.100q, must be one of %s", p.Sort,
			strings.Join(slices.Sorted(maps.Keys(others)), ", "))
	}
	if search := strings.ToLower(p.Search); search != "" {
		rows = slices.DeleteFunc(rows, func(row T) bool {
			return !strings.Contains(strings.ToLower(name(row)), search)
		})
	}
	sign := 1
	if p.Desc {
		sign = -1
	}
	slices.SortFunc(rows, func(a, b T) int { return cmp.Or(sign*order(a, b), strings.Compare(name(a), name(b))) })
	rest := rows[min(p.Offset, len(rows)):]
	return page[T]{array(rest[:min(p.limit(), len(rest))]), len(rows), unreachable}, nil
}
