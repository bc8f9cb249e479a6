package wire

import "github.com/duolog/duolog/internal/metrics"

// counters are the metrics of one listener, labeled with its name.
type counters struct {
	accepted, closed         metrics.Counter // the difference is the number of open connections
	rejected                 metrics.Counter
	wrongProtocol            metrics.Counter
	slowReaders              metrics.Counter
	handshakes, authFailures metrics.Counter
	frames, read, written    metrics.Counter // frames; bytes in and out
}

func newCounters(r *metrics.Registry, listener string) counters {
	counter := func(name, help string) metrics.Counter { return r.Counters(name, help, "listener").With(listener) }
	return counters{
		accepted: counter("duolog_wire_connections_total", "Connections accepted."),
		closed:   counter("duolog_wire_closed_connections_total", "Accepted connections that have closed."),
		rejected: counter("duolog_wire_refused_connections_total", "Connections rejected by a connection limit."),
		wrongProtocol: counter("duolog_wire_strangers_total",
			"Connections that used the wrong protocol for their listener."),
		slowReaders: counter("duolog_wire_slow_readers_total",
			"Connections closed because the client did not read its responses."),
		handshakes:   counter("duolog_wire_failed_handshakes_total", "Connections whose TLS handshake failed."),
		authFailures: counter("duolog_wire_failed_logins_total", "Connections closed because authentication failed."),
		frames:       counter("duolog_wire_frames_total", "Frames read."),
		read:         counter("duolog_wire_read_bytes_total", "Bytes of frames read."),
		written:      counter("duolog_wire_written_bytes_total", "Bytes written."),
	}
}
