package message

import "hash/fnv"

// IDHash hashes a message's unique ID, for finding the message while it is delayed. The hash is stored in logs, so it
// must never change. Different IDs may collide.
func IDHash(uniqKey string) uint32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(uniqKey)) // never fails
	return h.Sum32()
}
