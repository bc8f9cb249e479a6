// Package logtext captures log output in tests.
package logtext

import (
	"strings"
	"sync"
)

// Text is a buffer that is safe for concurrent use. The zero value is empty.
type Text struct {
	mu   sync.Mutex
	text strings.Builder // guarded by mu
}

// Write adds to the text.
func (t *Text) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(p)
}

// String returns all text written so far.
func (t *Text) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}
