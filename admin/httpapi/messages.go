package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/service/access"
)

// Approximate scan limits per request.
const (
	maxScannedRecords = 50_000
	maxScannedBytes   = 16 << 20
)

// period bounds the store time. Since is inclusive, Until is exclusive, and zero means unbounded.
type period struct {
	Since time.Time `query:"since"`
	Until time.Time `query:"until"`
}

// selection holds the criteria that searches and exports have in common.
type selection struct {
	ofTopic
	period
	Offset    *int64 `query:"offset"`
	Key       string `query:"key"`
	ID        string `query:"id"`
	Partition *int32 `query:"partition"`
	Tag       string `query:"tag"`
	Filter    string `query:"filter"`
	Contains  string `query:"contains"`
	Where     string `query:"where"`
	Search    string `query:"search"`
}

type messagesQuery struct {
	selection
	limited
	decoding
	From         string    `query:"from"`
	Time         time.Time `query:"time"`
	After        string    `query:"after"`
	Before       string    `query:"before"`
	Group        string    `query:"group"`
	WaitMs       int       `query:"waitMs" max:"25000"`
	MaxBodyBytes *int      `query:"maxBodyBytes"`
}

type messagePage struct {
	Messages     []admin.Message `json:"messages"`
	Next         string          `json:"next"`
	Previous     string          `json:"previous"`
	More         bool            `json:"more"`
	Scanned      int64           `json:"scanned"`
	ScannedBytes int64           `json:"scannedBytes"`
	Exhausted    bool            `json:"exhausted"`
	TopicNames   topicNames      `json:"topicNames,omitempty"`
	// Undecodable counts the messages between the cursors that where or search cannot evaluate.
	Undecodable      int                `json:"undecodable,omitempty"`
	FirstUndecodable *admin.Undecodable `json:"firstUndecodable,omitempty"`
}

func (q *messagesQuery) check() error {
	starts := []bool{
		q.From != "", q.Offset != nil, !q.Time.IsZero(), q.After != "", q.Before != "", q.Group != "", q.Key != "",
		q.ID != "",
	}
	switch {
	case len(slices.DeleteFunc(starts, func(given bool) bool { return !given })) > 1:
		return invalid("specify only one of from, offset, time, after, before, group, key and id")
	case q.From != "" && q.From != "earliest" && q.From != "latest":
		return invalid("from is %.100q, must be earliest or latest", q.From)
	case q.WaitMs > 0 && !q.Until.IsZero():
		return invalid("waitMs cannot be combined with until")
	}
	return cmp.Or(q.checkDecode(), q.selection.check())
}

func (q *selection) check() error {
	switch {
	case !q.Until.IsZero() && !q.Until.After(q.Since):
		return invalid("until must be later than since")
	case q.Offset != nil && q.Key+q.ID != "", q.Key != "" && q.ID != "":
		return invalid("specify only one of offset, key and id")
	case q.Offset != nil && q.Partition == nil:
		return invalid("offset requires partition")
	case q.Tag != "" && q.Filter != "":
		return invalid("specify tag or filter, not both; a filter can test TAGS = 'paid'")
	case q.Key+q.ID != "" && q.Tag+q.Filter+q.Contains+q.Where+q.Search != "":
		return invalid("key and id cannot be combined with tag, filter, contains, where or search")
	}
	return nil
}

func readMessages(c *call, in messagesQuery) (out messagePage, err error) {
	if err := in.check(); err != nil {
		return out, err
	}
	in.Topic = c.rocketName(in.Topic)
	if in.Key+in.ID != "" {
		out, err = lookUp(c, &in.selection, in.limit())
	} else {
		out, err = scan(c, &in)
	}
	c.decodeMessages(in.decoding, in.Topic, out.Messages, in.MaxBodyBytes)
	for i := range out.Messages {
		m := &out.Messages[i]
		m.Cut(valueOr(in.MaxBodyBytes, math.MaxInt))
		c.addNames(&out.TopicNames, m.Topic, admin.OriginTopic(&m.Message))
	}
	return out, err
}

