package archtest

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// paraphrases maps words that have replaced technical terms in this project to the terms. Only words without another
// use in a message broker are listed.
var paraphrases = map[string]string{
	"anew":      "again, recreate",
	"anybody":   "the subject's name",
	"lend":      "lease, acquire",
	"lending":   "lease, acquire",
	"lends":     "lease, acquire",
	"lent":      "leased, in flight",
	"nobody":    "the subject's name",
	"refusal":   "rejection",
	"refusals":  "rejections",
	"sentence":  "error message",
	"sentences": "error messages",
	"sitting":   "run",
	"somebody":  "the subject's name",
	"stories":   "traces",
	"story":     "trace",
	"tongue":    "alias",
	"tongues":   "aliases",
	"whoever":   "the subject's name",
}

// wordPattern splits camel case, snake case and prose alike.
var wordPattern = regexp.MustCompile(`[A-Z]?[a-z]+`)

// messageCalls are the functions whose string arguments are log messages or error texts.
var messageCalls = []string{
	"New", "Errorf", "Debug", "Info", "Warn", "Error", "DebugContext", "InfoContext", "WarnContext", "ErrorContext",
	"reject",
}

// checkLanguage reports paraphrases in declared identifiers, and in the product's log messages and errors. A field
// whose JSON name is released keeps that name in its tag.
func checkLanguage(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		check := func(at token.Pos, text string) {
			for _, word := range wordPattern.FindAllString(text, -1) {
				if term, found := paraphrases[strings.ToLower(word)]; found {
					report(file, at, "%q in %q is a paraphrase: use %s", word, text, term)
				}
			}
		}
		product := !file.Test && !within(file.Dir, "test")
		ast.Inspect(file.syntax, func(n ast.Node) bool {
			for _, name := range declaredNames(n) {
				check(name.Pos(), name.Name)
			}
			if call, ok := n.(*ast.CallExpr); ok && product && slices.Contains(messageCalls, calledName(call)) {
				for _, arg := range call.Args {
					for _, literal := range stringLiterals(arg) {
						text, _ := strconv.Unquote(literal.Value) // the parser has validated it
						check(literal.Pos(), text)
					}
				}
			}
			return true
		})
	}
}

func declaredNames(n ast.Node) (names []*ast.Ident) {
	switch n := n.(type) {
	case *ast.FuncDecl:
		return []*ast.Ident{n.Name}
	case *ast.TypeSpec:
		return []*ast.Ident{n.Name}
	case *ast.ValueSpec:
		return n.Names
	case *ast.Field:
		return n.Names
	case *ast.AssignStmt:
		for _, left := range n.Lhs {
			if name, ok := left.(*ast.Ident); ok && n.Tok == token.DEFINE {
				names = append(names, name)
			}
		}
	}
	return names
}

func calledName(call *ast.CallExpr) string {
	switch f := call.Fun.(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		return f.Sel.Name
	}
	return ""
}

// stringLiterals returns the literals of a string or of a concatenation.
func stringLiterals(e ast.Expr) []*ast.BasicLit {
	switch e := e.(type) {
	case *ast.BasicLit:
		if e.Kind == token.STRING {
			return []*ast.BasicLit{e}
		}
	case *ast.BinaryExpr:
		return append(stringLiterals(e.X), stringLiterals(e.Y)...)
	}
	return nil
}
