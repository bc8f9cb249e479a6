package index

import (
	"log/slog"
	"math/rand/v2"
	"path"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

func TestOnlyLostIndexFilesWarn(t *testing.T) {
	l, fs, logged := newModel(), vfs.NewMemory(), &logtext.Text{}
	r := rand.New(rand.NewPCG(5, 5))
	for sequence := uint64(1); sequence <= 3; sequence++ {
		l.fill(r, sequence, 3, 4, nil)
	}
	var s *Set
	s, err := Open(Config{
		FS: fs, Dir: "index", UID: testUID, CacheBytes: 64 << 10, Rebuild: l.rebuild(func() *Set { return s }),
		Logger: slog.New(slog.NewTextHandler(logged, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	must.OK(t, err)
	defer func() { _ = s.Close() }()
	name := Name{Level: 0, Number: 1}
	_, missing := s.open(name)

	// A copied replica has segments and no index. A reader may see that just before the worker builds the file.
	must.OK(t, s.Reconcile(l.segments, l.next-1))
	settle(t, s)
	must.OK(t, s.repair(name, missing))
	if built := s.rebuilt.Load(); built != 3 || logged.String() != "" {
		t.Fatalf("built %d files for 3 segments, and logged:\n%s", built, logged)
	}

	must.OK(t, fs.Remove(path.Join("index", name.file())))
	s.files.drop(name)
	must.OK(t, s.with(name, func(*file) error { return nil }))
	if !strings.Contains(logged.String(), "rebuilding corrupt or missing index file") {
		t.Errorf("no warning for a lost file: %q", logged)
	}
}
