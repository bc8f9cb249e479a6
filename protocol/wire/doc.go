// Package wire manages connections: it listens, enforces limits, reads frames and writes replies.
//
// Both client protocols are length-prefixed: a four-byte big-endian length followed by that many bytes. This package
// knows nothing else about them. It reads frames from a socket, writes replies to it, and enforces every limit that
// protects a node from its clients:
//
//   - connections, in total and per address;
//   - the size of a frame, and the total bytes of the frames that a listener holds ([Budget]);
//   - memory for a large frame, which is allocated as its bytes arrive, never on the basis of the length prefix alone;
//   - replies queued on a connection, by count and by bytes; a client that does not read is disconnected after a
//     deadline.
//
// # Lifecycle
//
// [Listen] binds the address, so the port is known immediately. [Listener.Serve] accepts connections and runs a
// [Handler] for each on its own goroutine; the handler reads frames and sends replies until it returns. A second
// goroutine writes, and exists only while there is something to write, so an idle connection costs one small stack and
// no buffer. [Listener.Close] drains: it reads until a client is quiet, completes pending requests, and then closes the
// connection.
//
//	l, err := wire.Listen("127.0.0.1:0", wire.Options{Name: "PLAINTEXT", Protocol: wire.Kafka})
//	go l.Serve(func(c *wire.Conn) error {
//		for {
//			f, err := c.ReadFrame()
//			if err != nil {
//				return err
//			}
//			err = c.Send(respond(f.Bytes))
//			f.Release()
//			if err != nil {
//				return err
//			}
//		}
//	})
//	defer l.Close(ctx)
//
// The package does not decode frames, implement SASL, or choose advertised addresses.
package wire
