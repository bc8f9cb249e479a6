package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// The leader of a partition compares its records with the source's, one read of each side at a time. The client holds
// the position, so no request is long and no node keeps state.

const (
	recordsCursor = "records/"
	// recordsStep is how long a leader compares before it responds, and recordsTimeout how long it may take.
	recordsStep    = 2 * time.Second
	recordsTimeout = source.RequestTimeout + recordsStep
	recordsBytes   = 1 << 20 // of one read
)

// recordsPosition is the next record to compare.
type recordsPosition struct {
	Topic  string `json:"topic"`
	Index  int    `json:"index"` // in MirrorTopic.Partitions
	Offset int64  `json:"offset"`
	// Until is the end of the copy when the partition's comparison began, or 0 before that. Without it, a comparison
	// might never catch up.
	Until int64 `json:"until"`
}

func (p recordsPosition) String() string {
	return fmt.Sprintf("%s%d/%d/%d/%s", recordsCursor, p.Index, p.Offset, p.Until, p.Topic)
}

func parseRecordsPosition(cursor string) (p recordsPosition, _ error) {
	_, err := fmt.Sscanf(cursor, recordsCursor+"%d/%d/%d/", &p.Index, &p.Offset, &p.Until)
	if err != nil || p.Index < 0 || p.Offset < 0 {
		return p, invalidCursor(cursor)
	}
	p.Topic = strings.SplitN(cursor, "/", 5)[4]
	return p, nil
}

type recordsResponse struct {
	Next       recordsPosition `json:"next"`
	Done       bool            `json:"done,omitempty"`
	Records    int64           `json:"records"`
	Difference string          `json:"difference,omitempty"` // at Next.Offset
}

// verifyRecords compares the records of some topics, which are ordered by name, from a cursor on.
func (s *Service) verifyRecords(
	ctx context.Context, img *image.Image, m *image.Mirror, topics []*image.MirrorTopic, cursor string,
	v *mirrorapi.Verification,
) error {
	at, err := parseRecordsPosition(cursor)
	if err != nil {
		return err
	}
	c, began := &comparison{img: img, mirror: m}, time.Now()
	defer func() { v.Findings = append(v.Findings, c.findings...) }()
	for _, t := range topics {
		if t.Name < at.Topic || !c.follows(t) {
			continue
		}
		if t.Name > at.Topic {
			at = recordsPosition{Topic: t.Name}
		}
		for at.Index < len(t.Partitions) {
			if time.Since(began) > verifyWait || len(c.findings) == maxListed {
				v.Next = at.String()
				return nil
			}
			response, err := s.callRecords(ctx, img, t, at)
			v.Records += response.Records
			if err != nil || response.Difference != "" {
				c.addRecordsFinding(t, at, &response, err)
			}
			if err != nil || response.Done {
				response.Next = recordsPosition{Topic: t.Name, Index: at.Index + 1}
			}
			at = response.Next
		}
	}
	return ctx.Err()
}

