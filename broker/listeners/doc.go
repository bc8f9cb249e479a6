// Package listeners binds a node's ports, secures them with TLS, and keeps their connections within the limits. Besides
// the configured listeners, it manages the ports that old RocketMQ clients need: one per shard, and their VIP channels.
//
// [Set.Bind] runs early in the startup, and [Set.Accept] at its end. The package does not know the protocols' handlers.
package listeners
