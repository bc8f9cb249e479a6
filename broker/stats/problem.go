package stats

import "fmt"

// Cause is the kind of problem that makes a node unfit to lead. It is a metric label and a code of the HTTP API.
type Cause string

// The causes; see docs/decisions/leader-fitness.md.
const (
	DiskHung      Cause = "disk_hung"
	DiskSlow      Cause = "disk_slow"
	Fenced        Cause = "fenced"
	StaleMetadata Cause = "stale_metadata"
	BrokenLink    Cause = "broken_link"
)

// Problem is a reason why a running node is unfit to lead.
type Problem struct {
	Cause Cause
	Dir   string `json:",omitempty"` // the log directory of DiskHung and DiskSlow
	Peer  int32  `json:",omitempty"` // the other end of a BrokenLink
}

// String describes the problem, as a clause about the node.
func (p Problem) String() string {
	switch p.Cause {
	case DiskHung:
		return fmt.Sprintf("the disk of log directory %s is hung", p.Dir)
	case DiskSlow:
		return fmt.Sprintf("the disk of log directory %s is far slower than those of the other nodes", p.Dir)
	case Fenced:
		return "it is fenced, because its heartbeats do not reach the leader of the metadata quorum"
	case StaleMetadata:
		return "its metadata is stale, because it does not receive or cannot store the metadata log"
	case BrokenLink:
		return fmt.Sprintf("it cannot reach node %d, although the leader of the metadata quorum can", p.Peer)
	}
	return string(p.Cause)
}
