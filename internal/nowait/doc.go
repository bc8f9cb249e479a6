// Package nowait makes non-blocking system calls without notifying the Go scheduler.
//
// The scheduler assumes that every system call may block. The first call after an idle period therefore wakes its
// monitor thread (sysmon), which polls every 20 µs and hands the caller's processor to another thread if the call is
// still running. A node that serves small requests goes idle thousands of times per second, and would spend a tenth of
// its CPU on this.
//
// This applies only to Linux. Other systems use ordinary calls, and so do race builds, because the detector learns from
// them that a socket write happens before the read of its bytes.
package nowait
