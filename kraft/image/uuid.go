package image

import (
	"encoding/base64"
	"errors"
	"fmt"
)

// UUID is the 16-byte id of a topic, shard, directory or incarnation.
type UUID = [16]byte

// ErrBadUUID means that a string is not an id in Kafka's format.
var ErrBadUUID = errors.New("invalid id: expected 22 characters of unpadded URL-safe base64")

// FormatUUID writes an id as Kafka does: 22 characters of URL-safe base64 without padding
// (org.apache.kafka.common.Uuid).
func FormatUUID(id UUID) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// ParseUUID parses the output of FormatUUID.
func ParseUUID(text string) (id UUID, err error) {
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(raw) != len(id) {
		return id, fmt.Errorf("%q: %w", text, ErrBadUUID)
	}
	return UUID(raw), nil
}
