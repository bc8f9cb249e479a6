package raftlog

import (
	"fmt"
	"log/slog"
	"strings"
)

// raftLogger adapts the raft library's logging to slog. Its info messages are logged at debug level.
type raftLogger struct{ l *slog.Logger }

func (r raftLogger) Debug(v ...any)            { r.l.Debug(fmt.Sprint(v...)) }
func (r raftLogger) Debugf(f string, v ...any) { r.l.Debug(fmt.Sprintf(f, v...)) }
func (r raftLogger) Info(v ...any)             { r.l.Debug(fmt.Sprint(v...)) }
func (r raftLogger) Infof(f string, v ...any)  { r.l.Debug(fmt.Sprintf(f, v...)) }
func (r raftLogger) Warning(v ...any)          { r.l.Warn(fmt.Sprint(v...)) }
func (r raftLogger) Error(v ...any)            { r.l.Error(fmt.Sprint(v...)) }
func (r raftLogger) Errorf(f string, v ...any) { r.l.Error(fmt.Sprintf(f, v...)) }

// Warningf logs a leader's step-down as information. It precedes ordinary elections and the end of a cluster shutdown,
// and the node reports a lasting outage once for all of its logs.
func (r raftLogger) Warningf(f string, v ...any) {
	switch {
	case strings.Contains(f, "stepped down to follower"):
		r.l.Info("leader stepped down: no response from a majority of replicas")
	case strings.Contains(f, "is unpromotable"): // a learner was told to campaign because the leader's process exited
		r.Debugf(f, v...)
	default:
		r.l.Warn(fmt.Sprintf(f, v...))
	}
}

// Fatal and Panic stop this replica: the host turns the panic into a failure.
func (r raftLogger) Fatal(v ...any)            { panic(fmt.Sprint(v...)) }
func (r raftLogger) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (r raftLogger) Panic(v ...any)            { panic(fmt.Sprint(v...)) }
func (r raftLogger) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
