package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/recordview"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/service/access"
)

const (
	// maxExports limits concurrent exports. They have their own limit, because slow downloads must not block reads.
	maxExports = 8
	// An export holds one page in memory.
	exportPageMessages = 4096
	exportPageBytes    = 2 << 20
	// exportStallTimeout is the time that a client has to receive one page.
	exportStallTimeout = 2 * time.Minute
	// undecodableTrailer counts the messages of an export that cannot be decoded, whether or not it includes them.
	undecodableTrailer = "Duolog-Undecodable"
)

type exportQuery struct {
	selection
	decoding
	Format      string `query:"format"`
	Undecodable string `query:"undecodable"`
}

// exportedRecord is one line of an export.
type exportedRecord struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	// Only RocketMQ messages have these fields.
	ID       string `json:"uniqueId,omitempty"`
	BornHost string `json:"bornHost,omitempty"`
	Flag     int32  `json:"flag,omitempty"`
	*recordview.Record
	Decoded *admin.Decoded `json:"decoded,omitempty"`
	// Undecodable is why the message cannot be decoded, or be evaluated by a filter.
	Undecodable string `json:"undecodable,omitempty"`
}

type exportFormat struct {
	contentType, header string
	write               func(*bytes.Buffer, *exportedRecord)
}

// csvColumns starts with a byte-order mark, which Excel needs to read UTF-8.
const csvColumns = "\ufefftopic,partition,offset,timestamp,key,keyEncoding,value,valueEncoding,tombstone,headers"

const csvType = "text/csv; charset=utf-8"

// decodedCSV replaces the format csv in an export that decodes.
var decodedCSV = exportFormat{csvType, csvColumns + ",decodedKey,decodedValue,undecodable\r\n", writeDecodedCSVRow}

var exportFormats = map[string]exportFormat{
	"jsonl": {"application/jsonl", "", writeJSONLine},
	"csv":   {csvType, csvColumns + "\r\n", writeCSVRow},
}

// exporter writes the response of one export.
type exporter struct {
	*call
	*exportQuery
	format exportFormat
	name   string // of the topic
	buffer bytes.Buffer

	decoder     *admin.Decoder // nil: the export does not decode
	fields      *admin.FieldFilter
	undecodable int
}

// exportMessages streams all selected messages, one partition after another.
func exportMessages(c *call, in exportQuery) (file, error) {
	in.Format = cmp.Or(in.Format, "jsonl")
	format, ok := exportFormats[in.Format]
	if !ok {
		return file{}, invalid("format is %.100q, must be jsonl or csv", in.Format)
	}
	if err := in.check(); err != nil {
		return file{}, err
	}
	defer c.exports.Add(-1)
	if c.exports.Add(1) > maxExports {
		return file{}, tooManyRequests("the limit of %d concurrent exports is reached", maxExports)
	}
	e := &exporter{call: c, exportQuery: &in, format: format, name: c.canonicalName(in.Topic)}
	if err := e.prepareDecoding(); err != nil {
		return file{}, err
	}
	defer e.reportUndecodable()
	in.Topic = c.rocketName(in.Topic)
	if in.ID != "" {
		found, err := lookUp(c, &in.selection, defaultLimit)
		if err != nil {
			return file{}, err
		}
		return file{}, e.write(found.Messages)
	}
	// An export runs for as long as its client reads.
	ctx, cancel := context.WithCancel(c.r.Context())
	defer cancel()
	defer context.AfterFunc(c.node.Context(), cancel)()
	c.ctx = c.node.UntilRevoked(ctx, c.caller)
	return file{}, e.run()
}

