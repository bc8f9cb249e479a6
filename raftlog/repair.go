package raftlog

// repair hands over leadership, so that clients read from a sound replica.
func (l *Log) repair() {
	if l.IsLeader() {
		l.inbox.call(func() { l.host.yieldLeadership("a file is corrupt") })
	}
}