func (s *Service) callRecords(
	ctx context.Context, img *image.Image, t *image.MirrorTopic, at recordsPosition,
) (recordsResponse, error) {
	held, ok := route.Locate(img, queueOf(t, &t.Partitions[at.Index]))
	if !ok {
		return recordsResponse{}, errors.New("the partition has no shard")
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	return s.recordsCalls.Call(ctx, held.Shard.ID, &at)
}

func (c *comparison) addRecordsFinding(t *image.MirrorTopic, at recordsPosition, r *recordsResponse, err error) {
	number := t.Partitions[at.Index].Partition
	f := mirrorapi.Finding{
		Name: mirrorapi.FindingName("records", t.Name, fmt.Sprint(number)), Topics: []string{t.Name}, Required: true,
	}
	if err != nil {
		f.Text = fmt.Sprintf("topic %q cannot be compared from offset %d of partition %d: %v", t.Name, at.Offset,
			number, err)
		f.Command = c.command("status", "--topic="+t.Name, "--partitions")
	} else {
		f.Text = fmt.Sprintf("topic %q differs at offset %d of partition %d: %s", t.Name, r.Next.Offset, number,
			r.Difference)
		f.Command = commandLine("consume", t.Name, fmt.Sprint("--partition=", number),
			fmt.Sprint("--offset=", r.Next.Offset), "--count=1", "--exit-at-end")
	}
	c.add(f)
}

func (s *Service) serveRecords(ctx context.Context, from rpc.Origin, at *recordsPosition) (recordsResponse, error) {
	img := s.Image()
	t, known := img.MirrorTopic(at.Topic)
	store, here := s.Store(from.Shard)
	if !known || !here || at.Index < 0 || at.Index >= len(t.Partitions) {
		return recordsResponse{}, fault.New(fault.NotLeader, "node %d does not hold the partition", s.ID())
	}
	m, err := find(img, t.Mirror)
	if err != nil {
		return recordsResponse{}, err
	}
	placed := &t.Partitions[at.Index]
	q := queueOf(t, placed)
	bounds, err := store.Bounds(q)
	if err != nil {
		return recordsResponse{}, err
	}
	out := recordsResponse{Next: *at}
	out.Next.Offset = max(at.Offset, int64(bounds.Start))
	if at.Until == 0 {
		state, _ := store.Mirrors().State(q)
		out.Next.Until = int64(state.Until)
		if placed.Stopped {
			out.Next.Until = placed.End // the abort markers of a failover follow
		}
	}
	out.Done = out.Next.Offset >= out.Next.Until
	if out.Done {
		return out, nil
	}
	opened, err := s.open(m)
	if err != nil {
		return out, err
	}
	defer opened.Close()
	cursor := &source.Cursor{Topic: t.SourceName, TopicID: t.SourceID, Queue: sourceQueueOf(placed), Epoch: -1}
	lanes, err := opened.Lanes(ctx, []*source.Cursor{cursor})
	if err != nil || cursor.Err != nil {
		return out, errors.Join(err, cursor.Err)
	}
	topic, exists := img.TopicByID(t.TopicID)
	sparse := exists && s.Router.SettingsOf(topic).Compact
	for began := time.Now(); !out.Done && time.Since(began) < recordsStep; {
		cursor.Offset = out.Next.Offset
		chunks, err := lanes[0].Read(ctx, lanes[0].Cursors, min(lanes[0].Bytes, recordsBytes))
		if err != nil || len(chunks) == 0 {
			return out, err
		}
		if err := compareChunk(&chunks[0], localRecords(ctx, store, q), sparse, &out); err != nil {
			return out, err
		}
	}
	return out, nil
}

// record is a record with its offset.
type record struct {
	offset int64
	message.Record
}

func decode(base message.Offset, b message.Batch) ([]record, error) {
	if b.Count() == 0 {
		return nil, nil
	}
	decoded, err := b.Records(message.Limits{})
	records := make([]record, len(decoded))
	for i, r := range decoded {
		records[i] = record{int64(base) + int64(r.OffsetDelta), r}
	}
	return records, err
}

// recordReader returns the records of the batch that holds an offset, the offset after that batch, and the queue's
// start offset. The records are valid until the next call.
type recordReader func(offset int64) (records []record, next, start int64, err error)

func localRecords(ctx context.Context, store *rocketcore.Store, q message.Queue) recordReader {
	var ahead []rocketcore.Found
	return func(offset int64) ([]record, int64, int64, error) {
		for len(ahead) > 0 && int64(ahead[0].End()) <= offset {
			ahead = ahead[1:]
		}
		if len(ahead) == 0 {
			got, err := store.Read(ctx, q, message.Offset(offset),
				rocketcore.ReadOptions{MinOne: true, MaxBytes: recordsBytes})
			defer got.Release()
			switch {
			case errors.Is(err, rocketcore.ErrOffsetOutOfRange) && int64(got.Start) > offset:
				return nil, int64(got.Start), int64(got.Start), nil
			case err != nil:
				return nil, 0, 0, err
			case len(got.Batches) == 0:
				return nil, max(int64(got.Next), offset+1), 0, nil
			}
			for _, found := range got.Batches {
				ahead = append(ahead, rocketcore.Found{
					BaseOffset: found.BaseOffset, Count: found.Count, Batch: slices.Clone(found.Batch),
				})
			}
		}
		records, err := decode(ahead[0].BaseOffset, ahead[0].Batch)
		return records, int64(ahead[0].End()), 0, err
	}
}

// compareChunk compares a read of the source with the copy, and advances the position. With sparse, either side may
// have compacted records that the other still has.
func compareChunk(chunk *source.Chunk, local recordReader, sparse bool, out *recordsResponse) error {
	if chunk.Err != nil {
		return chunk.Err
	}
	at := &out.Next
	at.Offset = max(at.Offset, chunk.Start)
	var here []record
	read, start := int64(0), int64(0) // the local offsets below read are in here, or are compared
	// compare compares the offsets below end, of which the source has the given records.
	compare := func(there []record, end int64) (err error) {
		for end = min(end, at.Until); at.Offset < end && out.Difference == ""; {
			if at.Offset >= read {
				if here, read, start, err = local(at.Offset); err != nil {
					return err
				}
				at.Offset = max(at.Offset, start) // retention has deleted the others
			}
			here = recordsFrom(here, at.Offset)
			there = recordsFrom(there, at.Offset)
			next := min(firstOffset(here, read), firstOffset(there, end))
			if at.Offset < next || at.Offset >= min(read, end) {
				at.Offset = max(at.Offset, min(next, end))
				continue
			}
			a := recordAt(there, at.Offset)
			b := recordAt(here, at.Offset)
			out.Difference = recordDifference(a, b, sparse)
			if out.Difference == "" {
				at.Offset++
			}
			if a != nil && b != nil {
				out.Records++
			}
		}
		return nil
	}
	for _, b := range chunk.Batches {
		there, err := decode(b.Base, b.Batch)
		if err == nil {
			err = compare(there, int64(b.Base)+int64(b.Batch.Span()))
		}
		if err != nil {
			return err
		}
	}
	err := compare(nil, chunk.Next)
	if len(chunk.Oversized) > 0 && out.Difference == "" && chunk.Oversized[0] < at.Until {
		at.Offset, out.Difference = chunk.Oversized[0], "the message is "+undeliverableEvent
	}
	out.Done = out.Difference != "" || at.Offset >= at.Until
	if !out.Done && len(chunk.Batches) == 0 && at.Offset == chunk.Cursor.Offset {
		return errors.Join(err, errors.New("the source returns no records"))
	}
	return err
}

func recordsFrom(records []record, offset int64) []record {
	for len(records) > 0 && records[0].offset < offset {
		records = records[1:]
	}
	return records
}

func firstOffset(records []record, otherwise int64) int64 {
	if len(records) == 0 {
		return otherwise
	}
	return records[0].offset
}

func recordAt(records []record, offset int64) *record {
	if len(records) == 0 || records[0].offset != offset {
		return nil
	}
	return &records[0]
}

// recordDifference names the part in which two records differ, without their contents, or returns "".
func recordDifference(there, here *record, sparse bool) string {
	same := func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
	sameHeader := func(a, b message.Header) bool { return a.Key == b.Key && same(a.Value, b.Value) }
	switch {
	case sparse && (there == nil || here == nil):
		return ""
	case here == nil:
		return "only the source has a record"
	case there == nil:
		return "only the copy has a record"
	case !same(there.Key, here.Key):
		return "the keys differ"
	case !same(there.Value, here.Value):
		return "the values differ"
	case !slices.EqualFunc(there.Headers, here.Headers, sameHeader):
		return "the headers differ"
	case there.Timestamp != here.Timestamp:
		return "the timestamps differ"
	}
	return ""
}
