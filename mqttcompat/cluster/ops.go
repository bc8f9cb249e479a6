package cluster

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
)

// Kind is the type of an operation. The numbers are part of the protocol between nodes.
type Kind uint8

// Operations on the shard of a partition.
const (
	// Publish appends Record to Queue. With Owner, it does so once for PacketID, until Release.
	Publish Kind = iota + 1
	// Release ends the QoS 2 exchange of Owner's PacketID.
	Release
	// Unretain deletes the retained message of Name, unless it belongs to Queue.
	Unretain
	// Locate resolves Starts to offsets, adds Owner to the shared subscriptions Groups at those offsets, and returns
	// the first page of each of Scans.
	Locate
	// Leave removes Owner from Groups.
	Leave
	// Restart moves the first offsets of the shared subscriptions Groups to Starts.
	Restart
)

// Operations on the shard of a client id.
const (
	// Claim makes the connection in Session the owner of its client's session.
	Claim Kind = iota + 16
	// Save stores Update for Owner.
	Save
	// Close is Save for a connection that has ended.
	Close
	// List returns up to Limit sessions whose client id begins with Name and sorts after Owner.Client.
	List
	// Describe returns the session of Owner.Client with its stored state.
	Describe
	// Delete ends the session of Owner.Client.
	Delete
)

// Op is an operation. Each kind names the fields that it uses.
type Op struct {
	Kind Kind `json:"k"`
	// Stream, if not 0, identifies operations that must not overtake one that is retried.
	Stream uint64 `json:"s,omitzero"`
	Owner  Owner  `json:"o,omitzero"`
	// Since is the metadata version by which the sender chose the shard of a Release, Unretain or Leave.
	Since uint64 `json:"since,omitzero"`

	Queue    Queue          `json:"q,omitzero"`
	Record   message.Record `json:"-"`
	PacketID uint16         `json:"id,omitzero"`
	// AtMostOnce drops a publish whose outcome is unknown, instead of retrying it.
	AtMostOnce bool `json:"a,omitzero"`
	// Name, for Publish, also stores the record as the retained message of that name, until Expires (ms) if that is
	// not 0. An empty value deletes the retained message.
	Name    string `json:"n,omitzero"`
	Expires int64  `json:"e,omitzero"`

	Starts []Start  `json:"starts,omitzero"`
	Groups []string `json:"groups,omitzero"`
	Scans  []Scan   `json:"scans,omitzero"`

	Session *Session `json:"session,omitzero"`
	Clean   bool     `json:"clean,omitzero"` // the claim discards the stored session
	Evict   uint64   `json:"evict,omitzero"` // the epoch of a connected owner that the claim replaces
	Update  *Update  `json:"update,omitzero"`
	Limit   int      `json:"limit,omitzero"`
}

// session returns the client id whose slot determines the operation's shard, if there is one.
func (o *Op) session() (client string, ok bool) {
	switch o.Kind {
	case Claim:
		return o.Session.Client, true
	case Save, Close, Describe, Delete:
		return o.Owner.Client, true
	}
	return "", false
}

// size estimates the bytes that the operation adds to a request.
func (o *Op) size() int {
	size := 128 + len(o.Name) + len(o.Owner.Client) + o.Record.MaxBytes() + 64*len(o.Starts)
	for i := range o.Scans {
		size += len(o.Scans[i].Filter) + 64*len(o.Scans[i].Before)
	}
	for _, group := range o.Groups {
		size += len(group)
	}
	if o.Session != nil && o.Session.Will != nil {
		size += len(o.Session.Will.Batch)
	}
	if o.Update != nil {
		size += len(o.Update.Subscriptions) + len(o.Update.Progress)
	}
	return size
}

// Owner identifies a session and the connection that acts for it.
type Owner struct {
	Client string `json:"client"`
	// ID is the epoch in which the session began. Epoch grows with every connection of the client id, also across
	// sessions, so it fences the operations of earlier connections.
	ID    uint64 `json:"id"`
	Epoch uint64 `json:"epoch"`
}

// Status is the outcome of an operation.
type Status uint8

// Outcomes.
const (
	OK Status = iota
	// Failed has an error in Result.
	Failed
	// Fenced means that another connection owns the session, or that the session has ended.
	Fenced
	// Held means that the connection in Result.Sessions owns the claimed session.
	Held
	// WillPending means that a claim must be repeated, because the previous connection's will is being published.
	WillPending
	// retry means that nothing was done, and uncertain that the outcome is unknown. A link resends such operations.
	retry
	uncertain
)

// Result is the result of an operation.
type Result struct {
	Status Status     `json:"s,omitzero"`
	Kind   fault.Kind `json:"kind,omitzero"`
	Text   string     `json:"text,omitzero"`
	// Uncertain marks a failed operation that may have taken effect.
	Uncertain bool `json:"-"`

	Deleted  bool       `json:"deleted,omitzero"` // Unretain has found a message
	Offsets  Positions  `json:"offsets,omitzero"`
	Pages    []Page     `json:"pages,omitzero"`
	Sessions []*Session `json:"sessions,omitzero"`
	Stored   *Update    `json:"stored,omitzero"`

	// Follow lists the shards on which the operation must be repeated, with this Since, because partitions have moved.
	Follow []image.ShardID `json:"follow,omitzero"`
	Since  uint64          `json:"since,omitzero"`
}

