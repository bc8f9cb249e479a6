// Package remoting implements RocketMQ's remoting protocol: it encodes and decodes commands and messages, and serves
// connections. It defines the encoding of requests and responses, not their semantics.
//
// It provides:
//   - the command frame with both header encodings, JSON and the compact encoding that RocketMQ calls ROCKETMQ,
//   - the stored message layout used in pull responses, and the layout of batch bodies,
//   - properties, message ids, system flags, and request and response codes,
//   - JSON bodies in a form that fastjson, fastjson2 and rocketmq-client-go all accept,
//   - connections, on which responses may be out of order and the server may send its own requests.
//
// A wire.Listener accepts a connection and passes it to a Server. One goroutine reads and decodes frames and starts
// each request in arrival order. A response is written as soon as it is ready; responses completed by the same Event
// share a goroutine and a write. When the connection closes, for any reason, the contexts of its requests are canceled
// and the handler is notified once.
//
// Usage:
//
//	server, err := remoting.NewServer(handler, remoting.DefaultOptions())
//	listener, err := wire.Listen("127.0.0.1:10911", remoting.ListenerOptions(wire.Options{Name: "ROCKETMQ"}))
//	go listener.Serve(server.Serve)
//
//	func (h *handler) Handle(r *remoting.Request) remoting.Result {
//		fields := r.Reader()
//		topic := fields.String("topic")
//		if err := fields.Err(); err != nil {
//			return remoting.Reply(r.Response(remoting.SystemError, err.Error()))
//		}
//		return remoting.Deferred(func(ctx context.Context) *remoting.Command { return h.wait(ctx, r, topic) })
//	}
//
// The package does not interpret codes, does not compress or decompress bodies, and keeps no state beyond a connection.
// No network input makes it panic or allocate more than a small multiple of the frame size.
//
// The formats follow these Apache RocketMQ classes: RemotingCommand, RocketMQSerializable, NettyRemotingAbstract,
// MessageDecoder, MessageSysFlag, RequestCode and ResponseCode.
package remoting
