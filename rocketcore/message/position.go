package message

import (
	"fmt"
	"strconv"
	"strings"
)

const (
	ordinalBits = 20
	indexBits   = 43

	// MaxOrdinal is the greatest ordinal of a record in its log entry.
	MaxOrdinal = 1<<ordinalBits - 1
	// MaxIndex is the greatest index of a log entry that a Position can name.
	MaxIndex = 1<<indexBits - 1
)

// Position permanently identifies one record of a shard: a clear sign bit, 43 bits for the index of its log entry, and
// 20 bits for the record's ordinal in the entry. It serves as RocketMQ's commitlog offset, which clients treat as
// opaque and send back.
type Position int64

// NewPosition combines an entry's index and a record's ordinal. It panics if either is out of range, which the log's
// bundling of commands prevents.
func NewPosition(index uint64, ordinal int) Position {
	if index > MaxIndex || ordinal < 0 || ordinal > MaxOrdinal {
		panic(fmt.Sprintf("position out of range: index %d, ordinal %d", index, ordinal))
	}
	return Position(index<<ordinalBits | uint64(ordinal))
}

// Index is the index of the log entry. Only meaningful if the position is Valid.
func (p Position) Index() uint64 { return uint64(p) >> ordinalBits }

// Ordinal is the record's number within the entry, from 0.
func (p Position) Ordinal() int { return int(p & MaxOrdinal) }

// Valid reports whether a log entry can have the position. It is false for a negative number, which a client may send,
// and for index 0.
func (p Position) Valid() bool { return p > MaxOrdinal }

// String writes index and ordinal, as in "4711.3".
func (p Position) String() string {
	if p < 0 {
		return strconv.FormatInt(int64(p), 10)
	}
	return strconv.FormatUint(p.Index(), 10) + "." + strconv.Itoa(p.Ordinal())
}

// ParsePosition parses the output of String, or the plain decimal number that RocketMQ tools show.
func ParsePosition(s string) (Position, error) {
	head, tail, dotted := strings.Cut(s, ".")
	index, err := strconv.ParseUint(head, 10, 63)
	if !dotted {
		if err != nil {
			return 0, fmt.Errorf("position %q is not a number", s)
		}
		return Position(index), nil
	}
	ordinal, err2 := strconv.ParseUint(tail, 10, ordinalBits)
	if err != nil || err2 != nil || index > MaxIndex {
		return 0, fmt.Errorf("position %q is not index.ordinal", s)
	}
	return NewPosition(index, int(ordinal)), nil
}
