// Two members of a share group consume one partition. Each task is delivered to one member, and redelivered if it
// fails.
//
//	go run ./examples/go/franz-share
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	name  = "example-share" // topic and group name
	tasks = 6
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	server := kgo.SeedBrokers(cmp.Or(os.Getenv("KAFKA"), "127.0.0.1:9092"))
	producer, err := kgo.NewClient(server, kgo.AllowAutoTopicCreation())
	check(err)
	defer producer.Close()
	var begin kadm.Offsets
	for i := range tasks {
		task, err := producer.ProduceSync(ctx, &kgo.Record{Topic: name, Value: fmt.Appendf(nil, "task %d", i)}).First()
		check(err)
		if _, written := begin.Lookup(name, task.Partition); !written {
			begin.AddOffset(name, task.Partition, task.Offset, -1)
		}
	}
	// By default a new group only receives records produced after its first member joins. Start this group at the first
	// task.
	begun, err := kadm.NewClient(producer).AlterShareGroupOffsets(ctx, name, begin)
	check(cmp.Or(err, begun.Error()))

	var done atomic.Int32
	var members sync.WaitGroup
	ctx, finish := context.WithCancel(ctx)
	for _, memberName := range []string{"one", "two"} {
		member, err := kgo.NewClient(server, kgo.ShareGroup(name), kgo.ConsumeTopics(name), kgo.ShareMaxRecords(1),
			kgo.ShareMaxRecordsStrict())
		check(err)
		members.Go(func() {
			defer member.Close()
			for ctx.Err() == nil {
				member.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
					if r.DeliveryCount() == 1 && string(r.Value) == "task 3" {
						fmt.Printf("%s fails with %s\n", memberName, r.Value)
						r.Ack(kgo.AckRelease)
						return
					}
					fmt.Printf("%s has done %s, delivered %d times\n", memberName, r.Value, r.DeliveryCount())
					r.Ack(kgo.AckAccept)
					if done.Add(1) == tasks {
						finish()
					}
				})
			}
			check(member.FlushAcks(context.Background())) // otherwise acks are sent with the next poll
		})
	}
	members.Wait()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
