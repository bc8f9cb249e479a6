package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/internal/testing/manual"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
)

// TestPrintedCommandsParse checks every command in the product's messages, help, console and alerts against the real
// commands and flags. hints_test.go runs them.
func TestPrintedCommandsParse(t *testing.T) {
	root, repository, found := newCheckedRoot(), os.DirFS("../.."), map[string]int{}
	skipped := []string{"test", "tests", "testing", "examples", "docs", "bin", "dist", "node_modules"}
	must.OK(t, fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && name != "." &&
			(slices.Contains(skipped, entry.Name()) || entry.Name()[0] == '.') {
			return fs.SkipDir
		}
		kind := path.Ext(name)
		isSource := kind == ".go" || kind == ".ts" || kind == ".tsx" || path.Base(name) == "alerts.yaml"
		if err != nil || !isSource || strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, ".d.ts") {
			return err
		}
		source, err := fs.ReadFile(repository, name)
		if err != nil {
			return err
		}
		for _, message := range messagesIn(t, name, string(source)) {
			count, problems := checkMessage(root, message)
			found[kind] += count
			for _, problem := range problems {
				t.Errorf("%s: %v", name, problem)
			}
		}
		return nil
	}))
	if found[".go"] < 100 || found[".tsx"] < 50 || found[".yaml"] < 10 {
		t.Errorf("too few commands were found: %v", found)
	}
}

func TestHelpExamplesParse(t *testing.T) {
	for _, cmd := range allCommands(newRoot()) {
		page := manual.Page{Blocks: []manual.Block{{Text: cmd.Example}}}
		for _, example := range page.Commands("duolog") {
			if err := validateCommand(example.Args, false); err != nil {
				t.Errorf("%s: duolog %s: %v", cmd.CommandPath(), strings.Join(example.Args, " "), err)
			}
		}
	}
}

func TestWrongPrintedCommandsAreDetected(t *testing.T) {
	root := newCheckedRoot()
	for message, want := range map[string]string{
		"the node of a duolog cluster runs; see duolog group describe VALUE, or duolog doctor": "",
		"duolog delayed list shows them":                "unknown command",
		"see duolog topic lst":                          "unknown command",
		"run duolog topic create VALUE --partitons 3":   "unknown flag",
		"run duolog topic create VALUE --partitions":    "needs a value",
		"or cancel it: duolog partition cancel":         "lacks its arguments",
		"run duolog acl explain VALUE VALUE for a hint": "wrong arguments",
	} {
		_, problems := checkMessage(root, message)
		if got := fmt.Sprint(problems); want == "" && problems != nil || !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %q", message, got, want)
		}
	}
}

func allCommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, c := range cmd.Commands() {
		all = append(all, allCommands(c)...)
	}
	return all
}

func newCheckedRoot() *cobra.Command {
	root := newRoot()
	for _, cmd := range allCommands(root) {
		cmd.InitDefaultHelpFlag()
	}
	return root
}

// In a message, these words stand for one computed word, and for any number of them.
const oneValue, anyValues = "VALUE", "VALUES"

var (
	formatVerb    = regexp.MustCompile(`%(?:\[\d+\])?[-+#.\d]*[sqvd]|\{\{.*?\}\}`)
	consoleString = regexp.MustCompile(`\bt\('([^'\n]*duolog [^'\n]*)'`)
)

// messagesIn returns the texts in a source file that may contain commands.
func messagesIn(t *testing.T, name, source string) (messages []string) {
	switch path.Ext(name) {
	case ".go":
		if strings.Contains(source, "duolog ") {
			messages = stringsInGo(t, name, source)
		}
	case ".yaml":
		for line := range strings.Lines(source) {
			if _, description, ok := strings.Cut(line, "description: "); ok {
				messages = append(messages, strings.Trim(description, "\"\n"))
			}
		}
	default:
		messages = consoleCommands(source)
		for _, found := range consoleString.FindAllStringSubmatch(source, -1) {
			messages = append(messages, found[1])
		}
	}
	for i, message := range messages {
		messages[i] = formatVerb.ReplaceAllString(message, anyValues)
	}
	return messages
}

// stringsInGo returns the string expressions of a file, except for the examples of commands and the keys of tables.
func stringsInGo(t *testing.T, name, source string) (all []string) {
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	must.OK(t, err)
	var visit func(ast.Node) bool
	var fold func(ast.Expr) string
	fold = func(e ast.Expr) string {
		if sum, ok := e.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
			return fold(sum.X) + fold(sum.Y)
		}
		if literal, ok := e.(*ast.BasicLit); ok {
			value, _ := strconv.Unquote(literal.Value) // empty for a number
			return value
		}
		ast.Inspect(e, visit)
		return anyValues
	}
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.KeyValueExpr:
			if key, ok := n.Key.(*ast.Ident); !ok || key.Name != "Example" {
				ast.Inspect(n.Value, visit)
			}
			return false
		case *ast.BinaryExpr:
			if n.Op == token.ADD {
				all = append(all, fold(n))
			}
			return n.Op != token.ADD
		case *ast.BasicLit:
			all = append(all, fold(n))
		}
		return true
	}
	ast.Inspect(file, visit)
	return all
}

var (
	consoleCall = regexp.MustCompile("\\bcli\\(['`]")
	consoleFlag = regexp.MustCompile(`^'?([a-z][a-z-]*)'?(?::|$)`)
)

