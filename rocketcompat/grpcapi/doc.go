// Package grpcapi serves RocketMQ 5's gRPC clients: the calls of apache.rocketmq.v2.MessagingService.
//
// It implements no operations itself. Each call is translated to the equivalent remoting request
// (rocketcompat.Front.Start), which this node serves or forwards to the leader. The package translates messages and
// their properties (message.go, properties.go), response codes (status.go), and the Telemetry stream (telemetry.go,
// settings.go).
//
//	server := grpcapi.NewServer(front, grpcapi.Options{})
//	defer server.Close()
//	go listener.Serve(server.Serve)
//
// Listeners accept and secure the connections (package wire); the server of google.golang.org/grpc reads and writes
// them.
//
// A client is identified by its id and its connection, and is removed when it terminates or disconnects. Receipt
// handles and transaction ids are self-contained, so any node can acknowledge a message or end a transaction, and
// nothing is lost with the node that issued them.
package grpcapi
