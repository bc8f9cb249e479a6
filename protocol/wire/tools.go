package wire

import "bytes"

// toolsPreface is sent first by duolog's tools to use the RocketMQ protocol on a Kafka listener, which may be a node's
// only listener. No Kafka client sends these bytes. RocketMQ clients do not send them either, and still get the
// wrong-port error.
var toolsPreface = []byte("duolog tools")

// ToolsPreface returns the preface, which must be written before anything else.
func ToolsPreface() []byte { return bytes.Clone(toolsPreface) }

// TakeToolsPreface waits for the first bytes of a connection. If they are the preface, it consumes them, and the client
// may use the RocketMQ protocol on this connection. It must be called before the first ReadFrame and returns the same
// errors.
func (c *Conn) TakeToolsPreface() (bool, error) {
	if err := c.awaitFirstByte(); err != nil {
		return false, err
	}
	for {
		first := c.in.buffered()
		if !bytes.HasPrefix(first, toolsPreface[:min(len(first), len(toolsPreface))]) {
			return false, nil
		}
		if len(first) >= len(toolsPreface) {
			c.in.drop(len(toolsPreface))
			c.tool = true
			return true, nil
		}
		if err := c.readMore(c.listener.opts.FrameTimeout); err != nil {
			return false, c.midFrame(err)
		}
	}
}