func failure(err error) Result {
	return Result{Status: Failed, Kind: fault.KindOf(err), Text: err.Error()}
}

// ErrFenced is the error of the status Fenced.
var ErrFenced = errors.New("another connection has taken over the session, or the session has ended")

// Err returns the error of a Failed or Fenced operation.
func (r *Result) Err() error {
	switch r.Status {
	case Failed:
		return &fault.Error{Kind: r.Kind, Text: r.Text}
	case Fenced:
		return ErrFenced
	}
	return nil
}

// Queue is a partition, with a compact text form.
type Queue message.Queue

// MarshalText returns the topic id in hexadecimal, a colon and the partition number.
func (q Queue) MarshalText() ([]byte, error) {
	return q.text(), nil
}

// UnmarshalText is the inverse of MarshalText.
func (q *Queue) UnmarshalText(text []byte) error {
	id, number, _ := strings.Cut(string(text), ":")
	topic, err := hex.DecodeString(id)
	n, numberErr := strconv.ParseInt(number, 10, 32)
	if err != nil || numberErr != nil || len(topic) != len(q.Topic) {
		return fmt.Errorf("invalid partition %.50q", text)
	}
	*q = Queue{Topic: message.TopicID(topic), Number: int32(n)}
	return nil
}

// Position is an offset in a partition.
type Position struct {
	Queue  Queue          `json:"q"`
	Offset message.Offset `json:"at"`
}

// Positions has at most one offset for each partition.
type Positions []Position

// Of returns the offset in a partition.
func (p Positions) Of(q Queue) (message.Offset, bool) {
	for i := range p {
		if p[i].Queue == q {
			return p[i].Offset, true
		}
	}
	return 0, false
}

// Start selects the first record of a partition that was stored at or after Time (ms).
type Start struct {
	Queue Queue `json:"q"`
	Time  int64 `json:"time"`
}

// Times of a Start at either end of the partition.
const (
	AtEnd   = -1
	AtStart = 0
)

// request is a batch of operations from a link.
type request struct {
	// Term is the leader's term, and Sequence grows with every request of Process. Together they keep a delayed
	// request from taking effect after its retry.
	Term     uint64
	Process  uint64
	Sequence uint64
	Metadata uint64 // the sender's metadata version, which the leader awaits
	Ops      []Op
}

// response has one result for each operation, or none if the request had another term.
type response struct {
	Term    uint64
	Results []Result
}

type (
	plainRequest  request
	plainResponse response
)

func (r *request) records() (all []*message.Record) {
	for i := range r.Ops {
		if r.Ops[i].Kind == Publish {
			all = append(all, &r.Ops[i].Record)
		}
	}
	return all
}

func (r *request) MarshalBinary() ([]byte, error) { return pack((*plainRequest)(r), r.records()) }
func (r *request) UnmarshalBinary(b []byte) error { return unpack(b, (*plainRequest)(r), r.records) }

func (r *response) records() (all []*message.Record) {
	for i := range r.Results {
		for _, page := range r.Results[i].Pages {
			for j := range page.Messages {
				all = append(all, &page.Messages[j].Record)
			}
		}
	}
	return all
}

func (r *response) MarshalBinary() ([]byte, error) { return pack((*plainResponse)(r), r.records()) }
func (r *response) UnmarshalBinary(b []byte) error { return unpack(b, (*plainResponse)(r), r.records) }

// pack encodes a message between nodes: the length of its JSON (4), the JSON, and its records as one batch.
func pack(v any, records []*message.Record) ([]byte, error) {
	head, err := json.Marshal(v)
	b := append(binary.LittleEndian.AppendUint32(nil, uint32(len(head))), head...)
	if err != nil || len(records) == 0 {
		return b, err
	}
	list := make([]message.Record, len(records))
	for i, r := range records {
		list[i] = *r
	}
	return append(b, message.Build(list, message.BuildOptions{})...), nil
}

func unpack(b []byte, v any, targets func() []*message.Record) error {
	in := fields.Reader{Rest: b}
	if err := json.Unmarshal(in.Bytes(int(in.U32())), v); err != nil {
		return err
	}
	to := targets()
	if len(to) == 0 {
		return nil
	}
	records, err := decodeBatch(in.Rest, len(to))
	for i := range records {
		*to[i] = records[i]
	}
	return err
}

// decodeBatch decodes a batch that this package has built with count records.
func decodeBatch(b []byte, count int) ([]message.Record, error) {
	limits := message.Limits{MaxBatchBytes: math.MaxInt32, MaxExpandedBytes: math.MaxInt32, MaxHeaders: math.MaxInt32}
	batch, err := message.CheckBatch(b, limits)
	if err != nil {
		return nil, err
	}
	if batch.Count() != count {
		return nil, fmt.Errorf("batch has %d records, expected %d", batch.Count(), count)
	}
	return batch.Records(limits)
}

// Connection identifies a client connection in the cluster.
type Connection struct {
	Node        image.NodeID `json:"node"`
	Incarnation string       `json:"incarnation"`
	Number      uint64       `json:"number"`
}

// ConnectionOn returns the identity of a connection to the running incarnation of a node.
func ConnectionOn(node *image.Node, number uint64) Connection {
	return Connection{node.ID, hex.EncodeToString(node.Incarnation[:]), number}
}
