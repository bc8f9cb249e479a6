package move

import (
	"encoding/json"
	"errors"
	"math"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// The responses with batches are a JSON head followed by binary fields, because a batch may be smaller than its JSON.

// recordsResponse is the response to a recordsRequest.
type recordsResponse struct {
	recordsHead
	batches []rocketcore.MirrorBatch
}

type recordsHead struct {
	rocketcore.QueueSummary
	Node image.NodeID
	Term int64
	Now  int64          // the source's clock, ms
	Next message.Offset // after the batches, and after any gap that follows them
	// Recalled is the result of rocketcore.Timers.RecalledSince.
	Recalled     []int64
	RecallsKnown bool
	// Ranges, with the Epochs of their records, replace the batches if the target can adopt them.
	Ranges []rocketcore.TieredRange
	Epochs []rocketcore.EpochStart
}

func (r *recordsResponse) bytes() (n int) {
	for i := range r.batches {
		n += len(r.batches[i].Batch) + len(r.batches[i].Attributes)
	}
	return n
}

func (r *recordsResponse) fields(f *fields.Codec) {
	fields.List(f, &r.batches, message.BatchHeaderBytes, func(b *rocketcore.MirrorBatch) {
		fields.Int64(f, &b.Base)
		fields.Int64(f, &b.TagHash, &b.Time, &b.Due)
		fields.Int32(f, &b.Epoch)
		f.Flags(1, &b.HasTagHash, &b.Prepared)
		batchFields(f, &b.Batch, &b.Attributes)
	})
}

// MarshalBinary encodes the response for package rpc.
func (r *recordsResponse) MarshalBinary() ([]byte, error) {
	return marshal(&r.recordsHead, r.bytes(), r.fields)
}

// UnmarshalBinary is the inverse of MarshalBinary. It retains b.
func (r *recordsResponse) UnmarshalBinary(b []byte) error {
	return unmarshal(b, &r.recordsHead, r.fields)
}

// hiddenPage is the response to a hiddenRequest.
type hiddenPage struct {
	pageHead
	batches []rocketcore.HiddenCopy
}

type pageHead struct {
	Last  cursor
	More  bool
	Bytes int
}

func (p *hiddenPage) bytes() int { return p.Bytes }

// add completes a copy with its batch, unless a repair has removed that.
func (p *hiddenPage) add(f *rocketcore.Found, h rocketcore.HiddenCopy) {
	if f.Batch.Count() > 0 {
		h.Batch = f.Batch
		h.Attributes = f.Attributes
		h.TagHash = f.TagHash
		h.HasTagHash = f.HasTagHash
		p.batches, p.Bytes = append(p.batches, h), p.Bytes+len(f.Batch)+len(f.Attributes)
	}
}

func (p *hiddenPage) fields(f *fields.Codec) {
	fields.List(f, &p.batches, message.BatchHeaderBytes, func(h *rocketcore.HiddenCopy) {
		fields.Int64(f, &h.TagHash, &h.Due)
		fields.Int32(f, &h.IDHash)
		f.Flags(1, &h.HasTagHash, &h.Prepared)
		f.Text(&h.Group)
		batchFields(f, &h.Batch, &h.Attributes)
	})
}

// MarshalBinary encodes the response for package rpc.
func (p *hiddenPage) MarshalBinary() ([]byte, error) { return marshal(&p.pageHead, p.Bytes, p.fields) }

// UnmarshalBinary is the inverse of MarshalBinary. It retains b.
func (p *hiddenPage) UnmarshalBinary(b []byte) error { return unmarshal(b, &p.pageHead, p.fields) }

// batchFields verifies a decoded batch, because the log relies on its checksum.
func batchFields(f *fields.Codec, batch *message.Batch, attributes *[]byte) {
	f.Bytes((*[]byte)(batch))
	f.Bytes(attributes)
	if f.Decoding() {
		_, err := message.CheckFetched(*batch, message.Limits{MaxBatchBytes: math.MaxInt32})
		f.Require(err == nil)
	}
}

func marshal(head any, size int, rest func(*fields.Codec)) ([]byte, error) {
	text, err := json.Marshal(head)
	return fields.Encode(make([]byte, 0, len(text)+size+size/8), func(f *fields.Codec) {
		f.Bytes(&text)
		rest(f)
	}), err
}

func unmarshal(b []byte, head any, rest func(*fields.Codec)) error {
	var text []byte
	if !fields.Decode(b, func(f *fields.Codec) { f.Bytes(&text); rest(f) }) {
		return errors.New("the source's response is truncated, or has a corrupt batch")
	}
	return json.Unmarshal(text, head)
}
