package migration

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// guide holds the commands of a guide that have not been run yet.
type guide struct {
	*lab
	commands []string
}

// readGuide returns the lines of a page that start with `duolog mirror`, with the example address replaced.
func (l *lab) readGuide(page, example, address string) *guide {
	g := &guide{lab: l}
	content := strings.ReplaceAll(string(must(os.ReadFile(filepath.Join("docs", page)))), "\\\n", "")
	for line := range strings.Lines(content) {
		if strings.HasPrefix(line, "duolog mirror ") {
			require(!strings.Contains(line, "--from-") || strings.Contains(line, example), "unknown source in %s", line)
			command := strings.Join(strings.Fields(line), " ")
			g.commands = append(g.commands, strings.ReplaceAll(command, example, address))
		}
	}
	return g
}

// before runs the commands that precede the first one that contains a text.
func (g *guide) before(text string) {
	n := slices.IndexFunc(g.commands, func(c string) bool { return strings.Contains(c, text) })
	require(n >= 0, "the guide has no further command with %q", text)
	for range n {
		g.next()
	}
}

// through is like before, but also runs that command.
func (g *guide) through(text string) {
	g.before(text)
	g.next()
}

// check repeats the next command, which changes nothing, until it succeeds. The source may have just started, or the
// copy may lag.
func (g *guide) check() { g.eventually(g.next) }

// next runs the next command. --yes stands in for the operator's confirmation.
func (g *guide) next() {
	args := strings.Fields(strings.ReplaceAll(g.commands[0], "'", ""))[1:] // no quoted word has a space
	if args[1] == "reverse" {
		args = append(args, "--yes")
	}
	g.logf("$ %s\n%s", g.commands[0], g.duolog(args...))
	g.commands = g.commands[1:]
}

// end deletes the mirror, which must be the guide's last step. That is refused while messages are pending.
func (g *guide) end() {
	g.before("delete")
	g.eventually(g.next)
	require(len(g.commands) == 0, "the guide continues with %q", g.commands)
}
