package cleaner

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"fmt"
)

// hasher computes a 96-bit hash of a key. A collision would lose a record, so clients must not be able to construct
// one. The hash is therefore a message authentication code (CBC-MAC with AES over the length-prefixed key), with a new
// secret for each round.
type hasher struct {
	cipher cipher.Block
	state  [aes.BlockSize]byte // a field, because a local passed to an interface would escape to the heap
}

func newHasher() (*hasher, error) {
	var secret [aes.BlockSize]byte
	if _, err := rand.Read(secret[:]); err != nil {
		return nil, fmt.Errorf("generate hash secret: %w", err)
	}
	c, err := aes.NewCipher(secret[:])
	return &hasher{cipher: c}, err
}

// lengthBytes is the size of the length prefix in the first block.
const lengthBytes = 4

func (h *hasher) sum(key []byte) (high uint64, low uint32) {
	h.state = [aes.BlockSize]byte{}
	binary.LittleEndian.PutUint32(h.state[:], uint32(len(key)))
	key = key[copy(h.state[lengthBytes:], key):]
	h.cipher.Encrypt(h.state[:], h.state[:])
	for len(key) > 0 {
		n := min(len(key), aes.BlockSize)
		for i, b := range key[:n] {
			h.state[i] ^= b
		}
		key = key[n:]
		h.cipher.Encrypt(h.state[:], h.state[:])
	}
	return binary.LittleEndian.Uint64(h.state[:]), binary.LittleEndian.Uint32(h.state[8:])
}

// noKey is a length that no key has.
const noKey = 1<<32 - 1

// own returns a hash for a batch's ordinal that differs from the hash of any key.
func (h *hasher) own(ordinal uint32) (high uint64, low uint32) {
	h.state = [aes.BlockSize]byte{}
	binary.LittleEndian.PutUint32(h.state[:], noKey)
	binary.LittleEndian.PutUint32(h.state[lengthBytes:], ordinal)
	h.cipher.Encrypt(h.state[:], h.state[:])
	return binary.LittleEndian.Uint64(h.state[:]), binary.LittleEndian.Uint32(h.state[8:])
}
