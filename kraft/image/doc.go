// Package image is the cluster's metadata as one immutable value: the cluster, nodes, shards, topics with the placement
// of their queues, coordinator slots, group configs, users, ACLs and the next free producer id.
//
// The quorum's state machine holds the latest Image, obtains records from kraft/controller, applies them and publishes
// the result behind a pointer. A reader holds one Image for the duration of a request and sees a consistent cluster.
// Applying a record copies only the path to the changed object.
//
// A Record is the complete new state of one object (a topic, a shard, …) or its removal. Records are encoded as a key
// and a value. A checkpoint holds the set of live pairs, and Hash covers that set. docs/format/metadata.md describes
// the encoding.
//
//	img := new(image.Image)                       // the empty cluster
//	img, err := img.Apply(&image.Cluster{…}, &image.Topic{Name: "orders", …})
//	topic, ok := img.Topic("orders")
//	for topic := range img.Topics() { … }         // by name
//	key, value := image.EncodeRecord(topic)
//	record, err := image.DecodeRecord(key, value) // value nil: a Removal
//
// The package makes no decisions: kraft/controller validates changes. It knows no protocol error codes, and no offsets,
// members or leases, which are stored in the shards.
package image
