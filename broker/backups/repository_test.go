package backups

import (
	"fmt"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
	"github.com/duolog/duolog/internal/testing/must"
)

func TestChoose(t *testing.T) {
	one := []Backup{{ID: "1", Series: "a"}, {ID: "2", Series: "a"}}
	two := append([]Backup{{ID: "0", Series: "b"}}, one...)
	for _, test := range []struct {
		all               []Backup
		id, want, problem string
	}{
		{all: one, want: "2"},
		{all: one, id: "latest", want: "2"},
		{all: two, id: "0", want: "0"},
		{all: one, id: "3", problem: `place has no backup "3"`},
		{all: two, problem: "several clusters"},
		{problem: "place contains no complete backup"},
	} {
		got, err := (&Repository{location: "place"}).Choose(test.all, test.id)
		if got.ID != test.want || test.problem != "" && !strings.Contains(fmt.Sprint(err), test.problem) {
			t.Errorf("%+v: %q, %v", test, got.ID, err)
		}
	}
}

// The directory of an object store is recognized by its scheduled backups.
func TestRepositoryDescribesAndDeletes(t *testing.T) {
	for _, location := range []string{"s3://bucket", "directory"} {
		bucketTest(t, func(w *world) {
			w.backUp(named("a", "b"), FromSchedule)
			w.backUp(named("b", "cd"), FromCommand)
			r, err := OpenRepository(location, Access{
				OpenStore: func(string, s3.Config) (objectstore.Store, error) { return &w.store, nil },
				Warn:      func(message string) { w.Error(message) },
			})
			must.OK(w, err)
			all, err := r.List(w.Context())
			must.OK(w, err)
			rows, err := r.Describe(w.Context(), all)
			if err != nil || !r.IsStore() || len(rows) != 2 || rows[0].Origin != FromSchedule || rows[1].Bytes != 3 {
				w.Fatalf("%s: %+v, %v", location, rows, err)
			}
			if _, err := r.Delete(w.Context(), all, []string{all[0].ID, "unknown"}); err == nil || len(w.list()) != 2 {
				w.Errorf("with an unknown id, %d backups are left: %v", len(w.list()), err)
			}
			_, err = r.Delete(w.Context(), all, []string{all[0].ID})
			must.OK(w, err)
			w.wantParts("b cd")
			if rows, err := r.Describe(w.Context(), all); err != nil || len(rows) != 1 {
				w.Errorf("a deleted backup is described: %+v, %v", rows, err)
			}
		})
	}
}
