package raftlog

// send passes a message to the transport. A single voter has no transport and sends nothing.
func (l *Log) send(m Message, to uint64) {
	if l.cfg.Transport != nil {
		l.cfg.Transport.Send(ReplicaID(to), m)
	}
}
