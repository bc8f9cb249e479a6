package output

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/text"
)

const (
	// progressDelay keeps quick commands from showing a progress line.
	progressDelay    = time.Second
	progressInterval = 250 * time.Millisecond
)

// ProgressLine is a status line that is redrawn in place on a terminal. On any other writer it prints nothing, so that
// logs and pipes stay clean.
type ProgressLine struct {
	out    io.Writer
	status func(elapsed time.Duration) string
	began  time.Time

	mu      sync.Mutex
	timer   *time.Timer // nil if the line is stopped or out is not a terminal
	visible bool
	midLine bool // other output has left the cursor inside a line
}

// StartProgress shows the result of status on out until stop is called. status runs on another goroutine.
func StartProgress(out io.Writer, status func(elapsed time.Duration) string) *ProgressLine {
	p := &ProgressLine{out: out, status: status, began: time.Now()}
	if IsTerminal(out) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.timer = time.AfterFunc(progressDelay, p.draw)
	}
	return p
}

func (p *ProgressLine) draw() {
	line := text.Escape(p.status(time.Since(p.began)))
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timer == nil {
		return
	}
	if !p.midLine {
		// Line wrapping is off while the line is written, because a wrapped line cannot be erased.
		fmt.Fprintf(p.out, "\r\x1b[K\x1b[?7l%s\x1b[?7h", line)
		p.visible = true
	}
	p.timer.Reset(progressInterval)
}

// Stop erases the line. It may be called more than once.
func (p *ProgressLine) Stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
	p.erase()
}

func (p *ProgressLine) erase() {
	if p.visible {
		fmt.Fprint(p.out, "\r\x1b[K")
		p.visible = false
	}
}

// above returns a writer for other output to w, which appears above the progress line.
func (p *ProgressLine) above(w io.Writer) io.Writer {
	if !IsTerminal(w) {
		return w
	}
	return &aboveProgress{p, w}
}

type aboveProgress struct {
	line *ProgressLine
	out  io.Writer
}

func (a *aboveProgress) Write(b []byte) (int, error) {
	a.line.mu.Lock()
	defer a.line.mu.Unlock()
	if len(b) > 0 {
		a.line.erase()
		a.line.midLine = b[len(b)-1] != '\n'
	}
	return a.out.Write(b)
}

// IsTerminal reports whether w is a character device, other than a terminal that cannot move its cursor.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(interface{ Stat() (os.FileInfo, error) })
	if !ok || os.Getenv("TERM") == "dumb" {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