// consoleCommands turns the calls of the console's function cli into command lines.
func consoleCommands(source string) (lines []string) {
	for _, call := range consoleCall.FindAllStringIndex(source, -1) {
		parts := append(splitList(source[call[0]+len("cli"):]), "[]", "{}")
		verb, _, isComputed := strings.Cut(strings.Trim(parts[0], "'`"), "${")
		words := []string{"run: duolog", strings.TrimSpace(verb)}
		if isComputed {
			lines = append(lines, strings.Join(words, " "))
			continue
		}
		if operands := splitList(parts[1]); parts[1][0] != '[' || strings.Contains(parts[1], "...") {
			words = append(words, anyValues)
		} else {
			words = append(words, slices.Repeat([]string{oneValue}, len(operands))...)
		}
		flags := parts[2]
		if at := regexp.MustCompile(`const ` + regexp.QuoteMeta(flags) + ` = \{`).FindStringIndex(source); at != nil {
			flags = source[at[1]-1:]
		}
		for _, flag := range splitList(flags) {
			if name := consoleFlag.FindStringSubmatch(flag); name != nil {
				words = append(words, "--"+name[1]+"="+oneValue)
			}
		}
		lines = append(lines, strings.Join(words, " ")+" --bootstrap=VALUE --profile=VALUE --login=VALUE")
	}
	return lines
}

// splitList returns the elements of the bracketed list that a text starts with.
func splitList(text string) (items []string) {
	depth, start := 0, 1
	for i, r := range text {
		if strings.ContainsRune("([{", r) {
			depth++
		} else if strings.ContainsRune(")]}", r) {
			depth--
		}
		if depth == 0 && i == 0 {
			return nil
		}
		if depth == 0 || depth == 1 && r == ',' {
			if item := strings.TrimSpace(text[start:i]); item != "" {
				items = append(items, item)
			}
			start = i + 1
		}
		if depth == 0 {
			break
		}
	}
	return items
}

var (
	mention     = regexp.MustCompile(`(?:^|[\s("/])(duolog) [a-z]`)
	clauseEnd   = regexp.MustCompile(`[;)\n]|"?[,.:?]"?(?:\s|$)|"$|" | (?:or|and|\||&&) `)
	instruction = regexp.MustCompile(`(?i)(?:\b(?:run|see|use)|:) "?$`)
	article     = regexp.MustCompile(`(?i)\b(?:a|another|the|each|any|or|one|two) $`)
	plainWord   = regexp.MustCompile(`^[a-z][a-z']*$`)
)

// checkMessage returns the number of commands in a message, and their problems.
func checkMessage(root *cobra.Command, message string) (count int, problems []error) {
	for _, found := range mention.FindAllStringSubmatchIndex(message, -1) {
		before, clause := message[:found[2]], message[found[2]:]
		if end := clauseEnd.FindStringIndex(clause); end != nil {
			clause = clause[:end[0]]
		}
		cmd, length := cli.CommandAt(root, clause)
		rest := strings.Fields(clause[length:])
		var err error
		switch {
		case cmd == nil && resemblesCommand(root, rest),
			cmd != nil && cli.IsCommandGroup(cmd) && len(rest) > 0 && plainWord.MatchString(rest[0]) &&
				!article.MatchString(before):
			err = fmt.Errorf("unknown command")
		case cmd != nil && !cmd.DisableFlagParsing:
			count++
			err = checkArguments(cmd, rest, instruction.MatchString(before))
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", clause, err))
		}
	}
	return count, problems
}

// resemblesCommand reports whether the words after "duolog" are a wrong command rather than prose.
func resemblesCommand(root *cobra.Command, words []string) bool {
	return len(words) > 0 && slices.ContainsFunc(allCommands(root)[1:], func(c *cobra.Command) bool {
		if c.Parent() != root {
			return len(words) > 1 && words[1] == c.Name()
		}
		_, near := image.NearestWithin(1, words[0], slices.Values([]string{c.Name()}))
		return near && len(words[0]) > 3 && !strings.HasSuffix(words[0], "s") // a verb or a plural
	})
}

// checkArguments checks the words after a command's name. Prose may follow. A command that is only mentioned may lack
// its arguments, unlike one that the reader is told to run.
func checkArguments(cmd *cobra.Command, words []string, isInstruction bool) error {
	if len(words) > 0 && plainWord.MatchString(words[0]) {
		words = nil
	}
	var operands []string
	for i := 0; i < len(words); i++ {
		name, isFlag := strings.CutPrefix(words[i], "-")
		if !isFlag || name == "-" {
			operands = append(operands, words[i])
			continue
		}
		name, _, hasValue := strings.Cut(strings.TrimSuffix(name, anyValues), "=")
		flag := findFlag(cmd, name)
		switch {
		case flag == nil:
			return fmt.Errorf("unknown flag %s", words[i])
		case flag.Name == "help":
			return nil
		case !hasValue && flag.NoOptDefVal == "":
			i++
			if i == len(words) {
				return fmt.Errorf("--%s needs a value", flag.Name)
			}
		}
	}
	for len(operands) > 0 && plainWord.MatchString(operands[len(operands)-1]) {
		operands = operands[:len(operands)-1]
	}
	switch {
	case cli.IsCommandGroup(cmd), slices.Contains(operands, anyValues), cmd.ValidateArgs(operands) == nil:
		return nil
	case len(operands) > 0:
		return fmt.Errorf("wrong arguments; the syntax is %s", cmd.UseLine())
	case isInstruction:
		return fmt.Errorf("the command lacks its arguments; the syntax is %s", cmd.UseLine())
	}
	return nil
}

// findFlag looks up a flag without its first dash.
func findFlag(cmd *cobra.Command, name string) *pflag.Flag {
	if long, isLong := strings.CutPrefix(name, "-"); isLong {
		return cmd.Flag(long)
	}
	if len(name) != 1 {
		return nil
	}
	cmd.InheritedFlags() // merges them into Flags
	return cmd.Flags().ShorthandLookup(name)
}
