package schema

import (
	"fmt"

	pb "google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Limits of a Protobuf schema with its imports. The compiler has none: it recurses into nested options, stores the full
// name of every declaration, and compares some declarations in pairs.
const (
	maxProtoDepth        = 100
	maxProtoNameBytes    = 1024
	maxProtoDeclarations = 20_000
	maxFullNameBytes     = 8 << 20 // of all declarations
)

// protoSize measures files before they are compiled.
type protoSize struct{ declarations, nameBytes, longestName, depth int }

func (s *protoSize) declare(scopeBytes int) {
	s.declarations, s.nameBytes = s.declarations+1, s.nameBytes+scopeBytes
}

func (s *protoSize) check() error {
	switch {
	case s.depth > maxProtoDepth:
		return fmt.Errorf("the schema is nested more than %d levels deep", maxProtoDepth)
	case s.longestName > maxProtoNameBytes:
		return fmt.Errorf("a name exceeds %d bytes", maxProtoNameBytes)
	case s.declarations > maxProtoDeclarations:
		return fmt.Errorf("the schema and its imports have more than %d declarations", maxProtoDeclarations)
	case s.nameBytes > maxFullNameBytes:
		return fmt.Errorf("the full names of all declarations exceed %d bytes: use shorter names", maxFullNameBytes)
	}
	return nil
}

// addText estimates from the punctuation of a .proto file.
func (s *protoSize) addText(text string) error {
	text = blankComments(text)
	scopes := []int{0} // the bytes of the names before each open bracket
	word := 0
	lastWord := 0
	dots := 0
	for i := 0; i < len(text) && s.depth <= maxProtoDepth; i++ {
		c, scope := text[i], scopes[len(scopes)-1]
		if c == '_' || '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z' {
			word++
			lastWord, s.longestName = word, max(s.longestName, word)
			continue
		}
		word = 0
		switch c {
		case '"', '\'':
			i = endOfString(text, i)
		case '.': // an option's name can be a path into nested messages
			dots++
			s.depth = max(s.depth, dots)
		case '{', '<', '[':
			scopes, dots = append(scopes, scope+lastWord), 0
			s.depth = max(s.depth, len(scopes)-1)
			if c == '{' {
				s.declare(scope)
			}
		case '}', '>', ']':
			scopes = scopes[:max(len(scopes)-1, 1)]
		case ';', ',':
			s.declare(scope)
			fallthrough
		case '=', ':':
			dots = 0
		}
	}
	return s.check()
}

func (s *protoSize) addDescriptor(file *descriptorpb.FileDescriptorProto) error {
	s.longestName = max(s.longestName, len(file.GetPackage()))
	s.addMessage(file.ProtoReflect(), len(file.GetPackage()))
	return s.check()
}

func (s *protoSize) addMessage(m pb.Message, scope int) {
	if name := m.Descriptor().Fields().ByName("name"); name != nil && name.Kind() == pb.StringKind {
		n := len(m.Get(name).String())
		scope, s.longestName = scope+n, max(s.longestName, n)
	}
	m.Range(func(f pb.FieldDescriptor, v pb.Value) bool {
		for i := 0; f.IsList() && i < v.List().Len(); i++ {
			s.declare(scope)
			if f.Message() != nil {
				s.addMessage(v.List().Get(i).Message(), scope)
			}
		}
		return true
	})
}
