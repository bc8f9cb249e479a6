package message

import (
	"encoding/binary"
	"fmt"
	"math"
	"net/netip"
	"slices"

	"github.com/duolog/duolog/internal/crc32c"
)

// Attributes holds the fields of a RocketMQ message that have no Kafka counterpart. They are stored in the same log
// entry as the batch, one set per record, and Kafka consumers never see them.
type Attributes struct {
	Flag int32 // the user's flag
	// MessageSysFlag without the compression bits, since the body is stored uncompressed
	SysFlag          int32
	SentCompression  int32          // the compression bits that the client had set; informational
	BornTime         int64          // ms
	BornHost         netip.AddrPort // the producer
	StoreHost        netip.AddrPort // the node that received the message
	ReconsumeTimes   int32
	PreparedPosition Position // position of the originating transactional message
	Form             Form     // how properties became headers
}

// Form selects how a record's headers map to properties. ToRecord sets it.
type Form uint8

const (
	// FormKafka means that a Kafka client wrote the record, or a RocketMQ client returned it unchanged. Names that such
	// a client must not forge, and headers that properties cannot represent, appear under marked names. FromRecord
	// assumes this form if there are no attributes.
	FormKafka Form = iota
	// FormPlain means that a RocketMQ client wrote the message. Each property is the header of the same name, and KEYS
	// is the key.
	FormPlain
	// FormReturned means that a RocketMQ client resent a converted Kafka record with additional properties. Marked
	// names are restored, and internal names belong to the broker.
	FormReturned

	formsKnown
)

// Attributes returns the record's attributes from those of its batch, or nil if it has none.
func (r *Record) Attributes(batch []Attributes) *Attributes {
	if int(r.OffsetDelta) < len(batch) {
		return &batch[r.OffsetDelta]
	}
	return nil
}

// The encoding of attributes is: version (1 byte), number of records (uvarint), the records, and a CRC-32C of the above
// (4 bytes, little-endian). Each record is a mask of the fields that differ from the previous record (for the first,
// from the zero value), followed by those fields in bit order.
const (
	attributesVersion     = 1
	attributesCRCBytes    = 4
	attributesHeaderBytes = 2
)

const (
	hasFlag = 1 << iota
	hasSysFlag
	hasSentCompression
	hasBornTime
	hasBornHost
	hasStoreHost
	hasReconsumeTimes
	hasPreparedPosition
	hasForm
	attributesMaskEnd
)

// EncodeAttributes encodes attributes with a version and a CRC. Messages in one batch differ little, so each one after
// the first costs only a few bytes.
func EncodeAttributes(attributes []Attributes) []byte {
	b := make([]byte, 0, attributesHeaderBytes+48+8*len(attributes)+attributesCRCBytes)
	b = append(b, attributesVersion)
	b = binary.AppendUvarint(b, uint64(len(attributes)))
	before := new(Attributes)
	for i := range attributes {
		b = attributes[i].appendTo(b, before)
		before = &attributes[i]
	}
	return binary.LittleEndian.AppendUint32(b, crc32c.Sum(b))
}

// differs is the mask of the fields in which f and before differ.
func (f *Attributes) differs(before *Attributes) uint64 {
	return bitIf(hasFlag, f.Flag != before.Flag) |
		bitIf(hasSysFlag, f.SysFlag != before.SysFlag) |
		bitIf(hasSentCompression, f.SentCompression != before.SentCompression) |
		bitIf(hasBornTime, f.BornTime != before.BornTime) |
		bitIf(hasBornHost, f.BornHost != before.BornHost) |
		bitIf(hasStoreHost, f.StoreHost != before.StoreHost) |
		bitIf(hasReconsumeTimes, f.ReconsumeTimes != before.ReconsumeTimes) |
		bitIf(hasPreparedPosition, f.PreparedPosition != before.PreparedPosition) |
		bitIf(hasForm, f.Form != before.Form)
}

func bitIf(bit uint64, set bool) uint64 {
	if set {
		return bit
	}
	return 0
}

func (f *Attributes) appendTo(b []byte, before *Attributes) []byte {
	mask := f.differs(before)
	b = binary.AppendUvarint(b, mask)
	if mask&hasFlag != 0 {
		b = binary.AppendVarint(b, int64(f.Flag))
	}
	if mask&hasSysFlag != 0 {
		b = binary.AppendVarint(b, int64(f.SysFlag))
	}
	if mask&hasSentCompression != 0 {
		b = binary.AppendVarint(b, int64(f.SentCompression))
	}
	if mask&hasBornTime != 0 {
		b = binary.AppendVarint(b, f.BornTime-before.BornTime)
	}
	if mask&hasBornHost != 0 {
		b = appendHost(b, f.BornHost)
	}
	if mask&hasStoreHost != 0 {
		b = appendHost(b, f.StoreHost)
	}
	if mask&hasReconsumeTimes != 0 {
		b = binary.AppendVarint(b, int64(f.ReconsumeTimes))
	}
	if mask&hasPreparedPosition != 0 {
		b = binary.AppendVarint(b, int64(f.PreparedPosition))
	}
	if mask&hasForm != 0 {
		b = append(b, byte(f.Form))
	}
	return b
}

