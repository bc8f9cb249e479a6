// Package controller decides metadata changes. Decide is a pure function: an image, a command and the log time yield
// records and a result, identical on every replica that applies the command. It reads no clock, random numbers or node
// settings, so the proposer puts ids, defaults and limits into the command.
//
// The package owns the rules for topic names, aliases and reserved names, the table of supported topic configs, the
// placement of queues on shards, the conditions for node registration, and the error messages for rejected commands. A
// message names the invalid value, the limit and the setting. The sentinel errors are in errors.go, and the fronts map
// them to their codes.
//
//	records, result := controller.Decide(img, &controller.CreateTopics{
//		Topics:   []controller.NewTopic{{Name: "orders", ID: id, Queues: 4, Replicas: -1}},
//		Defaults: controller.Defaults{Queues: 1},
//		Origin:   image.ByKafka,
//	}, now)
//	img, err := img.Apply(records...)
//	for _, t := range result.(*controller.CreateTopicsResult).Topics { … t.Err … }
//
// Rules depend on the cluster's feature level, which is in the image, and never on the program's version: a log written
// by an older version must yield the same image when a newer one replays it.
//
// Commands have a binary encoding, which is stored in the metadata log (docs/format/metadata.md). An undecodable
// command yields the same error on every replica.
//
// Package kraft delivers the commands and stores the records.
package controller
