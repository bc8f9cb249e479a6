package remoting

import (
	"errors"
	"strconv"
	"sync"

	"github.com/duolog/duolog/internal/memory"
)

// Version is the version ordinal in outgoing commands: RocketMQ V5_3_3 (class MQVersion). It must stay below 32768 for
// the compact header, and at or above 401 so that clients expect strict JSON.
const Version = 479

// Language is the code of the language in which a peer is written (class LanguageCode).
type Language int8

// Languages of peers. LanguageUnknown stands for every name and number that is not in the list.
const (
	LanguageJava    Language = 0
	LanguageCPP     Language = 1
	LanguageGo      Language = 9
	LanguageUnknown Language = 127
)

var languageNames = [...]string{"JAVA", "CPP", "DOTNET", "PYTHON", "DELPHI", "ERLANG", "RUBY", "OTHER", "HTTP", "GO",
	"PHP", "OMS", "RUST", "NODE_JS"}

// String returns the name by which Java knows the language, or "UNKNOWN".
func (l Language) String() string {
	if l < 0 || int(l) >= len(languageNames) {
		return "UNKNOWN"
	}
	return languageNames[l]
}

// LanguageNamed looks up a language by name or, as fastjson does, by decimal ordinal.
func LanguageNamed(name string) Language {
	for i, n := range languageNames {
		if n == name {
			return Language(i)
		}
	}
	if n, err := strconv.ParseInt(name, 10, 8); err == nil && n >= 0 && int(n) < len(languageNames) {
		return Language(n)
	}
	return LanguageUnknown
}

// Flag holds the two bits that distinguish requests, one-way requests and responses.
type Flag int32

// Bits of a Flag.
const (
	FlagResponse Flag = 1
	FlagOneWay   Flag = 2
)

// Encoding is the serialization of a header. It is sent in the top byte of the header length.
type Encoding uint8

// The two header encodings.
const (
	EncodingJSON   Encoding = 0
	EncodingBinary Encoding = 1
)

// Errors of the frame and header decoders. After any of them the stream cannot be trusted and the request id is
// unknown, so the connection must be closed.
var (
	ErrShortFrame      = errors.New("frame is too short for its header")
	ErrLongHeader      = errors.New("header exceeds the size limit")
	ErrUnknownEncoding = errors.New("header encoding is neither JSON nor ROCKETMQ")
	ErrBadHeader       = errors.New("malformed header")
	ErrTooManyFields   = errors.New("header exceeds the field limit")
	ErrLongFrame       = errors.New("frame size overflows the length field")
)

// Limits for one command. Real headers have at most twenty fields and, with properties escaped for JSON, less than 200
// KiB.
const (
	MaxHeaderBytes = 1 << 20
	MaxFields      = 256
)

// Field is one entry of a header's extension fields.
type Field struct{ Name, Value string }

// Fields are a header's extension fields in wire order. Lists are short, so lookups scan linearly.
type Fields []Field

// Get returns the value of the named field. For duplicate names the last value wins, as in the clients' maps.
func (f Fields) Get(name string) (string, bool) {
	for i := len(f) - 1; i >= 0; i-- {
		if sameName(f[i].Name, name) {
			return f[i].Value, true
		}
	}
	return "", false
}

// sameName is a == b, with a fast path that avoids a function call for most unequal strings.
func sameName(a, b string) bool { return len(a) == len(b) && (a == "" || a[0] == b[0] && a == b) }

// Command is one protocol message: a request, a one-way request or a response (class RemotingCommand).
//
// The Body of a decoded command aliases its frame; copy Body before reusing the frame's buffer. Strings are copies.
type Command struct {
	Code     int32 // a RequestCode or, in a response, a ResponseCode
	Language Language
	Version  int32 // MQVersion ordinal of the sender
	Opaque   int32 // request id, chosen by the sender and echoed in the response
	Flag     Flag
	Remark   string
	Fields   Fields
	Body     []byte
	Encoding Encoding // as received, or to be used for sending
	// Memory is the pooled block that holds Body, if any. For an outgoing response it is released after the write.
	Memory *memory.Block
}

// fieldArray is large enough for nearly all headers. The arrays are pooled and reused once a command is no longer
// referenced.
type fieldArray [16]Field

var fieldMemory = sync.Pool{New: func() any { return new(fieldArray) }}

func makeFields() Fields { return fieldMemory.Get().(*fieldArray)[:0] }

// releaseFields returns Fields to the pool. The strings in them remain valid.
func (c *Command) releaseFields() {
	if cap(c.Fields) == len(fieldArray{}) {
		memory := (*fieldArray)(c.Fields[:cap(c.Fields)])
		*memory, c.Fields = fieldArray{}, nil
		fieldMemory.Put(memory)
	}
}

// IsResponse reports whether the command is a response.
func (c *Command) IsResponse() bool { return c.Flag&FlagResponse != 0 }

// IsOneWay reports whether the sender expects no response. rocketmq-client-go never sets the bit: its one-way requests
// look like ordinary requests, and it discards the responses.
func (c *Command) IsOneWay() bool { return c.Flag&FlagOneWay != 0 }

// Field appends an extension field and returns the command, so that calls can be chained.
func (c *Command) Field(name, value string) *Command {
	c.Fields = append(c.Fields, Field{name, value})
	return c
}

// IntField appends a number as an extension field.
func (c *Command) IntField(name string, value int64) *Command {
	return c.Field(name, strconv.FormatInt(value, 10))
}

// BoolField appends "true" or "false" as an extension field.
func (c *Command) BoolField(name string, value bool) *Command {
	return c.Field(name, strconv.FormatBool(value))
}

// NewRequest returns an outgoing request. The connection assigns its id and encoding.
func NewRequest(code RequestCode) *Command {
	return &Command{Code: int32(code), Language: LanguageGo, Version: Version}
}

// Response returns an empty response to the request, in the request's encoding.
func (c *Command) Response(code ResponseCode, remark string) *Command {
	return &Command{Code: int32(code), Language: LanguageGo, Version: Version, Opaque: c.Opaque,
		Flag: FlagResponse, Remark: remark, Encoding: c.Encoding}
}
