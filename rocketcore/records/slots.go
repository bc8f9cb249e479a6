package records

import (
	"strconv"
	"strings"
)

// SlotName returns the name that determines a record's slot, or false if the record belongs to no slot. Replicas apply
// commands by it and compare the outcome, so its result must never change, not even for a malformed key.
func SlotName(key string) (string, bool) {
	kind := KindOf(key)
	if kind == Undeclared || Kinds[kind].Scope != Slot {
		return "", false
	}
	_, rest, _ := strings.Cut(key, "/")
	return Kinds[kind].name(rest)
}

func wholeName(rest string) (string, bool) { return rest, true }

// nameAfterNumber reads NUMBER/NAME. It does not check the number.
func nameAfterNumber(rest string) (string, bool) {
	_, name, ok := strings.Cut(rest, "/")
	return name, ok
}

// nameWithLength reads LENGTH/NAME, and ignores the bytes after the name.
func nameWithLength(rest string) (string, bool) {
	length, names, _ := strings.Cut(rest, "/")
	n, err := strconv.Atoi(length)
	if err != nil || n < 0 || n > len(names) {
		return "", false
	}
	return names[:n], true
}

func nameServer(string) (string, bool) { return KVSlot, true }
