package state

import "encoding/binary"

// recordPiece is the first byte of the key of an index piece: a checkpoint record that is local to one replica, and is
// not part of the state.
const recordPiece = 'i'

// PieceKey returns the checkpoint key of the nth piece of a segment's index.
func PieceKey(sequence uint64, n int) []byte {
	b := binary.BigEndian.AppendUint64([]byte{recordPiece}, sequence)
	return binary.BigEndian.AppendUint32(b, uint32(n))
}

// ParsePieceKey is the inverse of PieceKey. It returns ErrRecord for any other key.
func ParsePieceKey(key []byte) (sequence uint64, n int, err error) {
	if len(key) != 13 || key[0] != recordPiece {
		return 0, 0, ErrRecord
	}
	return binary.BigEndian.Uint64(key[1:]), int(binary.BigEndian.Uint32(key[9:])), nil
}