// prepareDecoding sets up an export that decodes, which a filter on decoded data implies.
func (e *exporter) prepareDecoding() (err error) {
	decodes := e.Decode+e.Where+e.Search != ""
	switch {
	case e.Decode != "" && e.Decode != "json":
		return invalid("decode is %.100q, must be json", e.Decode)
	case e.Undecodable != "" && e.Undecodable != "include" && e.Undecodable != "skip":
		return invalid("undecodable is %.100q, must be include or skip", e.Undecodable)
	case e.Undecodable != "" && !decodes:
		return invalid("undecodable requires decode, where or search")
	case !decodes:
		return nil
	}
	if e.Format == "csv" {
		e.format = decodedCSV
	}
	e.decoder = e.scanDecoder(e.Topic)
	e.fields, err = admin.NewFieldFilter(e.Where, e.Search, e.decoder)
	return err
}

// decodeRecord completes a record, and reports whether it belongs in the export.
func (e *exporter) decodeRecord(m *client.Message, r *exportedRecord) bool {
	if e.decoder == nil {
		return true
	}
	r.Decoded = e.decoder.Decode(e.ctx, m)
	cause := r.Decoded.Err()
	if e.fields != nil {
		matches, err := e.fields.Matches(m, r.Decoded)
		if !matches && err == nil {
			return false
		}
		cause = cmp.Or(err, cause)
	}
	if cause == nil {
		return true
	}
	e.undecodable++
	r.Undecodable = cause.Error()
	return e.Undecodable != "skip"
}

func (e *exporter) reportUndecodable() {
	if e.streaming && e.decoder != nil {
		e.w.Header().Set(undecodableTrailer, strconv.Itoa(e.undecodable))
	}
}

// snapshot is a store with one partition whose bounds do not move, so that an export of a busy topic ends.
type snapshot struct {
	*store
	queue      client.Queue
	first, end int64
}

func (s *snapshot) Queues(context.Context, string) ([]client.Queue, error) {
	return []client.Queue{s.queue}, nil
}

func (s *snapshot) Bounds(context.Context, client.Queue) (first, end int64, err error) {
	return s.first, s.end, nil
}

func (e *exporter) run() error {
	partitions, err := e.snapshots()
	for i := 0; err == nil && i < len(partitions); i++ {
		err = e.exportPartition(&partitions[i])
	}
	if err != nil {
		return err
	}
	return e.write(nil)
}

func (e *exporter) snapshots() ([]snapshot, error) {
	s := e.store()
	// An empty partition is never read, so a pull would not report the denial.
	if err := s.service.Guard.Authorize(&e.caller, access.OnTopic(image.Read, s.resolve(e.Topic))); err != nil {
		return nil, err
	}
	queues, err := s.Queues(e.ctx, e.Topic)
	if err != nil {
		return nil, err
	}
	incomplete := len(queues) == 0 || queues[0].Offline > 0
	if e.Partition != nil {
		queues = slices.DeleteFunc(queues, func(q client.Queue) bool { return q.Partition != *e.Partition })
	}
	switch {
	case incomplete && (e.Partition == nil || len(queues) == 0):
		return nil, fmt.Errorf("%w: a partition of topic %q has no leader", admin.ErrUnavailable, e.name)
	case len(queues) == 0:
		return nil, fmt.Errorf("partition %d of topic %q: %w", *e.Partition, e.name, admin.ErrNotFound)
	}
	slices.SortFunc(queues, by(func(q client.Queue) int32 { return q.Partition }))
	all := make([]snapshot, len(queues))
	for i, q := range queues {
		first, end, err := window{s, e.period}.Bounds(e.ctx, q)
		if err != nil {
			return nil, err
		}
		all[i] = snapshot{s, q, min(max(first, valueOr(e.Offset, 0)), end), end}
	}
	return all, nil
}

