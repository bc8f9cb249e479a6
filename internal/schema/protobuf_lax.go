package schema

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Confluent's registry parses a .proto file and does not compile it. A file that the compiler rejects is therefore
// repaired until it compiles. The repairs keep the numbers and types of all fields, and do not change the stored text.

// toleratedErrors are parts of the parser's messages about faults that have a repair.
var toleratedErrors = []string{"map_entry", "first value", "allow_alias"}

// parseUnlinked returns the descriptor of a .proto file, whose names and options are not resolved.
func parseUnlinked(path, text string) (*descriptorpb.FileDescriptorProto, error) {
	tree, err := parser.Parse(path, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	var fault error
	keepFault := func(err reporter.ErrorWithPos) error {
		tolerated := func(part string) bool { return strings.Contains(err.Error(), part) }
		if !slices.ContainsFunc(toleratedErrors, tolerated) {
			fault = err
		}
		return fault
	}
	_, _ = parser.ResultFromAST(tree, true, reporter.NewHandler(reporter.NewReporter(keepFault, nil))) // sets fault
	if fault != nil {
		return nil, fault
	}
	result, err := parser.ResultFromAST(tree, false, reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	return result.FileDescriptorProto(), nil
}

type uninterpreted = descriptorpb.UninterpretedOption

func isMapEntryOption(o *uninterpreted) bool {
	return len(o.Name) == 1 && o.Name[0].GetNamePart() == "map_entry" && o.GetIdentifierValue() == "true"
}

// convertMapEntries turns the messages with the option map_entry into the entries of maps. It reports whether one
// precedes another message, whose index in Confluent's wire format then depends on the form of the map.
func convertMapEntries(messages []*descriptorpb.DescriptorProto) (shiftsIndexes bool) {
	for _, parent := range messages {
		converted := false
		for _, m := range parent.NestedType {
			if slices.ContainsFunc(m.GetOptions().GetUninterpretedOption(), isMapEntryOption) && isEntryOf(parent, m) {
				m.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
				converted = true
			} else if converted && !m.GetOptions().GetMapEntry() {
				shiftsIndexes = true
			}
		}
		if convertMapEntries(parent.NestedType) {
			shiftsIndexes = true
		}
	}
	return shiftsIndexes
}

// isEntryOf reports whether a message has the name and the fields that the compiler gives to the entry of a map.
func isEntryOf(parent, entry *descriptorpb.DescriptorProto) bool {
	f := entry.Field
	if len(f) != 2 || f[0].GetName() != "key" || f[0].GetNumber() != 1 || f[1].GetName() != "value" ||
		f[1].GetNumber() != 2 {
		return false
	}
	return slices.ContainsFunc(parent.Field, func(f *descriptorpb.FieldDescriptorProto) bool {
		return f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED &&
			strings.HasSuffix("."+f.GetTypeName(), "."+entry.GetName()) &&
			jsonName("_"+f.GetName())+"Entry" == entry.GetName()
	})
}

// repairFile removes the options that need a definition, renames conflicting names, and sets the imports.
func repairFile(file *descriptorpb.FileDescriptorProto, text string, references []Reference) {
	repairImports(file, text, references)
	if file.Options != nil {
		file.Options.UninterpretedOption = encodingOptions(file.Options.UninterpretedOption)
	}
	file.Service = nil
	repairScope(file.GetSyntax() == "proto3", file.MessageType, file.EnumType, file.Extension)
}

// encodingOptions returns the options that affect the wire format.
func encodingOptions(all []*uninterpreted) []*uninterpreted {
	return slices.DeleteFunc(all, func(o *uninterpreted) bool {
		name := o.Name[0]
		return name.GetIsExtension() || name.GetNamePart() != "packed" && name.GetNamePart() != "features"
	})
}

// uniqueName returns name, with a number if its key is taken, and takes that key.
func uniqueName(taken map[string]int, name string, key func(string) string) *string {
	unique := name
	for taken[key(unique)] > 0 {
		taken[key(name)]++
		unique = name + "_" + strconv.Itoa(taken[key(name)])
	}
	taken[key(unique)]++
	return &unique
}

// repairScope repairs the declarations of a file or of a message.
func repairScope(
	proto3 bool, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto,
	fields []*descriptorpb.FieldDescriptorProto,
) {
	names, jsonNames := map[string]int{}, map[string]int{}
	for _, f := range fields {
		if f.Options != nil {
			f.Options.UninterpretedOption = encodingOptions(f.Options.UninterpretedOption)
		}
		if names[f.GetName()] == 0 { // a repeated name remains an error
			names[f.GetName()]++
			f.Name = uniqueName(jsonNames, f.GetName(), jsonName)
		}
		f.JsonName = new(jsonName(f.GetName()))
	}
	for _, m := range messages {
		names[m.GetName()]++
		if !m.GetOptions().GetMapEntry() {
			m.Options = nil
		}
		for _, oneof := range m.OneofDecl {
			oneof.Options = nil
		}
		for _, numbers := range m.ExtensionRange {
			numbers.Options = nil
		}
		repairScope(proto3, m.NestedType, m.EnumType, slices.Concat(m.Field, m.Extension))
	}
	for _, e := range enums {
		names[e.GetName()]++
	}
	for _, e := range enums {
		if proto3 {
			putZeroFirst(e)
		}
		e.Options = nil
		for _, v := range e.Value { // the values of all enums share the scope
			v.Options = nil
			v.Name = uniqueName(names, v.GetName(), strings.Clone)
		}
	}
}

// putZeroFirst gives an enum the default value that proto3 requires.
func putZeroFirst(e *descriptorpb.EnumDescriptorProto) {
	zero := &descriptorpb.EnumValueDescriptorProto{Name: new(e.GetName() + "_ZERO_VALUE"), Number: new(int32(0))}
	i := slices.IndexFunc(e.Value, func(v *descriptorpb.EnumValueDescriptorProto) bool { return v.GetNumber() == 0 })
	if i >= 0 {
		zero = e.Value[i]
		e.Value = slices.Delete(e.Value, i, i+1)
	}
	e.Value = slices.Insert(e.Value, 0, zero)
}

var builtInName = regexp.MustCompile(`\b(google\.protobuf|google\.type|confluent\.type)\.(\w+)`)

// repairImports removes the imports of unknown files. It adds the references, and the built-in files that the text
// uses.
func repairImports(file *descriptorpb.FileDescriptorProto, text string, references []Reference) {
	known := map[string]bool{file.GetName(): true} // a cycle remains an error
	var needed []string
	for _, r := range references {
		known[r.Name] = true
		needed = append(needed, r.Name)
	}
	for _, name := range builtInName.FindAllStringSubmatch(blankComments(text), -1) {
		if path, ok := builtInFileOf(name[1], name[2]); ok {
			needed = append(needed, path)
		}
	}
	var imports []string
	var public []int32
	for i, path := range file.Dependency {
		if _, builtIn := builtInImport(path); !builtIn && !known[path] && !strings.HasPrefix(path, "google/protobuf/") {
			continue
		}
		if slices.Contains(file.PublicDependency, int32(i)) {
			public = append(public, int32(len(imports)))
		}
		imports = append(imports, path)
	}
	needed = slices.DeleteFunc(needed, func(path string) bool { return path == file.GetName() })
	file.Dependency = distinct(append(imports, needed...))
	file.PublicDependency, file.WeakDependency = public, nil
}

// formatTokens prints a .proto file without comments, and with one declaration on each line.
func formatTokens(text string) string {
	var b strings.Builder
	depth, previous := 0, "\n"
	for _, token := range protoToken.FindAllString(blankComments(text), -1) {
		if token == "}" {
			depth = max(depth-1, 0)
		}
		switch {
		case previous == "\n":
			b.WriteString(strings.Repeat("  ", depth))
		case !strings.Contains("([<", previous) && !strings.Contains(";,:)]<>", token):
			b.WriteByte(' ')
		}
		b.WriteString(token)
		previous = token
		if token == "{" {
			depth++
		}
		if strings.Contains(";{}", token) {
			previous = "\n"
			b.WriteString(previous)
		}
	}
	return b.String()
}

var protoToken = regexp.MustCompile(`"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[\w.+-]+|\S`)

// isPrinted reports whether a .proto file has no comments and one declaration on each line, as a serializer prints it.
func isPrinted(text string) bool {
	for _, at := range protoToken.FindAllStringIndex(text, -1) {
		if text[at[0]:at[1]] == ";" && at[1] < len(text) && text[at[1]] != '\n' {
			return false
		}
	}
	return strings.Contains(text, ";\n") && blankComments(text) == text
}