// lookUp finds messages by key or id in the key index, or by the position in an offset message id.
func lookUp(c *call, in *selection, limit int) (messagePage, error) {
	if err := c.reserve(); err != nil {
		return messagePage{}, err
	}
	unwanted := func(m client.Message) bool {
		return c.rocketName(m.Topic) != in.Topic || m.Partition != valueOr(in.Partition, m.Partition) ||
			m.Stored.Before(in.Since) || !in.Until.IsZero() && !m.Stored.Before(in.Until)
	}
	find := admin.FindByKey
	if in.ID != "" {
		find = admin.FindByID
	}
	q := client.Query{Key: in.Key + in.ID, Max: limit, Begin: in.Since, End: in.Until}
	found, err := find(c.ctx, c.store(), in.Topic, q)
	if errors.Is(err, admin.ErrNotFound) {
		err = nil
	}
	found = slices.DeleteFunc(found, unwanted)
	slices.Reverse(found)
	return messagePage{Messages: admin.ShowAll(found), Scanned: int64(len(found))}, err
}

// scan reads a page. At the end of the topic it waits for up to WaitMs.
func scan(c *call, in *messagesQuery) (out messagePage, err error) {
	o, err := in.options(c)
	if err != nil {
		return out, err
	}
	waiting, cancel := context.WithCancel(c.ctx)
	defer cancel()
	defer context.AfterFunc(c.node.Context(), cancel)() // a long poll must not delay shutdown
	for until := time.Now().Add(time.Duration(in.WaitMs) * time.Millisecond); ; {
		if err := c.reserve(); err != nil {
			return out, err
		}
		o.MaxRecords, o.MaxBytes = maxScannedRecords-out.Scanned, maxScannedBytes-out.ScannedBytes
		o.ThrottleDeadline = time.Now().Add(access.MaxDelay)
		p, err := admin.Read(c.ctx, window{c.store(), in.period}, in.Topic, o)
		if err != nil {
			return out, err
		}
		out.Messages = admin.ShowAll(p.Messages)
		out.Next = formatCursor(p.Next)
		out.Exhausted = p.Exhausted
		out.More = p.Newer
		if o.Backward && o.Limit > 0 {
			out.More = p.Older
		}
		if p.Older {
			out.Previous = formatCursor(p.Previous)
		}
		out.Scanned, out.ScannedBytes = out.Scanned+p.Records, out.ScannedBytes+p.Bytes
		out.Undecodable += len(p.Undecodable)
		if out.FirstUndecodable == nil && len(p.Undecodable) > 0 {
			out.FirstUndecodable = &p.Undecodable[0]
		}
		if len(p.Messages) > 0 || in.Before != "" || out.Scanned >= maxScannedRecords ||
			out.ScannedBytes >= maxScannedBytes || time.Until(until) <= 0 {
			return out, nil
		}
		c.release()
		if err := admin.Await(waiting, c.store(), in.Topic, p.Next, time.Until(until)); err != nil {
			if c.node.Context().Err() != nil && c.ctx.Err() == nil {
				return out, nil // the node is stopping; with the cursor, the reader continues on another node
			}
			return out, err
		}
		o.From = p.Next
		o.Backward = false
		o.Limit = in.limit()
	}
}

func (q *messagesQuery) options(c *call) (o admin.ReadOptions, err error) {
	o = admin.ReadOptions{
		Time: q.Time, Partition: q.Partition, Limit: q.limit(), Tag: q.Tag, Filter: q.Filter, Contains: q.Contains,
	}
	if o.Fields, err = admin.NewFieldFilter(q.Where, q.Search, c.scanDecoder(q.Topic)); err != nil {
		return o, err
	}
	switch {
	case q.After+q.Before != "":
		o.Backward = q.Before != ""
		o.From, err = parseCursor(q.After + q.Before)
	case q.Offset != nil:
		o.From = admin.Cursor{*q.Partition: *q.Offset}
	case q.Group != "":
		o.From, err = withKafka(committed)(c, q)
	case q.From == "latest":
		o.Backward, o.Limit = true, 0
	case q.From == "" && q.Time.IsZero():
		o.Backward = true
	}
	return o, err
}

