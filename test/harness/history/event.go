package history

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Op is the type of an event. The package comment lists them.
type Op string

// Event types.
const (
	Is            Op = "is"
	Send          Op = "send"
	Ack           Op = "ack"
	Withdraw      Op = "withdraw"
	Fail          Op = "fail"
	Join          Op = "join"
	Start         Op = "start"
	Read          Op = "read"
	Commit        Op = "commit"
	Committed     Op = "committed"
	FetchOffset   Op = "ask"
	FetchedOffset Op = "told"
	QueryEnd      Op = "look"
	End           Op = "end"
	Found         Op = "found"
	Corrupt       Op = "damaged"
	Begin         Op = "begin"
	Try           Op = "try"
	Done          Op = "done"
	Note          Op = "note"
)

// Client guarantees.
const (
	Once    = "once"
	Ordered = "ordered"
	Counted = "counted"

	Transactional = "transactional"
)

// Record identifies a record by producer and sequence number. The zero value denotes a record that no client sent.
type Record struct {
	Producer string
	Number   uint64
}

func (r Record) String() string {
	if r == (Record{}) {
		return "-"
	}
	return r.Producer + "/" + strconv.FormatUint(r.Number, 10)
}

// ParseRecord parses the output of String.
func ParseRecord(s string) (Record, error) {
	if s == "-" {
		return Record{}, nil
	}
	slash := strings.LastIndexByte(s, '/')
	if slash < 1 {
		return Record{}, fmt.Errorf("%q is not a record: want PRODUCER/NUMBER", s)
	}
	n, err := strconv.ParseUint(s[slash+1:], 10, 64)
	if err != nil {
		return Record{}, fmt.Errorf("%q has an invalid record number", s)
	}
	return Record{s[:slash], n}, nil
}

// Queue is a partition as named by a client.
type Queue struct{ Topic, Name string }

func (q Queue) String() string { return q.Topic + "/" + q.Name }

// None is an unspecified offset.
const None int64 = -1

// Event is one line of a log. Op determines which fields are set.
type Event struct {
	Time   int64 // nanoseconds since 1970
	Client string
	Op     Op
	Record Record
	Due    int64 // for Send; 0 means immediately
	Group  string
	Queue  Queue
	Offset int64  // None if unspecified
	Words  string // guarantees, failure reason, note or transaction outcome

	Transaction string
}

// forms lists the fields of each Op: r(ecord), d(ue, optional), g(roup), q(ueue), o(ffset), t(ransaction), w(ords, the
// rest).
var forms = map[Op]string{
	Is: "w", Send: "rd", Ack: "rqo", Withdraw: "r", Fail: "rw",
	Join: "g", Start: "qo", Read: "qor",
	Commit: "gqo", Committed: "gqo", FetchOffset: "gq", FetchedOffset: "gqo", QueryEnd: "q", End: "qo",
	Found: "qor", Corrupt: "qor", Note: "w",
	Begin: "t", Try: "tw", Done: "tw",
}

// append adds the event's line to b.
func (e *Event) append(b []byte) []byte {
	b = strconv.AppendInt(b, e.Time, 10)
	b = append(append(b, ' '), e.Client...)
	b = append(append(b, ' '), e.Op...)
	for _, field := range forms[e.Op] {
		if field == 'd' && e.Due == 0 {
			continue
		}
		b = append(b, ' ')
		switch field {
		case 'r':
			b = append(b, e.Record.String()...)
		case 'd':
			b = strconv.AppendInt(b, e.Due, 10)
		case 'g':
			b = append(b, e.Group...)
		case 'q':
			b = append(append(append(b, or(e.Queue.Topic)...), ' '), or(e.Queue.Name)...)
		case 'o':
			if e.Offset < 0 && e.Op != FetchedOffset {
				b = append(b, '-')
			} else {
				b = strconv.AppendInt(b, e.Offset, 10)
			}
		case 't':
			b = append(b, e.Transaction...)
		case 'w':
			b = append(b, strings.ReplaceAll(e.Words, "\n", " ")...)
		}
	}
	return append(b, '\n')
}

func or(name string) string {
	if name == "" {
		return "-"
	}
	return name
}

var errShort = errors.New("unexpected end of line")

// parse reads a line.
func parse(line string) (e Event, err error) {
	next := func() string {
		word, rest, _ := strings.Cut(line, " ")
		line = rest
		if word == "" && err == nil {
			err = errShort
		}
		return word
	}
	number := func() int64 {
		word := next()
		if word == "-" {
			return None
		}
		n, wrong := strconv.ParseInt(word, 10, 64)
		if (wrong != nil || n < None) && err == nil {
			err = fmt.Errorf("%q is not a number", word)
		}
		return n
	}
	e.Time = number()
	e.Client = next()
	e.Op = Op(next())
	form, known := forms[e.Op]
	if !known && err == nil {
		err = fmt.Errorf("%q is not a valid operation", string(e.Op))
	}
	for _, field := range form {
		switch field {
		case 'r':
			record, wrong := ParseRecord(next())
			e.Record = record
			if err == nil {
				err = wrong
			}
		case 'd':
			if line != "" {
				e.Due = number()
			}
		case 'g':
			e.Group = next()
		case 'q':
			e.Queue = Queue{next(), next()}
		case 'o':
			e.Offset = number()
		case 't':
			e.Transaction = next()
		case 'w':
			e.Words, line = line, ""
		}
	}
	if err == nil && line != "" {
		err = fmt.Errorf("%q is unexpected trailing text", line)
	}
	return e, err
}
