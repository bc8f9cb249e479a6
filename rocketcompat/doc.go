// Package rocketcompat implements the RocketMQ broker and name server on top of the storage engine: sends, pulls,
// offsets, routes, transactions, topics, groups and group membership.
//
// Front is a remoting.Handler. One table (table.go) lists the supported request codes, for both broker and name server
// listeners; docs/compatibility-rocketmq.md is generated from it. Each handler implements a whole operation, in a file
// named after its subject: send.go, pull.go, offsets.go, route.go, topic_setup.go and so on. Codes that are not in the
// table are rejected with REQUEST_CODE_NOT_SUPPORTED and an explanatory remark.
//
// gRPC clients are served by the same handlers: package grpcapi translates each call into a request (Start). Operations
// that other packages also need are methods with typed arguments, such as StartSend, Pull, Pop, SendBack,
// EndTransaction and Heartbeat.
//
//	front, err := rocketcompat.New(rocketcompat.Config{Cluster: node, Options: rocketcompat.DefaultOptions()})
//	defer front.Close()
//	server, err := remoting.NewServer(front, remoting.DefaultOptions())
//	go listener.Serve(server.Serve)
//
//	sent, err := front.StartSend(&rocketcompat.Send{Endpoint: endpoint, Topic: "orders", Items: items}).Wait(ctx)
//	pulled, err := front.Pull(ctx, &rocketcompat.Pull{Endpoint: endpoint, Group: "billing", Topic: "orders", Take: take})
//	code, remark := rocketcompat.Explain(err)
//
// A broker name is a shard's name, and a queue id is a queue's number within its shard; both are resolved through the
// metadata image. All durable state is in the engine or in the metadata. A restart loses only client registrations,
// which clients restore with their next heartbeat. Explain maps all errors to RocketMQ response codes.
package rocketcompat
