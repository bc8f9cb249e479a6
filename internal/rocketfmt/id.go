package rocketfmt

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/text"
)

// ErrMessageID is returned for a string that is not an offset message id.
var ErrMessageID = errors.New("not an offset message id")

// OffsetMessageID returns the server-assigned id of a stored message: the store host and the physical offset in upper
// case hexadecimal, 32 digits with IPv4 and 56 with IPv6 (class MessageDecoder). Clients connect to the host encoded in
// the id.
func OffsetMessageID(host netip.AddrPort, position int64) string {
	var buf [28]byte
	b := AppendHost(buf[:0], host)
	b = binary.BigEndian.AppendUint64(b, uint64(position))
	return upperHex("", b)
}

// upperHex returns prefix followed by b in upper case hexadecimal.
func upperHex(prefix string, b []byte) string {
	const digits = "0123456789ABCDEF"
	var buf [64]byte
	text := append(buf[:0], prefix...)
	for _, c := range b {
		text = append(text, digits[c>>4], digits[c&15])
	}
	return string(text)
}

// ParseOffsetMessageID parses an offset message id. It is case-insensitive.
func ParseOffsetMessageID(id string) (host netip.AddrPort, position int64, err error) {
	b, err := hex.DecodeString(id)
	if err != nil || len(b) != 16 && len(b) != 28 {
		return netip.AddrPort{}, 0, fmt.Errorf("%w: %q", ErrMessageID, text.Short(id, 64))
	}
	addr, _ := netip.AddrFromSlice(b[:len(b)-12])
	port := binary.BigEndian.Uint32(b[len(b)-12:])
	if port > 65535 {
		return netip.AddrPort{}, 0, fmt.Errorf("%w: %q has port %d", ErrMessageID, id, port)
	}
	position = int64(binary.BigEndian.Uint64(b[len(b)-8:]))
	return netip.AddrPortFrom(addr, uint16(port)), position, nil
}

// UniqueIDs generates client message ids (property UNIQ_KEY) for messages that arrive without one, in the layout of
// class MessageClientIDSetter: IP, process id, an int32 instance number, ms since the start of the month, and a
// counter.
type UniqueIDs struct {
	prefix  string
	now     func() time.Time
	counter atomic.Uint32
}

// NewUniqueIDs returns a source of ids. Sources in one process need different instance numbers.
func NewUniqueIDs(ip netip.Addr, pid int, instance uint32, now func() time.Time) *UniqueIDs {
	ip = ip.Unmap()
	if !ip.IsValid() {
		ip = netip.IPv4Unspecified()
	}
	b := binary.BigEndian.AppendUint16(ip.WithZone("").AsSlice(), uint16(pid))
	b = binary.BigEndian.AppendUint32(b, instance)
	return &UniqueIDs{prefix: upperHex("", b), now: now}
}

// Next returns an id that this source has not returned in this month. It is safe for concurrent use.
func (u *UniqueIDs) Next() string {
	count := u.counter.Add(1)
	now := u.now().UTC()
	month := time.Date(now.Year(), now.Month(), 1, 0, 0, 0, 0, time.UTC)
	var buf [6]byte
	tail := binary.BigEndian.AppendUint32(buf[:0], uint32(now.Sub(month).Milliseconds()))
	tail = binary.BigEndian.AppendUint16(tail, uint16(count))
	return upperHex(u.prefix, tail)
}

// IsV6 reports whether a host is encoded in sixteen bytes. IPv4-mapped IPv6 addresses are encoded in four.
func IsV6(host netip.AddrPort) bool { return host.Addr().Is6() && !host.Addr().Is4In6() }

// AppendHost writes an address and an int32 port. An address that is not set is written as 0.0.0.0.
func AppendHost(dst []byte, host netip.AddrPort) []byte {
	switch addr := host.Addr().Unmap(); {
	case addr.Is4():
		four := addr.As4()
		dst = append(dst, four[0], four[1], four[2], four[3])
	case addr.Is6():
		sixteen := addr.As16()
		dst = append(dst, sixteen[:]...)
	default:
		dst = append(dst, 0, 0, 0, 0)
	}
	return binary.BigEndian.AppendUint32(dst, uint32(host.Port()))
}
