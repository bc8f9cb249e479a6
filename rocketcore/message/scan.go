package message

import "fmt"

// scan walks the records of a batch without holding them: it is what CheckRecords sees. It knows the same rules as walk,
// which is for those who need keys and values in memory; the fuzz targets hold the two against each other.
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

// scanned is what is known of a record that went by.
type scanned struct {
	timestamp  int64
	nullKey    bool
	systemName bool // a header by which a producer may steer RocketMQ
}

func newScan(b Batch, s *stream, l Limits) scan {
	c := scan{stream: s, limits: l, count: b.Count(), headers: l.MaxHeaders, index: -1, baseTime: b.BaseTimestamp()}
	if b.IsLogAppendTime() {
		c.baseTime, c.fixedTime = b.MaxTimestamp(), true
	}
	return c
}

// next scans a record; false behind the last one, after which nothing may follow.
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
			return false, failure // the stream's own trouble explains what was missing
		}
		return false, err
	}
	return true, nil
}

// usualFields is a short way up to the headers of a good record that is seen whole. It takes nothing of any other, and fields judges that.
func (c *scan) usualFields(r *scanned) bool {
	size, at := shortVarint(c.seen, 0)
	if size < 0 || at < 0 || size > len(c.seen)-at {
		return false
	}
	b := c.seen[:at+size]
	delta, at := shortVarint(b, at+1) // behind the attributes
	offset, at := shortVarint(b, at)
	key, at := shortVarint(b, at)
	if at < 0 || key < -1 || offset != c.index {
		return false
	}
	value, at := shortVarint(b, at+max(key, 0))
	if at < 0 || value < -1 || at+max(value, 0) >= len(b) {
		return false
	}
	if r.nullKey = key < 0; !c.fixedTime {
		r.timestamp += int64(delta)
	}
	c.end = c.pos + int64(len(b))
	c.take(at + max(value, 0))
	return true
}

// shortVarint reads a zigzag number of up to three bytes at a place, and returns the place behind it. That is negative if there is no such number,
// or if the place was.
func shortVarint(b []byte, at int) (n, behind int) {
	for shift := 0; uint(at) < uint(len(b)) && shift < 21; shift += 7 {
		n |= int(b[at]&0x7f) << shift
		if at++; b[at-1] < 0x80 {
			return n>>1 ^ -(n & 1), at
		}
	}
	return 0, -1
}

func (c *scan) record(r *scanned) error {
	if !c.usualFields(r) {
		if err := c.fields(r); err != nil {
			return err
		}
	}
	return c.scanHeaders(r)
}

// fields takes what comes before a record's headers.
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
	if !ok || int(offset) != c.index {
		return fmt.Errorf("%w: record %d has offset delta %d", ErrInvalidRecord, c.index, offset)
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

func (c *scan) malformed(what string) error {
	return fmt.Errorf("%w: record %d: %s is not as the format has it", ErrInvalidRecord, c.index, what)
}

// longestUserName is how much of a header's name has to be seen to tell whether it is one of userNames.
var longestUserName = func() (n int) {
	for name := range userNames {
		n = max(n, len(name))
	}
	return n
}()