// exportPartition scans also for a key, because the key index returns only the newest messages.
func (e *exporter) exportPartition(s *snapshot) error {
	o := admin.ReadOptions{
		Limit: exportPageMessages, MaxBytes: exportPageBytes, Tag: e.Tag, Filter: e.Filter, Contains: e.Contains,
	}
	for more := true; more; {
		p, err := admin.Read(e.ctx, s, e.Topic, o)
		if err != nil {
			return err
		}
		found := slices.DeleteFunc(admin.ShowAll(p.Messages), func(m admin.Message) bool {
			return e.Key != "" && e.Key != valueOr(m.Record.Key, "") && !client.HasKey(e.Key, m.ID, m.Keys)
		})
		if len(found) > 0 {
			if err := e.write(found); err != nil {
				return err
			}
		}
		o.From, more = p.Next, p.Newer
	}
	return nil
}

// write sends messages. Until its first call, an error can still be reported with a status.
func (e *exporter) write(messages []admin.Message) error {
	if !e.streaming {
		e.streaming = true
		setHeaders(e.w.Header())
		(&file{contentType: e.format.contentType, name: e.name + "." + e.Format}).setHeaders(e.w.Header())
		if e.decoder != nil {
			e.w.Header().Set("Trailer", undecodableTrailer)
		}
		e.buffer.WriteString(e.format.header)
	}
	for i := range messages {
		m := &messages[i]
		r := &exportedRecord{
			Topic: e.name, Partition: m.Partition, Offset: m.Offset, ID: m.ID, BornHost: m.BornHost, Flag: m.Flag,
			Record: m.Record,
		}
		selected := e.decodeRecord(&m.Message, r)
		if err := e.ctx.Err(); err != nil {
			return err
		}
		if selected {
			e.format.write(&e.buffer, r)
		}
		if e.buffer.Len() > exportPageBytes { // decoded data can be far larger than the page
			if err := e.flush(); err != nil {
				return err
			}
		}
	}
	return e.flush()
}

func (e *exporter) flush() error {
	defer e.buffer.Reset()
	response := http.NewResponseController(e.w)
	_ = response.SetWriteDeadline(time.Now().Add(exportStallTimeout)) // on error, the server's deadline applies
	if _, err := e.w.Write(e.buffer.Bytes()); err != nil {
		return err
	}
	return response.Flush()
}

func writeJSONLine(to *bytes.Buffer, r *exportedRecord) {
	encoder := json.NewEncoder(to)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(r) // strings and numbers always encode
}

// formula matches a cell that spreadsheets evaluate, even if it is quoted. A leading apostrophe prevents that.
var formula = regexp.MustCompile(`^([\s\p{Z}\x{FEFF}]*[=+\-@＝＋－＠]|[\t\r\n])`)

func writeCSVRow(to *bytes.Buffer, r *exportedRecord) { writeCSVCells(to, csvCells(r)) }

func writeDecodedCSVRow(to *bytes.Buffer, r *exportedRecord) {
	key, value := r.Decoded.Parts()
	writeCSVCells(to, append(csvCells(r), string(key.Or(nil)), string(value.Or(nil)), r.Undecodable))
}

func csvCells(r *exportedRecord) []string {
	var timestamp, headers string
	if ms := valueOr(r.Timestamp, -1); ms >= 0 {
		timestamp = time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
	}
	if len(r.Headers) > 0 {
		encoded, _ := json.Marshal(r.Headers) // strings always encode
		headers = string(encoded)
	}
	return []string{
		r.Topic, strconv.Itoa(int(r.Partition)), strconv.FormatInt(r.Offset, 10), timestamp, valueOr(r.Key, ""),
		r.KeyEncoding, valueOr(r.Value, ""), r.ValueEncoding, strconv.FormatBool(r.Value == nil), headers,
	}
}

// writeCSVCells does not use package csv, which would change the line endings inside values.
func writeCSVCells(to *bytes.Buffer, cells []string) {
	for i, cell := range cells {
		if i > 0 {
			to.WriteByte(',')
		}
		to.WriteByte('"')
		if formula.MatchString(cell) {
			to.WriteByte('\'')
		}
		to.WriteString(strings.ReplaceAll(cell, `"`, `""`))
		to.WriteByte('"')
	}
	to.WriteString("\r\n")
}