// appendHost writes the length (0, 4 or 16), address and port. An IPv6 zone is dropped, because it is meaningless on
// another machine.
func appendHost(b []byte, h netip.AddrPort) []byte {
	ip := h.Addr().AsSlice()
	b = append(b, byte(len(ip)))
	b = append(b, ip...)
	return binary.BigEndian.AppendUint16(b, h.Port())
}

// DecodeAttributes decodes the output of EncodeAttributes, and returns ErrAttributes for any other input. It allocates
// one element per encoded record: at most MaxOrdinal, and at most one per input byte.
func DecodeAttributes(b []byte) ([]Attributes, error) { return DecodeAttributesInto([]Attributes{}, b) }

// DecodeAttributesInto is DecodeAttributes, reusing memory if it is large enough.
func DecodeAttributesInto(memory []Attributes, b []byte) ([]Attributes, error) {
	if len(b) < attributesHeaderBytes+attributesCRCBytes {
		return nil, fmt.Errorf("%w: %d bytes", ErrAttributes, len(b))
	}
	body, sum := b[:len(b)-attributesCRCBytes], binary.LittleEndian.Uint32(b[len(b)-attributesCRCBytes:])
	if crc := crc32c.Sum(body); crc != sum {
		return nil, fmt.Errorf("%w: stored CRC %08x, computed %08x", ErrAttributes, sum, crc)
	}
	if body[0] != attributesVersion {
		return nil, fmt.Errorf("%w: version %d", ErrAttributes, body[0])
	}
	d := attributesReader{rest: body[1:]}
	count := d.uvarint()
	if d.failed || count > uint64(len(d.rest)) || count > MaxOrdinal {
		return nil, fmt.Errorf("%w: %d records in %d bytes", ErrAttributes, count, len(d.rest))
	}
	attributes := slices.Grow(memory[:0], int(count))[:count]
	before := new(Attributes)
	for i := range attributes {
		d.attributes(&attributes[i], before)
		before = &attributes[i]
	}
	if d.failed || len(d.rest) > 0 {
		return nil, fmt.Errorf("%w: %d bytes left over", ErrAttributes, len(d.rest))
	}
	return attributes, nil
}

// attributesReader reads fields. After the first error it sets failed and returns zeros.
type attributesReader struct {
	rest   []byte
	failed bool
}

func (d *attributesReader) attributes(f, before *Attributes) {
	*f = *before
	mask := d.uvarint()
	if mask >= attributesMaskEnd {
		d.fail()
		return
	}
	if mask&hasFlag != 0 {
		f.Flag = d.int32()
	}
	if mask&hasSysFlag != 0 {
		f.SysFlag = d.int32()
	}
	if mask&hasSentCompression != 0 {
		f.SentCompression = d.int32()
	}
	if mask&hasBornTime != 0 {
		f.BornTime += d.varint()
	}
	if mask&hasBornHost != 0 {
		f.BornHost = d.host()
	}
	if mask&hasStoreHost != 0 {
		f.StoreHost = d.host()
	}
	if mask&hasReconsumeTimes != 0 {
		f.ReconsumeTimes = d.int32()
	}
	if mask&hasPreparedPosition != 0 {
		f.PreparedPosition = Position(d.varint())
	}
	if mask&hasForm != 0 {
		f.Form = d.form()
	}
}

func (d *attributesReader) fail() { d.rest, d.failed = nil, true }

func (d *attributesReader) uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *attributesReader) varint() int64 {
	v, n := binary.Varint(d.rest)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *attributesReader) int32() int32 {
	v := d.varint()
	if v < math.MinInt32 || v > math.MaxInt32 {
		d.fail()
		return 0
	}
	return int32(v)
}

func (d *attributesReader) bytes(n int) []byte {
	if n > len(d.rest) {
		d.fail()
		return nil
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

func (d *attributesReader) host() netip.AddrPort {
	length := d.bytes(1)
	if d.failed {
		return netip.AddrPort{}
	}
	ip, ok := netip.AddrFromSlice(d.bytes(int(length[0])))
	port := d.bytes(2)
	if d.failed || !ok && length[0] != 0 {
		d.fail()
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port))
}

func (d *attributesReader) form() Form {
	b := d.bytes(1)
	if d.failed || Form(b[0]) >= formsKnown {
		d.fail()
		return 0
	}
	return Form(b[0])
}
