package archtest

import (
	"go/ast"
	"go/token"
	"regexp"
)

// recordPrefix matches a string literal that begins like the key of a coordinator record: OWNER.KIND/.
var recordPrefix = regexp.MustCompile("^[\"`][a-z0-9]+\\.[a-z0-9_.-]+/")

// checkRecordPrefixes reports key prefixes that are spelled outside rocketcore/records. The records of such a prefix
// would move neither with their slot nor with their partition.
func checkRecordPrefixes(m *Module, report func(*File, token.Pos, string, ...any)) {
	writers := []string{"rocketcore", "service", "kafkacompat", "rocketcompat", "mqttcompat", "registry", "mirror"}
	for _, file := range m.Files {
		if file.Test || file.Dir == "rocketcore/records" || !withinAny(file.Dir, writers) {
			continue
		}
		ast.Inspect(file.syntax, func(n ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok && recordPrefix.MatchString(literal.Value) {
				report(file, n.Pos(), "%s: declare the prefix of a record in rocketcore/records", literal.Value)
			}
			_, isImport := n.(*ast.ImportSpec)
			return !isImport
		})
	}
}
