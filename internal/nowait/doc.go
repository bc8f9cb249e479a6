// Package nowait makes system calls that never wait without announcing them to Go's scheduler.
//
// The scheduler takes every call for one that may wait. So the first call after an idle moment wakes its monitor thread, which then looks
// around every 20 µs, and hands the caller's processor to another thread if the call is still running. A node that serves small requests is idle
// thousands of times a second, and spent a tenth of its CPU on that.
//
// This is done on Linux. Elsewhere the calls are the ordinary ones, and so they are in race builds: the detector learns from them that a write to
// a socket comes before the read of its bytes.
package nowait
