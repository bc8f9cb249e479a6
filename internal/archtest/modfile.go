package archtest

import (
	"slices"
	"strings"
)

// checkModFile keeps go.mod harmless for programs that import the module. Its requirements become their minimum
// versions, so it must not list dependencies that only the nested modules use, such as third-party clients and tools. A
// replace or exclude directive would break `go install` of a version.
func checkModFile(m *Module) (found []Finding) {
	block := ""
	for i, line := range strings.Split(m.modFile, "\n") {
		line, _, _ = strings.Cut(line, "//")
		words := strings.Fields(line)
		switch {
		case len(words) == 0:
			continue
		case words[0] == ")":
			block = ""
			continue
		case block != "":
			words = append([]string{block}, words...)
		case len(words) == 2 && words[1] == "(":
			block = words[0]
			continue
		}
		report := func(text string) { found = append(found, Finding{"go.mod", i + 1, text}) }
		switch words[0] {
		case "replace", "exclude":
			report(words[0] + ": go install rejects a module with this directive")
		case "require", "tool":
			for _, o := range owners {
				if within(words[1], o.prefix) && !o.tests && !slices.ContainsFunc(o.dirs, m.has) {
					report(words[1] + " is for " + o.allowed() + ", whose go.mod should name it")
				}
			}
		}
	}
	return found
}

// has reports whether a directory belongs to the module itself and not to a nested module.
func (m *Module) has(dir string) bool {
	return !slices.ContainsFunc(m.inner, func(inner string) bool { return within(dir, inner) || within(inner, dir) })
}
