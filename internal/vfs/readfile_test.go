package vfs

import (
	"errors"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

func TestReadFile(t *testing.T) {
	fs := NewMemory()
	f, err := fs.Create("a")
	must.OK(t, err)
	if _, err := f.WriteAt([]byte("text"), 0); err != nil {
		t.Fatal(err)
	}
	if b, err := ReadFile(fs, "a", 4); string(b) != "text" || err != nil {
		t.Errorf("%q, %v", b, err)
	}
	if b, err := ReadFile(fs, "a", 3); !errors.Is(err, ErrTooLarge) {
		t.Errorf("%q, %v", b, err)
	}
	if b, err := ReadFile(fs, "b", 3); !errors.Is(err, ErrNotExist) {
		t.Errorf("%q, %v", b, err)
	}
}
