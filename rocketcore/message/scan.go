package message

import (
	"encoding/binary"
	"fmt"
)

// scan validates the records of a batch as a stream, for CheckRecords. It enforces the same rules as walk, which serves
// callers that need keys and values in memory. The fuzz targets check that the two agree.
type scan struct {
	*stream
	limits    Limits
	count     int // records still to come
	headers   int // headers still allowed
	index     int // of the record that is scanned
	end       int64
	baseTime  int64
	fixedTime bool // baseTime is the time of every record
}

// scanned summarizes a scanned record.
type scanned struct {
	timestamp  int64
	nullKey    bool
	systemName bool // has a header with a RocketMQ meaning
}

func newScan(b Batch, s *stream, l Limits) scan {
	c := scan{stream: s, limits: l, count: b.Count(), headers: l.MaxHeaders, index: -1, baseTime: b.BaseTimestamp()}
	if b.IsLogAppendTime() {
		c.baseTime, c.fixedTime = b.MaxTimestamp(), true
	}
	return c
}

// next scans a record. It returns false after the last one, which must end the data.
func (c *scan) next(r *scanned) (bool, error) {
	if c.count <= 0 {
		if rest := c.peek(1); len(rest) > 0 || c.count < 0 {
			return false, fmt.Errorf("%w: more bytes after the last record", ErrInvalidRecord)
		}
		return false, c.failure(c.limits)
	}
	c.count--
	c.index++
	*r = scanned{timestamp: c.baseTime}
	if err := c.record(r); err != nil {
		if failure := c.failure(c.limits); failure != nil {
			return false, failure // a stream error is the root cause
		}
		return false, err
	}
	return true, nil
}

// skim is the fast path for valid records that are entirely in the window. It stops before any other record, which next
// then checks.
func (c *scan) skim(rules *RecordRules, checked *Checked) {
	const head = 4*shortBytes + 2 // bytes that shortVarint may read before the key
	earliest, latest := rules.timeRange()
	rest, last := c.seen, c.index+c.count
	for c.index < last && len(rest) >= head {
		size, begin := shortVarint(rest, 0)
		delta, at := shortVarint(rest, begin+1) // after the attributes
		offset, at := shortVarint(rest, at)
		key, at := shortVarint(rest, at)
		at += max(key, 0)
		if min(size, delta+shortMax, key+1) < 0 || size > len(rest)-begin || offset != c.index+1 ||
			at >= len(rest)-shortBytes {
			break
		}
		value, at := shortVarint(rest, at)
		time := c.baseTime
		if !c.fixedTime {
			time += int64(delta)
		}
		if value < -1 || key < 0 && rules.RequireKeys || (time < earliest || time > latest) && time != -1 {
			break
		}
		end := begin + size
		at += max(value, 0)
		if (at != end-1 || rest[at] != 0) && !c.skimHeaders(rest, at, end, checked) {
			break
		}
		checked.MaxTimestamp = max(checked.MaxTimestamp, time)
		if key < 0 {
			checked.NullKeys++
		}
		rest = rest[end:]
		c.index++
	}
	c.take(len(c.seen) - len(rest))
	c.count = last - c.index
}

// skimHeaders records the headers that begin at an offset, if they are valid and end with their record.
func (c *scan) skimHeaders(b []byte, at, end int, checked *Checked) bool {
	if at >= len(b)-shortBytes {
		return false
	}
	count, at := shortVarint(b, at)
	if count < 0 || count > c.headers {
		return false
	}
	systemName := checked.SystemNames
	for range count {
		if at >= min(end, len(b)-shortBytes) {
			return false
		}
		name, from := shortVarint(b, at)
		if name < 0 || from+name >= len(b)-shortBytes {
			return false
		}
		value, behind := shortVarint(b, from+name)
		if value < -1 {
			return false
		}
		systemName = systemName || name <= longestUserName && userNames[string(b[from:from+name])]
		at = behind + max(value, 0)
	}
	if at != end {
		return false
	}
	c.headers, checked.SystemNames = c.headers-count, systemName
	return true
}

// A short varint has at most shortBytes bytes, so its value is within ±shortMax.
const shortBytes, shortMax = 3, 1 << 20

// shortVarint reads a zigzag varint at an offset that is followed by more than shortBytes bytes, and returns its value
// and end. A longer varint yields a value below -shortMax. The function must stay small enough to be inlined.
func shortVarint(b []byte, at int) (n, behind int) {
	w := int(binary.LittleEndian.Uint32(b[at:]))
	n, behind = w&0x7f, at+1
	if w&0x80 != 0 {
		n, behind = n|w>>1&0x3f80, at+2
		if w&0x8000 != 0 {
			n, behind = n|w>>2&0x3fc000|w>>23&1, at+3
		}
	}
	return n>>1 ^ -(n & 1), behind
}

func (c *scan) record(r *scanned) error {
	if err := c.fields(r); err != nil {
		return err
	}
	return c.scanHeaders(r)
}

// fields scans the fields before a record's headers.
func (c *scan) fields(r *scanned) error {
	size, ok := c.varint()
	if !ok || size < 0 {
		return c.malformed("its length")
	}
	c.end = c.pos + int64(size)
	if !c.skip(1) { // attributes, unused
		return c.malformed("its attributes")
	}
	delta, ok := c.varlong()
	if !ok {
		return c.malformed("its timestamp")
	}
	if !c.fixedTime {
		r.timestamp += delta
	}
	offset, ok := c.varint()
	if !ok {
		return c.malformed("its offset delta")
	}
	if int(offset) != c.index {
		return fmt.Errorf("%w: record %d has offset delta %d", ErrOffsetDelta, c.index, offset)
	}
	key, ok := c.nullable()
	if !ok || !c.skip(int64(max(key, 0))) {
		return c.malformed("its key")
	}
	r.nullKey = key < 0
	value, ok := c.nullable()
	if !ok || !c.skip(int64(max(value, 0))) {
		return c.malformed("its value")
	}
	return nil
}

func (c *scan) scanHeaders(r *scanned) error {
	count, ok := c.varint()
	if !ok || count < 0 || int64(count)*2 > c.end-c.pos {
		return c.malformed("its number of headers")
	}
	if int(count) > c.headers {
		return fmt.Errorf("%w: too many headers", ErrExpansion)
	}
	c.headers -= int(count)
	for range count {
		name, ok := c.nullable()
		if !ok || name < 0 {
			return c.malformed("the name of a header")
		}
		if n := int(name); n <= longestUserName {
			seen := c.peek(n)
			r.systemName = r.systemName || userNames[string(seen[:min(n, len(seen))])]
		}
		if !c.skip(int64(name)) {
			return c.malformed("the name of a header")
		}
		value, ok := c.nullable()
		if !ok || !c.skip(int64(max(value, 0))) {
			return c.malformed("the value of a header")
		}
	}
	if c.pos != c.end {
		return c.malformed("its end")
	}
	return nil
}

// nullable reads a length that must fit into the record; -1 stands for null.
func (c *scan) nullable() (int32, bool) {
	n, ok := c.varint()
	return n, ok && n >= -1 && c.pos+int64(max(n, 0)) <= c.end
}

func (c *scan) malformed(description string) error {
	return fmt.Errorf("%w: record %d: %s is malformed", ErrInvalidRecord, c.index, description)
}

// longestUserName is the length of the longest name in userNames.
var longestUserName = func() (n int) {
	for name := range userNames {
		n = max(n, len(name))
	}
	return n
}()
