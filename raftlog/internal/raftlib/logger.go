// Package raftlib adapts the raft library to the log: its logging, the buffers that it is given, and its membership.
package raftlib

import (
	"fmt"
	"log/slog"
	"strings"

	"go.etcd.io/raft/v3"
)

// logger adapts the raft library's logging to slog. Its info messages are logged at debug level.
type logger struct{ l *slog.Logger }

// NewLogger returns a logger for raft.Config that writes to l.
func NewLogger(l *slog.Logger) raft.Logger { return logger{l} }

func (r logger) Debug(v ...any)            { r.l.Debug(fmt.Sprint(v...)) }
func (r logger) Debugf(f string, v ...any) { r.l.Debug(fmt.Sprintf(f, v...)) }
func (r logger) Info(v ...any)             { r.l.Debug(fmt.Sprint(v...)) }
func (r logger) Infof(f string, v ...any)  { r.l.Debug(fmt.Sprintf(f, v...)) }
func (r logger) Warning(v ...any)          { r.l.Warn(fmt.Sprint(v...)) }
func (r logger) Error(v ...any)            { r.l.Error(fmt.Sprint(v...)) }
func (r logger) Errorf(f string, v ...any) { r.l.Error(fmt.Sprintf(f, v...)) }

// Warningf logs a leader's step-down as information. It precedes ordinary elections and the end of a cluster shutdown,
// and the node reports a lasting outage once for all of its logs.
func (r logger) Warningf(f string, v ...any) {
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
func (r logger) Fatal(v ...any)            { panic(fmt.Sprint(v...)) }
func (r logger) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (r logger) Panic(v ...any)            { panic(fmt.Sprint(v...)) }
func (r logger) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
