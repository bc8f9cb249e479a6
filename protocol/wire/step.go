package wire

import "net"

const (
	// writeBytes is the maximum number of bytes written under one deadline.
	writeBytes = 1 << 20
	// Buffers smaller than joinBelow are coalesced, because each would need its own iovec or TLS record.
	joinBelow = 2 << 10
	// joinedBytes is the capacity for coalesced buffers in one step.
	joinedBytes = 64 << 10
)

// step is the part of a large reply that is written at once.
type step struct {
	pieces net.Buffers
	size   int
	joined []byte // never reallocated
	run    int    // length of the last piece, if it lies at the end of joined
}

// add adds as much of piece as fits and returns the rest.
func (s *step) add(piece []byte) (rest []byte) {
	n := min(len(piece), writeBytes-s.size)
	switch {
	case n == 0:
	case n >= joinBelow:
		s.pieces, s.run = append(s.pieces, piece[:n]), 0
	case n > cap(s.joined)-len(s.joined):
		return piece
	default:
		if s.run == 0 {
			s.pieces = append(s.pieces, nil)
		}
		s.joined, s.run = append(s.joined, piece[:n]...), s.run+n
		s.pieces[len(s.pieces)-1] = s.joined[len(s.joined)-s.run:]
	}
	s.size += n
	return piece[n:]
}

// reset empties the step and drops its references to the pieces.
func (s *step) reset() {
	clear(s.pieces)
	*s = step{pieces: s.pieces[:0], joined: s.joined[:0]}
}
