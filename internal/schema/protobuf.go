package schema

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/reporter"
	//lint:ignore SA1019 the printer accepts only these descriptors
	"github.com/jhump/protoreflect/desc"
	"github.com/jhump/protoreflect/desc/protoprint"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protoFileName is the name of the file that is parsed. A schema has no name of its own.
const protoFileName = "default"

var errNotProtobuf = errors.New("the text is neither a .proto file nor a serialized descriptor")

func parseProtobuf(text string, references []Reference) (*Schema, error) {
	c, err := compileInAnyDialect(text, references)
	if err != nil {
		return nil, err
	}
	s := &Schema{kind: Protobuf, dialect: c.dialect, countsEntries: c.shiftsIndexes, printed: isPrinted(text)}
	// The printer would lose what the repairs have changed, and the position of a map's entry.
	repaired := c.dialect == Lax && c.isText
	if repaired || c.shiftsIndexes {
		s.text = formatTokens(text)
	} else {
		if text, err = printProtobuf(c.file, false); err != nil {
			return nil, err
		}
		// The stored text must compile, and the result must not depend on the form in which the schema arrived.
		if c, err = compileProtobuf(text, references, c.dialect); err != nil {
			return nil, err
		}
		s.text = text
		if c.dialect != Lax {
			if s.text, err = printProtobuf(c.file, false); err != nil {
				return nil, err
			}
		}
	}
	if c.dialect == Lax {
		s.normalized = formatTokens(s.text)
	} else if s.normalized, err = printProtobuf(c.file, true); err != nil {
		return nil, err
	}
	file := c.file
	s.protobuf = file
	s.protoTypes = sync.OnceValue(func() *dynamicpb.Types { return typesOf(file) })
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(file))
	s.serialized = base64.StdEncoding.EncodeToString(data)
	return s, err
}

// compiled is a compiled schema.
type compiled struct {
	file          protoreflect.FileDescriptor
	dialect       Dialect
	isText        bool // not a serialized descriptor; known only in the dialects that convert texts
	shiftsIndexes bool // see convertMapEntries
}

// compileInAnyDialect uses the strictest dialect that accepts a schema. An error is that of the compiler's own rules,
// which has a position.
func compileInAnyDialect(text string, references []Reference) (*compiled, error) {
	c, err := compileProtobuf(text, references, Standard)
	if err != nil && strings.Contains(err.Error(), "map_entry") {
		c, err = compileProtobuf(text, references, MapEntries)
	}
	if err != nil {
		if lax, laxErr := compileProtobuf(text, references, Lax); laxErr == nil {
			return lax, nil
		}
	}
	return c, err
}

// convert returns the descriptor of a .proto file in a dialect that the compiler does not know.
func (c *compiled) convert(path, text string, references []Reference) (*descriptorpb.FileDescriptorProto, error) {
	file, err := parseUnlinked(path, text)
	if err != nil {
		return nil, err
	}
	shiftsIndexes := convertMapEntries(file.MessageType)
	if path == protoFileName {
		c.isText, c.shiftsIndexes = true, shiftsIndexes
	}
	if c.dialect == Lax {
		// A reference can use only those before it.
		if i := slices.IndexFunc(references, func(r Reference) bool { return r.Name == path }); i >= 0 {
			references = references[:i]
		}
		repairFile(file, text, references)
	}
	return file, nil
}

func compileProtobuf(text string, references []Reference, dialect Dialect) (*compiled, error) {
	c, texts := &compiled{dialect: dialect}, map[string]string{}
	for _, r := range references {
		texts[r.Name] = r.Text
	}
	texts[protoFileName] = text
	var size protoSize
	find := func(path string) (protocompile.SearchResult, error) {
		text, given := texts[path]
		if !given {
			var ok bool
			if text, ok = builtInImport(path); !ok {
				return protocompile.SearchResult{}, fmt.Errorf("import %q is not among the schema's references",
					shorten(path))
			}
		}
		data, err := base64.StdEncoding.DecodeString(text)
		if err != nil || len(data) == 0 {
			if err := size.addText(text); err != nil || dialect == Standard || !given {
				return protocompile.SearchResult{Source: strings.NewReader(text)}, err
			}
			file, err := c.convert(path, text, references)
			return protocompile.SearchResult{Proto: file}, err
		}
		file := &descriptorpb.FileDescriptorProto{}
		if err := (proto.UnmarshalOptions{RecursionLimit: maxProtoDepth}).Unmarshal(data, file); err != nil {
			return protocompile.SearchResult{}, errNotProtobuf
		}
		file.Name, file.SourceCodeInfo = &path, nil
		addJSONNames(file.Extension, file.MessageType)
		return protocompile.SearchResult{Proto: file}, size.addDescriptor(file)
	}
	compiler := protocompile.Compiler{ // without parallelism, calls of find do not overlap
		Resolver: protocompile.WithStandardImports(protocompile.ResolverFunc(find)), MaxParallelism: 1,
	}
	files, err := compiler.Compile(context.Background(), protoFileName)
	if err != nil {
		return nil, protobufError(err)
	}
	c.file = files[0]
	return c, nil
}

// protobufError omits protoFileName from the position of an error.
func protobufError(err error) error {
	e, ok := errors.AsType[reporter.ErrorWithPos](err)
	switch {
	case !ok || e.GetPosition().Filename != protoFileName:
		return err
	case e.GetPosition().Line == 0: // in a descriptor
		return e.Unwrap()
	}
	return fmt.Errorf("line %d, column %d: %w", e.GetPosition().Line, e.GetPosition().Col, e.Unwrap())
}

// addJSONNames gives fields the default JSON name, which generated code omits. The printer would print an empty one.
func addJSONNames(fields []*descriptorpb.FieldDescriptorProto, messages []*descriptorpb.DescriptorProto) {
	for _, f := range fields {
		if f.JsonName == nil {
			f.JsonName = new(jsonName(f.GetName()))
		}
	}
	for _, m := range messages {
		addJSONNames(slices.Concat(m.Field, m.Extension), m.NestedType)
	}
}

// jsonName converts a name with underscores to camel case.
func jsonName(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words[1:] {
		if word != "" {
			words[i+1] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// printProtobuf never reorders messages, because records identify a message by its position.
func printProtobuf(file protoreflect.FileDescriptor, normalize bool) (string, error) {
	wrapped, err := desc.WrapFile(file)
	if err != nil {
		return "", err
	}
	printer := protoprint.Printer{Compact: true}
	if normalize {
		printer.CustomSortFunction = func(a, b protoprint.Element) bool {
			switch kind := a.Kind(); {
			case kind != b.Kind():
				return kind < b.Kind()
			case kind == protoprint.KindImport, kind == protoprint.KindOption:
				return a.Name() < b.Name()
			case kind == protoprint.KindField:
				return a.Number() < b.Number()
			case kind == protoprint.KindEnumValue && file.Syntax() == protoreflect.Proto3:
				return uint32(a.Number()) < uint32(b.Number()) // the first value is the default, and is 0
			}
			return false
		}
	}
	return printer.PrintProtoToString(wrapped)
}
