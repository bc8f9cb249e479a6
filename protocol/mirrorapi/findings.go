package mirrorapi

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// Finding is a difference between a mirror and its source, or a part of either that could not be inspected.
type Finding struct {
	// Name stays the same for as long as the finding exists; see FindingName.
	Name string `json:"name"`
	// Topics are the topics that the finding concerns. If there are none, it concerns all.
	Topics []string `json:"topics,omitempty"`
	Text   string   `json:"text"`
	// Command resolves, explains or accepts the finding.
	Command string `json:"command"`
	// Evidence is a digest of the values that differ. An acceptance lapses when it changes.
	Evidence string `json:"evidence,omitempty"`
	// Temporary findings end by themselves once the clients have stopped and all servers run, so a promotion waits for
	// them. Any other finding makes it fail.
	Temporary bool `json:"temporary,omitempty"`
	// Required findings cannot be accepted. Only a failover disregards them.
	Required bool `json:"required,omitempty"`
	Accepted bool `json:"accepted,omitempty"`
}

// String formats the finding as one line that ends with its command.
func (f Finding) String() string { return fmt.Sprintf("[%s] %s: %s", f.Name, f.Text, f.Command) }

// Concerns reports whether the finding concerns any of the topics for which selects is true.
func (f Finding) Concerns(selects func(topic string) bool) bool {
	return len(f.Topics) == 0 || slices.ContainsFunc(f.Topics, selects)
}

// maxSubject limits one subject in a finding's name.
const maxSubject = 300

// FindingName joins a kind and its subjects, such as a group and a topic, with colons. Bytes that a shell or a list
// would interpret are written as "+" and two hexadecimal digits, so a name never needs quotes.
func FindingName(kind string, subjects ...string) string {
	name := []byte(kind)
	for _, subject := range subjects {
		name = append(name, ':')
		start := len(name)
		for _, b := range []byte(subject) {
			if isPlain(b) {
				name = append(name, b)
			} else {
				name = fmt.Appendf(name, "+%02X", b)
			}
		}
		if len(name)-start > maxSubject {
			digest := sha256.Sum256([]byte(subject))
			name = fmt.Appendf(name[:start+maxSubject], "++%x", digest[:8])
		}
	}
	return string(name)
}

func isPlain(b byte) bool {
	return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || '0' <= b && b <= '9' || strings.IndexByte("._-%/", b) >= 0
}

// MatchesFinding reports whether a name given by an operator selects a finding. A final "*" matches any suffix.
func MatchesFinding(given, name string) bool {
	prefix, wildcard := strings.CutSuffix(given, "*")
	return given == name || wildcard && strings.HasPrefix(name, prefix)
}

// Verify is a request to compare a mirror with its source.
type Verify struct {
	Records bool `json:"records,omitempty"` // also compare the contents
	// Cursor is Verification.Next of the previous response, or empty.
	Cursor string `json:"cursor,omitempty"`
}

// Verification is the result of a Verify, or a part of it. The parts add up.
type Verification struct {
	Topics     int   `json:"topics"`
	Partitions int   `json:"partitions"`
	Groups     int   `json:"groups"`
	Records    int64 `json:"records"` // whose contents were compared

	Findings []Finding      `json:"findings"`
	Skipped  []SkippedTopic `json:"skipped"`
	Warnings []string       `json:"warnings"`
	// Next is set if the verification is not complete. It is the Cursor of the next request.
	Next string `json:"next,omitempty"`
}

// Add adds the next part of a verification.
func (v *Verification) Add(part *Verification) {
	v.Topics += part.Topics
	v.Partitions += part.Partitions
	v.Groups += part.Groups
	v.Records += part.Records
	v.Findings = append(v.Findings, part.Findings...)
	v.Skipped = append(v.Skipped, part.Skipped...)
	v.Warnings = append(v.Warnings, part.Warnings...)
	v.Next = part.Next
}

// SkippedTopic is a topic of the source that is deliberately not copied.
type SkippedTopic struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}
