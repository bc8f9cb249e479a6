package wire

import "net"

const (
	// writeBytes is the most that is written under one deadline.
	writeBytes = 1 << 20
	// Pieces below joinBelow are copied together: each would take a place in the system call, or a TLS record, of its own.
	joinBelow = 2 << 10
	// joinedBytes is the room for the copies of one step.
	joinedBytes = 64 << 10
)

// step is the part of a large reply that is written at once.
type step struct {
	pieces net.Buffers
	size   int
	joined []byte // its capacity does not change
	run    int    // how many bytes at the end of joined are the last piece
}

// add takes as much of a piece as there is room for, and returns the rest.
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

// reset makes room for the next step, and lets go of the pieces.
func (s *step) reset() {
	clear(s.pieces)
	*s = step{pieces: s.pieces[:0], joined: s.joined[:0]}
}