func committed(c *call, k *admin.Client, q *messagesQuery) (admin.Cursor, error) {
	return k.Committed(c.ctx, q.Group, c.kafkaName(q.Topic))
}

// formatCursor formats partition offsets with URL-safe characters: 0-17.1-42.
func formatCursor(at admin.Cursor) string {
	var parts []string
	for _, partition := range slices.Sorted(maps.Keys(at)) {
		parts = append(parts, fmt.Sprintf("%d-%d", partition, at[partition]))
	}
	return strings.Join(parts, ".")
}

func parseCursor(text string) (admin.Cursor, error) {
	at := admin.Cursor{}
	for part := range strings.SplitSeq(text, ".") {
		left, right, _ := strings.Cut(part, "-")
		partition, errPartition := strconv.ParseUint(left, 10, 31)
		offset, errOffset := strconv.ParseUint(right, 10, 63)
		if errPartition != nil || errOffset != nil {
			return nil, invalid("invalid cursor %.100q; use next or previous from a page of messages", text)
		}
		at[int32(partition)] = int64(offset)
	}
	return at, nil
}

type ofMessage struct {
	ofTopic
	Partition int32 `path:"partition"`
	Offset    int64 `path:"offset"`
}

func getMessage(c *call, in ofMessage) (admin.Message, error) {
	if err := c.reserve(); err != nil {
		return admin.Message{}, err
	}
	found, err := admin.FindByOffset(c.ctx, c.store(), c.rocketName(in.Topic), in.Partition, "", in.Offset)
	if err != nil {
		return admin.Message{}, err
	}
	return admin.Show(found[0]), nil
}

type messageQuery struct {
	ofMessage
	decoding
}

func showMessage(c *call, in messageQuery) (admin.Message, error) {
	if err := in.checkDecode(); err != nil {
		return admin.Message{}, err
	}
	m, err := getMessage(c, in.ofMessage)
	if err != nil {
		return m, err
	}
	one := []admin.Message{m}
	c.decodeMessages(in.decoding, in.Topic, one, nil)
	return one[0], nil
}

func downloadBody(c *call, in ofMessage) (file, error) {
	m, err := getMessage(c, in)
	return file{"application/octet-stream", fmt.Sprintf("%s-%d-%d.bin", in.Topic, in.Partition, in.Offset),
		m.Message.Body}, err
}

type traceQuery struct {
	Key   string `query:"key,required"`
	Topic string `query:"topic"`
	Limit int    `query:"limit" max:"64"`
}

const tracedBodyBytes = 4 << 10

type messageTrace struct {
	admin.Trace
	TopicNames topicNames `json:"topicNames,omitempty"`
}

func trace(c *call, r *client.Client, in traceQuery) ([]messageTrace, error) {
	if err := c.reserve(); err != nil {
		return nil, err
	}
	narrow := func(topics []string, key string) []string { return c.node.WithKey(c.ctx, topics, key) }
	found, err := r.Traces(c.ctx, in.Key,
		client.TraceOptions{Topic: c.rocketName(in.Topic), Max: in.Limit, Narrow: narrow})
	if errors.Is(err, client.ErrNoTrace) {
		err = nil
	}
	traces := make([]messageTrace, len(found))
	for i, t := range admin.ShowTraces(found) {
		traces[i].Trace = t
		if t.Message != nil {
			t.Message.Cut(tracedBodyBytes)
			c.addNames(&traces[i].TopicNames, t.Message.Topic)
		}
	}
	return traces, err
}
