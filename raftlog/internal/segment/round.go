package segment

// gatherBytes is the size from which a payload buffer is passed to the vectored write without a copy. Smaller ones are
// copied next to the headers, which costs less than a separate iovec.
const gatherBytes = 8 << 10

// maxIdleRound bounds the buffer that is kept between rounds.
const maxIdleRound = 4 << 20

// round is one vectored write: an optional internal frame, followed by entries.
type round struct {
	internalType    uint8 // 0 = none
	internalTerm    uint64
	internalPayload []byte
	entries         []Entry

	// Output of encode.
	bufs    [][]byte
	offsets []uint32 // file offsets of the entries' frames
	checks  []uint32 // CRCs of their payloads
	end     int64    // file offset after the round
	link    uint32   // crc of the last frame

	buf  []byte // headers, small payloads and padding; bufs points into it
	mark int    // start of the part of buf that is not in bufs yet
}

func (r *round) setInternal(typ uint8, term uint64, payload []byte) {
	r.internalType = typ
	r.internalTerm = term
	r.internalPayload = payload
}

// reset drops the references to the caller's memory.
func (r *round) reset() {
	clear(r.bufs)
	if cap(r.buf) > maxIdleRound {
		r.buf = nil
	}
	r.internalType = 0
	r.internalPayload = nil
	r.entries = nil
	r.bufs = r.bufs[:0]
}

// encode lays out the frames starting at off. f supplies the shared fields: commit and synced, and the index and time
// of the log's last entry.
func (r *round) encode(f frame, off int64, link uint32, seed uint32) {
	r.prepare()
	r.end, r.link = off, link
	if r.internalType != 0 {
		f.typ = r.internalType
		f.term = r.internalTerm
		f.check = checksum([][]byte{r.internalPayload})
		f.length = uint32(len(r.internalPayload))
		r.head(&f, seed)
		r.buf = append(r.buf, r.internalPayload...)
		r.pad(len(r.internalPayload))
	}
	for i := range r.entries {
		e := &r.entries[i]
		f.typ = e.Type
		f.index = e.Index
		f.term = e.Term
		f.time = e.Time
		f.length, f.check = uint32(e.Len()), e.CRC
		if !e.HasCRC {
			f.check = checksum(e.Payload)
		}
		r.offsets = append(r.offsets, uint32(r.end))
		r.checks = append(r.checks, f.check)
		r.head(&f, seed)
		for _, p := range e.Payload {
			r.piece(p)
		}
		r.pad(int(f.length))
	}
	r.flush()
}

// prepare allocates buf at its full size, because bufs points into it and it must not be reallocated.
func (r *round) prepare() {
	need := frameBytes + len(r.internalPayload) + frameAlign
	for i := range r.entries {
		need += frameBytes + frameAlign
		for _, p := range r.entries[i].Payload {
			if len(p) < gatherBytes {
				need += len(p)
			}
		}
	}
	if cap(r.buf) < need {
		r.buf = make([]byte, 0, need)
	}
	r.buf, r.mark = r.buf[:0], 0
	r.bufs = r.bufs[:0]
	r.offsets = r.offsets[:0]
	r.checks = r.checks[:0]
}

func (r *round) head(f *frame, seed uint32) {
	f.link = r.link
	n := len(r.buf)
	r.buf = r.buf[:n+frameBytes]
	r.link = f.encode(r.buf[n:], seed)
	r.end += frameSpan(int(f.length))
}

func (r *round) piece(p []byte) {
	if len(p) < gatherBytes {
		r.buf = append(r.buf, p...)
		return
	}
	r.flush()
	r.bufs = append(r.bufs, p)
}

var padding [frameAlign]byte

// pad fills the frame up to its alignment.
func (r *round) pad(payloadBytes int) {
	r.buf = append(r.buf, padding[:frameSpan(payloadBytes)-frameBytes-int64(payloadBytes)]...)
}

// flush moves what was collected in buf to bufs.
func (r *round) flush() {
	if len(r.buf) > r.mark {
		r.bufs = append(r.bufs, r.buf[r.mark:])
		r.mark = len(r.buf)
	}
}
